/** The objects below a prefix of a bucket, in S3 or in a service that speaks its protocol. */
import { concatBytes, KIB, MIB, utf8 } from "../base/index.js";
import { partsOfName } from "./errors.js";
import { S3Requests, xmlTexts } from "./s3_requests.js";
import type { ExternalStorage, FileReader, FileWriter, S3Location } from "./types.js";

/**
 * S3 wants at least 5 MiB in a part, and at most 10,000 parts. So parts grow, which allows 1.5 TiB in a
 * file while small files take little memory.
 */
const FIRST_PART_BYTES = 5 * MIB;
const PART_GROWTH_BYTES = 32 * KIB;
const LIST_BYTES_MAX = 4 * MIB;

export class S3Storage implements ExternalStorage {
  private readonly requests: S3Requests;
  /** Empty, or with a slash at its end. */
  private readonly prefix: string;

  /** Throws if the location is malformed. `signal` ends requests that are under way. */
  constructor(
    private readonly location: S3Location,
    signal?: AbortSignal,
  ) {
    this.requests = new S3Requests(location, signal);
    const parts = location.prefix.split("/").filter((part) => part !== "");
    this.prefix = parts.map((part) => `${partsOfName(part)[0]}/`).join("");
  }

  placeOf(name: string): string {
    return `s3://${this.location.bucket}/${this.prefix}${name}`;
  }

  async create(name: string): Promise<FileWriter> {
    const { acl, sse, sseKmsKeyId, storageClass } = this.location;
    const settings = Object.entries({
      "x-amz-acl": acl,
      "x-amz-server-side-encryption": sse,
      "x-amz-server-side-encryption-aws-kms-key-id": sseKmsKeyId,
      "x-amz-storage-class": storageClass,
    });
    const headers = Object.fromEntries(settings.filter(([, text]) => text !== ""));
    return new Upload(this.requests, this.keyOf(name), headers);
  }

  async open(name: string): Promise<FileReader | undefined> {
    const { requests } = this;
    const key = this.keyOf(name);
    const head = await requests.send({ method: "HEAD", key, mayBeMissing: true });
    if (head.status === 404) return undefined;
    const size = Number(head.headers.get("content-length") ?? Number.NaN);
    if (!Number.isSafeInteger(size)) throw requests.failure({ method: "HEAD", key }, "no length");
    // All reads must be of one version of the object.
    const etag = head.headers.get("etag");
    const read = async (offset: number, length: number): Promise<Uint8Array> => {
      const range = `bytes=${offset}-${offset + length - 1}`;
      const headers = etag === null ? { range } : { range, "if-match": etag };
      const request = { method: "GET", key, headers, answerBytesMax: length } as const;
      const { body } = await requests.send(request);
      if (body.length === length) return body;
      throw requests.failure(request, `got ${body.length} bytes for ${range}`);
    };
    return { size, read, close: async () => {} };
  }

  /** Returns the names of the first thousand files. */
  async list(): Promise<readonly string[]> {
    const { prefix } = this;
    const query = { "list-type": "2", prefix };
    const request = { method: "GET", key: "", query, answerBytesMax: LIST_BYTES_MAX } as const;
    const keys = xmlTexts((await this.requests.send(request)).body, "Key");
    // Some programs show a folder by an empty object with its name.
    return keys.map((key) => key.slice(prefix.length)).filter((name) => name !== "");
  }

  async remove(name: string): Promise<void> {
    await this.requests.send({ method: "DELETE", key: this.keyOf(name), mayBeMissing: true });
  }

  private keyOf(name: string): string {
    return this.prefix + partsOfName(name).join("/");
  }
}

/** A small file is one request. A larger one goes in parts, of which one is in memory. */
class Upload implements FileWriter {
  private held: Uint8Array[] = [];
  private heldBytes = 0;
  private uploadId: string | undefined;
  private readonly etags: string[] = [];

  constructor(
    private readonly requests: S3Requests,
    private readonly key: string,
    private readonly headers: Readonly<Record<string, string>>,
  ) {}

  async write(bytes: Uint8Array): Promise<void> {
    this.held.push(bytes);
    this.heldBytes += bytes.length;
    const partBytes = FIRST_PART_BYTES + this.etags.length * PART_GROWTH_BYTES;
    if (this.heldBytes >= partBytes) await this.sendPart();
  }

  async finish(): Promise<void> {
    const { headers, key, requests, uploadId } = this;
    if (uploadId === undefined) {
      await requests.send({ method: "PUT", key, headers, body: this.takeHeld() });
      return;
    }
    if (this.heldBytes > 0) await this.sendPart();
    const parts = this.etags.map(
      (etag, i) => `<Part><PartNumber>${i + 1}</PartNumber><ETag>${etag}</ETag></Part>`,
    );
    const body = utf8(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
    await requests.send({ method: "POST", key, query: { uploadId }, body });
  }

  async abort(): Promise<void> {
    const { key, uploadId } = this;
    if (uploadId === undefined) return;
    await this.requests.send({ method: "DELETE", key, query: { uploadId } }).catch(() => {});
  }

  private takeHeld(): Uint8Array {
    const body = concatBytes(...this.held);
    this.held = [];
    this.heldBytes = 0;
    return body;
  }

  private async sendPart(): Promise<void> {
    const { key, requests } = this;
    this.uploadId ??= await this.begin();
    const query = { partNumber: `${this.etags.length + 1}`, uploadId: this.uploadId };
    const request = { method: "PUT", key, query, body: this.takeHeld() } as const;
    const etag = (await requests.send(request)).headers.get("etag");
    if (etag === null) throw requests.failure(request, "a part got no ETag");
    this.etags.push(etag);
  }

  private async begin(): Promise<string> {
    const { headers, key, requests } = this;
    const request = { method: "POST", key, query: { uploads: "" }, headers } as const;
    const [uploadId] = xmlTexts((await requests.send(request)).body, "UploadId");
    if (uploadId === undefined) throw requests.failure(request, "the upload got no id");
    return uploadId;
  }
}
