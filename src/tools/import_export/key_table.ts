/** Remembers a few bytes for each key. What does not fit into a fixed memory goes to temporary files. */
import { hash } from "node:crypto";
import { MIB } from "../../base/index.js";
import { PAGE_BYTES, SpillingPages } from "./spilling.js";

/** An entry is the start of the key's SHA-256, which is too long to collide by chance, and the caller's bytes. */
const DIGEST_BYTES = 16;
export const RECORD_BYTES = 16;
const ENTRY_BYTES = DIGEST_BYTES + RECORD_BYTES;
const PAGE_ENTRIES = PAGE_BYTES / ENTRY_BYTES;
/** For the list and for the table each. Holds about 400,000 keys. */
const MEMORY_BYTES = 16 * MIB;
const ROOM = "room for 120 bytes for each pair";

/** Returns the offset of an entry's key in a page, or of a free place for it; -1 if the page is full. */
function placeIn(page: Buffer, entry: Buffer): number {
  const [first, start] = [entry.readInt32LE(0), entry.readUInt8(8)];
  for (let i = 0; i < PAGE_ENTRIES; i++) {
    const at = ((start + i) % PAGE_ENTRIES) * ENTRY_BYTES;
    const found = page.readInt32LE(at);
    if (found === 0 || (found === first && entry.compare(page, at, at + DIGEST_BYTES, 0, DIGEST_BYTES) === 0))
      return at;
  }
  return -1;
}

function* entriesOf(page: Buffer): Generator<Buffer> {
  for (let at = 0; at < PAGE_BYTES; at += ENTRY_BYTES) {
    if (page.readInt32LE(at) !== 0) yield page.subarray(at, at + ENTRY_BYTES);
  }
}

export class KeyTable {
  /**
   * Keys cannot repeat while they ascend, as in an export. Until one does not, entries are only appended to a list,
   * which spares the disk the random accesses of the hash table. Undefined from then on.
   */
  private last: string | undefined = "";
  private readonly list: SpillingPages;
  private listed = 0;
  /** A hash table whose buckets are pages. It doubles when one is full. */
  private readonly table: SpillingPages;
  private tablePages = 1;
  private readonly entry = Buffer.alloc(ENTRY_BYTES);

  constructor(memoryBytes = MEMORY_BYTES) {
    this.list = new SpillingPages(memoryBytes / PAGE_BYTES, "repeated keys", ROOM);
    this.table = new SpillingPages(memoryBytes / PAGE_BYTES, "repeated keys", ROOM);
  }

  /** Keeps RECORD_BYTES for a key that is not empty, and returns what it has kept before. Throws ToolError. */
  swap(key: string, record: Uint8Array): Buffer | undefined {
    const { entry } = this;
    entry.write(hash("sha256", key, "binary"), 0, DIGEST_BYTES, "binary");
    // Four zeros mark a free place.
    entry[0] = entry.readUInt8(0) | 1;
    entry.set(record, DIGEST_BYTES);
    if (this.last !== undefined && key > this.last) {
      this.last = key;
      this.list.at(Math.floor(this.listed / PAGE_ENTRIES)).set(entry, (this.listed++ % PAGE_ENTRIES) * ENTRY_BYTES);
      return undefined;
    }
    if (this.last !== undefined) {
      this.last = undefined;
      for (let i = 0; i * PAGE_ENTRIES < this.listed; i++) for (const it of entriesOf(this.list.at(i))) this.put(it);
      this.list.close();
    }
    return this.put(entry);
  }

  close(): void {
    this.list.close();
    this.table.close();
  }

  private pageOf(entry: Buffer): Buffer {
    return this.table.at(entry.readUInt32LE(4) % this.tablePages);
  }

  private put(entry: Buffer): Buffer | undefined {
    for (; ; this.grow()) {
      const page = this.pageOf(entry);
      const at = placeIn(page, entry);
      if (at < 0) continue;
      const old =
        page.readInt32LE(at) === 0 ? undefined : Buffer.from(page.subarray(at + DIGEST_BYTES, at + ENTRY_BYTES));
      page.set(entry, at);
      return old;
    }
  }

  /** Splits each page in two. Both have the same place in memory, so one is filled before the other. */
  private grow(): void {
    const half = this.tablePages;
    this.tablePages *= 2;
    for (let i = 0; i < half; i++) {
      const page = this.table.at(i);
      const entries = [...entriesOf(Buffer.from(page))];
      page.fill(0);
      for (const index of [i, i + half]) {
        for (const entry of entries) if (entry.readUInt32LE(4) % this.tablePages === index) this.put(entry);
      }
    }
  }
}
