/** The objects below a prefix of a bucket, in S3 or in a service that speaks its protocol. */

import { ok } from "../../base/index.js";
import { partsOfName } from "./errors.js";
import { type BegunObject, beginObject, listNames, openObject } from "./s3_reads.js";
import { type S3Deps, S3Requests } from "./s3_requests.js";
import { type ObjectSettings, putObject, Upload } from "./s3_upload.js";
import type { ExternalStorage, FileReader, FileWriter, NameRange, S3Location } from "./types.js";

export class S3Storage implements ExternalStorage {
  private readonly requests: S3Requests;
  /** Empty, or with a slash at its end. */
  private readonly prefix: string;

  /** Throws if the location is malformed. */
  constructor(
    readonly location: S3Location,
    deps: S3Deps | S3Requests = {},
  ) {
    this.requests = deps instanceof S3Requests ? deps : new S3Requests(location, deps);
    const parts = location.prefix.split("/").filter((part) => part !== "");
    this.prefix = parts.map((part) => `${partsOfName(part)[0]}/`).join("");
  }

  /** Returns the objects below a longer prefix. Both send their requests as one client. */
  below(name: string): S3Storage {
    return new S3Storage({ ...this.location, prefix: this.prefix + name }, this.requests);
  }

  placeOf(name: string): string {
    return `s3://${this.location.bucket}/${this.prefix}${name}`;
  }

  /** `expectedBytes`: how large the file may get, if that can be more than 24 GiB. */
  async create(name: string, expectedBytes = 0): Promise<FileWriter> {
    return new Upload(this.requests, this.keyOf(name), this.settings(), expectedBytes);
  }

  /**
   * Stores a small file unless its name is taken, and returns whether it has. False may also follow a try
   * whose answer was lost.
   */
  async createNew(name: string, body: Uint8Array): Promise<boolean> {
    // Some services ignore the condition, and some refuse it.
    if ((await this.open(name)) !== undefined) return false;
    const { requests } = this;
    const request = { verb: "put object", key: this.keyOf(name) } as const;
    const answers = { 412: "taken", 501: "refused", NotImplemented: "refused" } as const;
    const outcome = requests.refusesConditions
      ? "refused"
      : await requests.send<"stored" | "taken" | "refused">({ ...request, answers }, (s3, target) =>
          putObject(s3, { ...target, ...this.settings(), IfNoneMatch: "*" }, body),
        );
    if (outcome === "refused") {
      await requests.send(request, (s3, target) => putObject(s3, { ...target, ...this.settings() }, body));
      // Only now is it certain that the condition was refused, and no other header.
      requests.refusesConditions = true;
    }
    return outcome !== "taken";
  }

  async open(name: string): Promise<FileReader | undefined> {
    return openObject(this.requests, this.keyOf(name));
  }

  /** As `open`, and reads up to `length` bytes by the same request. */
  async begin(name: string, length: number): Promise<BegunObject | undefined> {
    return beginObject(this.requests, this.keyOf(name), length);
  }

  /** Returns the names of the files, in byte order. */
  list(range: NameRange = {}): Promise<readonly string[]> {
    return listNames(this.requests, this.prefix, range);
  }

  async remove(name: string): Promise<void> {
    await this.requests.send<unknown>(
      { verb: "delete object", key: this.keyOf(name), answers: { 404: undefined } },
      (s3, target) => s3.deleteObject(target).then(ok),
    );
  }

  private settings(): ObjectSettings {
    const { acl, sse, sseKmsKeyId, storageClass } = this.location;
    const all = { ACL: acl, ServerSideEncryption: sse, SSEKMSKeyId: sseKmsKeyId, StorageClass: storageClass };
    return Object.fromEntries(Object.entries(all).filter(([, text]) => text !== ""));
  }

  private keyOf(name: string): string {
    return this.prefix + partsOfName(name).join("/");
  }
}
