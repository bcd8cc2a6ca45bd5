/** Storage of any size in a fixed memory. What does not fit goes to a temporary file. */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { errorMessage, KIB, rethrowAssertion, ToolError } from "../../base/index.js";

export const PAGE_BYTES = 4 * KIB;
const LENGTH_BYTES = 4;

/** An endless row of pages, which begin as zeros. Each has a fixed place in memory, and displaces another to a file. */
export class SpillingPages {
  private readonly held: ({ index: number; readonly bytes: Buffer } | undefined)[] = [];
  private file: number | undefined;

  /** `what` names the content in an error, and `room` says how large the file can get. */
  constructor(
    private readonly heldMax: number,
    private readonly what: string,
    private readonly room = "free space",
  ) {}

  /** Returns a page that may be read and changed until the next call. */
  at(index: number): Buffer {
    const place = index % this.heldMax;
    const page = this.held[place] ?? { index, bytes: Buffer.alloc(PAGE_BYTES) };
    this.held[place] = page;
    if (page.index === index) return page.bytes;
    try {
      this.file ??= unnamedFile();
      for (let at = 0; at < PAGE_BYTES;) {
        at += writeSync(this.file, page.bytes, at, PAGE_BYTES - at, page.index * PAGE_BYTES + at);
      }
      page.bytes.fill(0, readSync(this.file, page.bytes, 0, PAGE_BYTES, index * PAGE_BYTES));
    } catch (error) {
      rethrowAssertion(error);
      const fix = `set TMPDIR to a folder with ${this.room}`;
      throw new ToolError(`cannot keep track of ${this.what} in ${tmpdir()}: ${errorMessage(error)}; ${fix}`);
    }
    page.index = index;
    return page.bytes;
  }

  close(): void {
    if (this.file !== undefined) closeSync(this.file);
    this.file = undefined;
    this.held.length = 0;
  }
}

/** Opens a file that disappears with the process, even after a kill. */
function unnamedFile(): number {
  const path = join(tmpdir(), `rutile-import-${randomUUID()}`);
  const file = openSync(path, "wx+", 0o600);
  unlinkSync(path);
  return file;
}

/** A list of byte strings that only grows. Each is stored behind its length. */
export class SpillingList {
  count = 0;
  /** The position of the next item. */
  end = 0;

  constructor(private readonly pages: SpillingPages) {}

  push(item: Uint8Array): void {
    const bytes = Buffer.concat([Buffer.alloc(LENGTH_BYTES), item]);
    bytes.writeUInt32LE(item.length);
    for (let done = 0; done < bytes.length;) done += bytes.copy(this.restOfPage(this.end + done), 0, done);
    this.end += bytes.length;
    this.count++;
  }

  /** Yields the items between two values that `end` has had. */
  *between(start: number, end: number): Generator<Uint8Array> {
    for (let at = start; at < end;) {
      const item = this.read(at + LENGTH_BYTES, this.read(at, LENGTH_BYTES).readUInt32LE());
      at += LENGTH_BYTES + item.length;
      yield item;
    }
  }

  close(): void {
    this.pages.close();
  }

  private read(at: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    for (let done = 0; done < length;) done += this.restOfPage(at + done).copy(bytes, done);
    return bytes;
  }

  private restOfPage(at: number): Buffer {
    return this.pages.at(Math.floor(at / PAGE_BYTES)).subarray(at % PAGE_BYTES);
  }
}
