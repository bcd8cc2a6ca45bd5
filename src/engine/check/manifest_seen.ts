/**
 * Records the length of the MANIFEST in a small file beside it. A MANIFEST that has lost its end
 * reads as an older state of the database: RocksDB would delete the newer table files as garbage
 * and serve the old ones. The length is recorded after opening, while writing, and at close; a
 * shorter MANIFEST, or an older one in CURRENT, is refused. The recorded length is a lower bound,
 * so it stays valid after a crash, and it counts only whole records, so also after a write that failed.
 *
 *   RUTILE_MANIFEST: `MANIFEST-000005 1234 <crc32c of the text before it, hex>\n`
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { MIB, rethrowAssertion, utf8, utf8Decode } from "../../base/index.js";
import { replaceFile, syncPathLater } from "../../base/os/index.js";
import { crc32c, damaged } from "../../format/sst/index.js";
import { endOfRecords, LOG_BLOCK } from "./log_reader.js";

/** PERSISTED. */
export const SEEN_FILE = "RUTILE_MANIFEST";

/** Bytes written between two checks of the MANIFEST's length: several checks per memtable. */
const CHECK_EVERY_BYTES = 4 * MIB;

export interface Seen {
  readonly name: string;
  readonly sizeBytes: number;
}

/** Returns the number in a MANIFEST's name. */
export function manifestNumber(name: string): number {
  return Number(name.slice("MANIFEST-".length));
}

/** Returns the record, if any. Throws RUTILE:Engine:Corruption if MANIFEST `name` is older or shorter than it says. */
export function checkSeen(directory: string, name: string, sizeBytes: number): Seen | undefined {
  const file = join(directory, SEEN_FILE);
  if (!existsSync(file)) return undefined;
  const seen = parse(utf8Decode(readFileSync(file)));
  if (seen === undefined) throw damaged(file, undefined, "its checksum does not match");
  if (manifestNumber(name) < manifestNumber(seen.name)) {
    const text = `it names ${name}, but ${seen.name} was in use`;
    throw damaged(join(directory, "CURRENT"), 0, text);
  }
  if (name === seen.name && sizeBytes < seen.sizeBytes) {
    throw damaged(join(directory, name), sizeBytes, `it had ${seen.sizeBytes} bytes before`);
  }
  return seen;
}

/** Records a length that the disk has already. Throws what the file system throws. */
export function recordSeen(directory: string, seen: Seen): Promise<void> {
  return replaceFile(join(directory, SEEN_FILE), textOf(seen));
}

/**
 * Records the length of the MANIFEST when it has changed. Syncs, because an empty file is refused.
 * It writes on the thread pool, so that a disk that hangs does not stop the thread that serves reads.
 */
export class ManifestNote {
  private readonly directory: string;
  private noted: Seen | undefined;
  private bytesSinceCheck = 0;
  private updated = Promise.resolve();

  constructor(directory: string) {
    this.directory = directory;
  }

  /** Must be called after each write with its length. Returns whether to update the record. */
  isDueAfter(bytes: number): boolean {
    this.bytesSinceCheck += bytes;
    if (this.bytesSinceCheck < CHECK_EVERY_BYTES) return false;
    this.bytesSinceCheck = 0;
    return true;
  }

  /** Updates the record, after the updates under way; costs two system calls when nothing has changed. */
  update(): Promise<void> {
    // An older record is weaker, not wrong. Writes report a disk that fails or is full.
    this.updated = this.updated.then(() => this.writeNote()).catch(rethrowAssertion);
    return this.updated;
  }

  private async writeNote(): Promise<void> {
    const name = utf8Decode(readFileSync(join(this.directory, "CURRENT"))).trimEnd();
    const file = join(this.directory, name);
    const from = this.noted?.name === name ? this.noted.sizeBytes : 0;
    const { size } = statSync(file);
    if (size <= from) return;
    const seen = { name, sizeBytes: await wholeBytes(file, from, size) };
    // RocksDB may be between an append and its sync, and the record must not promise more than the disk has.
    await syncPathLater(file);
    await recordSeen(this.directory, seen);
    this.noted = seen;
  }
}

/** Returns where the whole records end in the first `size` bytes of a MANIFEST. One begins at `from`. */
async function wholeBytes(path: string, from: number, size: number): Promise<number> {
  const block = from - (from % LOG_BLOCK);
  const file = await open(path);
  try {
    const bytes = new Uint8Array(size - block);
    const { bytesRead } = await file.read(bytes, 0, bytes.length, block);
    return block + (await endOfRecords(bytes.subarray(0, bytesRead), from - block));
  } finally {
    await file.close();
  }
}

function textOf({ name, sizeBytes }: Seen): string {
  const text = `${name} ${sizeBytes} `;
  return `${text}${checksum(text)}\n`;
}

function parse(text: string): Seen | undefined {
  const match = /^(MANIFEST-\d+) (\d+) ([0-9a-f]+)\n$/.exec(text);
  if (match === null) return undefined;
  const [, name, size, stored] = match as unknown as [string, string, string, string];
  if (checksum(`${name} ${size} `) !== stored) return undefined;
  return { name, sizeBytes: Number(size) };
}

function checksum(text: string): string {
  const bytes = utf8(text);
  return crc32c(bytes, 0, bytes.length).toString(16);
}
