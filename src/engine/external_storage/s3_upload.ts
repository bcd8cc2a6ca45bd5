/**
 * Writes one object of S3. A small one is one request. A larger one goes in parts, of which one is in memory.
 *
 * The SDK's lib-storage does not fit: its parts cannot grow, so it must know the size of a file in advance, and it
 * fails an upload if the response to the completion is lost.
 */
import type { PutObjectCommandInput, S3 } from "@aws-sdk/client-s3";
import { assert, KIB, MIB, ok, type Result, rethrowAssertion } from "../../base/index.js";
import { etagOf, notOfS3, type Problem } from "./s3_problems.js";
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

export type ObjectSettings = Pick<
  PutObjectCommandInput,
  "ACL" | "ServerSideEncryption" | "SSEKMSKeyId" | "StorageClass"
>;

export async function putObject(
  s3: S3,
  input: PutObjectCommandInput,
  body: Uint8Array,
): Promise<Result<"stored", Problem>> {
  const etag = etagOf(await s3.putObject({ ...input, Body: body, ContentMD5: md5Of(body) }));
  return etag.ok ? ok("stored") : etag;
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
    private readonly settings: ObjectSettings,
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
    const { key, requests, settings, uploadId } = this;
    const body = this.take(this.heldBytes);
    if (uploadId === undefined) {
      await requests.send({ verb: "put object", key }, (s3, target) => putObject(s3, { ...target, ...settings }, body));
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
    const UploadId = await this.uploadId;
    await this.requests.send(
      { verb: "delete object", key: this.key, outlivesCancel: true, triesMax: ABORT_TRIES_MAX },
      (s3, target) => s3.abortMultipartUpload({ ...target, UploadId }).then(ok),
    );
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
    const { key, parts, requests, settings } = this;
    const md5 = md5Of(body);
    const request = { verb: "put object", key } as const;
    if (this.aborting !== undefined) throw requests.failure(request, "cancelled");
    if (parts.length === PARTS_MAX) throw requests.failure(request, `it has more than ${PARTS_MAX} parts`);
    // Without its id, an upload cannot be aborted.
    this.uploadId ??= requests.send({ ...request, outlivesCancel: true }, async (s3, target) => {
      const { UploadId } = await s3.createMultipartUpload({ ...target, ...settings });
      return UploadId ? ok(UploadId) : notOfS3("no id was returned for the upload");
    });
    const part = { UploadId: await this.uploadId, PartNumber: parts.length + 1, Body: body, ContentMD5: md5 };
    const etag = await requests.send(request, (s3, target) => s3.uploadPart({ ...target, ...part }).then(etagOf));
    parts.push({ etag, md5, bytes: body.length });
  }

  private async complete(UploadId: string): Promise<void> {
    const MultipartUpload = { Parts: this.parts.map(({ etag }, i) => ({ PartNumber: i + 1, ETag: etag })) };
    const request = { verb: "put object", key: this.key, answers: { 404: false, NoSuchUpload: false } } as const;
    const isComplete = await this.requests.send<boolean>(request, async (s3, target) => {
      const { ETag, Key } = await s3.completeMultipartUpload({ ...target, UploadId, MultipartUpload });
      return ETag || Key ? ok(true) : notOfS3("the response does not confirm the upload");
    });
    if (isComplete) return;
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
