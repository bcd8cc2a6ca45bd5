/**
 * Keeps two backups out of one prefix. S3 has no locks, and hosts share neither process ids nor a clock. So the holder
 * keeps changing an object, and a newcomer takes that object over only after it has seen it stand still.
 *
 * A holder that was paused or cut off may have been replaced, so it checks the lock before each file appears.
 */
import { randomUUID } from "node:crypto";
import { rethrowAssertion, ToolError, utf8, utf8Decode } from "../../base/index.js";
import { sleep, startInterval, startTimer } from "../../base/timers/index.js";
import { S3Storage } from "./s3.js";
import type { S3Location } from "./types.js";

const RENEW_MS = 2000;
/** A lock that so many looks find unchanged is abandoned. */
const LOOKS = 8;
const LOOK_MS = 1000;
/** A lock that stays only delays the next backup, so its removal gets little time. */
const RELEASE_MS = 3000;
const TEXT_BYTES_MAX = 256;
const FIX = "use a new prefix for each backup";

export class S3Lock {
  private readonly id = randomUUID();
  private readonly end = new AbortController();
  private readonly storage: S3Storage;
  private renewals = 0;
  private renewing: Promise<void> | undefined;

  constructor(
    location: S3Location,
    private readonly name: string,
  ) {
    // An object of an archive class could not be read back.
    this.storage = new S3Storage({ ...location, storageClass: "" }, { signal: this.end.signal, usesProvider: true });
  }

  /** Throws ToolError if another backup holds the lock. Call it once. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    await this.take();
    const timer = startInterval(() => {
      this.renewing ??= this.renew();
    }, RENEW_MS);
    try {
      return await work();
    } finally {
      timer.stop();
      await this.release();
    }
  }

  /** Throws ToolError if the lock is lost. */
  async check(): Promise<void> {
    if ((await this.read())?.startsWith(this.id)) return;
    throw new ToolError(`another backup has taken over ${this.storage.placeOf("")}; ${FIX}`);
  }

  private async take(): Promise<void> {
    if (await this.storage.createNew(this.name, this.nextText())) return;
    const seen = await this.read();
    // A try whose answer was lost has created it.
    if (seen?.startsWith(this.id)) return;
    for (let looks = 0; looks < LOOKS; looks++) {
      await sleep(LOOK_MS);
      const text = await this.read();
      if (text === undefined) return this.take();
      if (text !== seen) throw new ToolError(`another backup is writing ${this.storage.placeOf("")}; ${FIX}`);
    }
    await this.write();
  }

  /** The holder learns of a lost lock from its own next check. */
  private async renew(): Promise<void> {
    await this.check()
      .then(() => this.write())
      .catch(rethrowAssertion);
    this.renewing = undefined;
  }

  private async release(): Promise<void> {
    const limit = startTimer(() => this.end.abort(), RELEASE_MS);
    await this.renewing;
    await this.check()
      .then(() => this.storage.remove(this.name))
      .catch(rethrowAssertion);
    limit.stop();
  }

  private nextText(): Uint8Array {
    return utf8(`${this.id} ${this.renewals++}\n`);
  }

  private async read(): Promise<string | undefined> {
    const begun = await this.storage.begin(this.name, TEXT_BYTES_MAX);
    return begun && utf8Decode(begun.first);
  }

  private async write(): Promise<void> {
    const file = await this.storage.create(this.name);
    await file.write(this.nextText());
    await file.finish();
  }
}
