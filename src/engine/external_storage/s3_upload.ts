/** Writes one object of S3. A small one is one request. A larger one goes in parts, of which one is in memory. */
import { assert, KIB, MIB, ok, type Result, rethrowAssertion, utf8 } from "../../base/index.js";
import { documentOf, errorCodeOf, etagOf, notOfS3, type Problem, type S3Answer, textOf } from "./s3_answers.js";
import { openObject } from "./s3_reads.js";
import { md5Of, type S3Requests } from "./s3_requests.js";
import type { FileWriter } from "./types.js";

/** S3's limits. */
const PART_BYTES_MIN = 5 * MIB;
const PARTS_MAX = 10_000;
const EQUAL_PARTS = 5000;
const EQUAL_PART_BYTES_MAX = 128 * MIB;
const PART_GROWTH_BYTES = 128 * KIB;
/** An abort often follows a request that has used up its tries, and must not double that wait. */
const ABORT_TRIES_MAX = 6;
const XMLNS = "http://s3.amazonaws.com/doc/2006-03-01/";

/**
 * Returns the size of the part with this number, from 1. R2 wants one size for all parts but the last, so
 * it is chosen from the bytes that the file may get. If the file gets far more, parts grow, which S3
 * allows: equal ones would run out of numbers.
 */
export function partBytes(number: number, expectedBytes: number): number {
  const fitting = Math.max(PART_BYTES_MIN, Math.ceil(expectedBytes / EQUAL_PARTS));
  const growth = Math.max(0, number - EQUAL_PARTS) * PART_GROWTH_BYTES;
  return Math.min(fitting, EQUAL_PART_BYTES_MAX) + growth;
}

interface Part {
  readonly etag: string;
  readonly md5: string;
  readonly bytes: number;
}

function uploadIdOf(answer: S3Answer): Result<string, Problem> {
  // The second name is rclone's.
  const result = documentOf(answer, "InitiateMultipartUploadResult", "InitiateMultipartUpload");
  if (!result.ok) return result;
  const uploadId = textOf(result.value, "UploadId");
  return uploadId === "" ? notOfS3("no id was returned for the upload") : ok(uploadId);
}

function completionOf(answer: S3Answer): Result<"stored" | "gone", Problem> {
  if (answer.status === 404 || errorCodeOf(answer) === "NoSuchUpload") return ok("gone");
  const result = documentOf(answer, "CompleteMultipartUploadResult");
  return result.ok ? ok("stored") : result;
}

export class Upload implements FileWriter {
  private held: Uint8Array[] = [];
  private heldBytes = 0;
  private readonly parts: Part[] = [];
  /** Present from the first part until the object is stored. */
  private uploadId: Promise<string> | undefined;
  private aborting: Promise<void> | undefined;

  constructor(
    private readonly requests: S3Requests,
    private readonly key: string,
    private readonly headers: Readonly<Record<string, string>>,
    private readonly expectedBytes: number,
  ) {}

  async write(bytes: Uint8Array): Promise<void> {
    this.held.push(bytes);
    this.heldBytes += bytes.length;
    for (;;) {
      const wanted = partBytes(this.parts.length + 1, this.expectedBytes);
      if (this.heldBytes < wanted) return;
      await this.sendPart(this.take(wanted));
    }
  }

  async finish(): Promise<void> {
    const { headers, key, requests, uploadId } = this;
    const body = this.take(this.heldBytes);
    if (uploadId === undefined) {
      await requests.send({ method: "PUT", key, headers, body }, etagOf);
      return;
    }
    if (body.length > 0) await this.sendPart(body);
    await this.complete(await uploadId);
    this.uploadId = undefined;
  }

  /** After a cancellation, it may be called while another call is under way. */
  abort(): Promise<void> {
    this.aborting ??= this.sendAbort().catch(rethrowAssertion);
    return this.aborting;
  }

  private async sendAbort(): Promise<void> {
    if (this.uploadId === undefined) return;
    const query = { uploadId: await this.uploadId };
    const manner = { mayBeMissing: true, outlivesCancel: true, triesMax: ABORT_TRIES_MAX };
    await this.requests.send({ method: "DELETE", key: this.key, query, ...manner }, ok);
  }

  private take(bytes: number): Uint8Array {
    const last = this.held.pop() ?? new Uint8Array(0);
    this.heldBytes -= bytes;
    const cut = last.length - this.heldBytes;
    assert(cut >= 0, "only the last write reaches beyond a part");
    const taken = Buffer.concat([...this.held, last.subarray(0, cut)]);
    this.held = [last.subarray(cut)];
    return taken;
  }

  private async sendPart(body: Uint8Array): Promise<void> {
    const { headers, key, parts, requests } = this;
    const md5 = md5Of(body);
    const request = { method: "PUT", key, body, headers: { "content-md5": md5 } } as const;
    if (this.aborting !== undefined) throw requests.failure(request, "cancelled");
    if (parts.length === PARTS_MAX) throw requests.failure(request, `it has more than ${PARTS_MAX} parts`);
    // Without its id, an upload cannot be aborted.
    this.uploadId ??= requests.send(
      { method: "POST", key, query: { uploads: "" }, headers, outlivesCancel: true },
      uploadIdOf,
    );
    const query = { partNumber: `${parts.length + 1}`, uploadId: await this.uploadId };
    parts.push({
      etag: await requests.send({ query, ...request }, etagOf),
      md5,
      bytes: body.length,
    });
  }

  private async complete(uploadId: string): Promise<void> {
    const listed = this.parts.map(({ etag }, i) => {
      const text = etag.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
      return `<Part><PartNumber>${i + 1}</PartNumber><ETag>${text}</ETag></Part>`;
    });
    const request = {
      method: "POST",
      key: this.key,
      query: { uploadId },
      headers: { "content-type": "application/xml" },
      body: utf8(`<CompleteMultipartUpload xmlns="${XMLNS}">${listed.join("")}</CompleteMultipartUpload>`),
      mayBeMissing: true,
    } as const;
    if ((await this.requests.send(request, completionOf)) === "stored") return;
    // Either a try whose answer was lost has completed the upload, or somebody has aborted it.
    if (await this.isStored()) return;
    const problem = "NoSuchUpload: the upload has ended without its object; run the backup again";
    throw this.requests.failure(request, problem);
  }

  /** Reads the object back. An older one may have its name and size, and services differ in their ETags. */
  private async isStored(): Promise<boolean> {
    const object = await openObject(this.requests, this.key);
    if (object?.size !== this.parts.reduce((sum, { bytes }) => sum + bytes, 0)) return false;
    let offset = 0;
    for (const { bytes, md5 } of this.parts) {
      if (md5Of(await object.read(offset, bytes)) !== md5) return false;
      offset += bytes;
    }
    return true;
  }
}
