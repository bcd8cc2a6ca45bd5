/**
 * Reads the blocks of a table file in a storage that hold a range of keys. It fetches the index first, and
 * then only those blocks, a few megabytes at a time. So it needs no local copy of the file.
 */
import { compareBytes, type KeyRange, lowerBound, MIB } from "../../base/index.js";
import type { FileReader } from "../../engine/external_storage/index.js";
import { dataKey } from "../../format/codec/index.js";
import {
  damaged,
  type Handle,
  loadBackupTables,
  type Span,
  type TableIndex,
  type TableKind,
  TableReader,
} from "../../format/sst/index.js";
import { applyCipher } from "./cipher.js";
import type { Download, Pace } from "./types.js";

const WINDOW_BYTES = 2 * MIB;
/** Blocks that change the meaning of others. No backup has them. */
const UNREADABLE_BLOCKS = ["rocksdb.range_del", "rocksdb.compression_dict"];

let backupTables: Promise<TableKind> | undefined;

export class RemoteTable {
  private window: Uint8Array = new Uint8Array(0);
  private windowAt = 0;

  constructor(
    private readonly place: string,
    private readonly file: FileReader,
    private readonly download: Download,
    private readonly pace: Pace,
  ) {}

  /** Yields the contents of the blocks. The first and the last may have keys outside the range. */
  async *blocksOf({ end, start }: KeyRange): AsyncGenerator<Uint8Array> {
    backupTables ??= loadBackupTables();
    const table = new TableReader(this.place, this.file.size, await backupTables);
    const { blocks } = await this.indexOf(table);
    const firstWith = (key: Uint8Array): number => lowerBound(blocks, ({ bound }) => compareBytes(bound, key) < 0);
    // With open ends all blocks are read, so that a file with foreign keys is refused, not taken for empty.
    const from = start.length === 0 ? 0 : firstWith(dataKey(start));
    const wanted = blocks.slice(from, end.length === 0 ? undefined : firstWith(dataKey(end)) + 1);
    const last = wanted.at(-1);
    const wantedEnd = last === undefined ? 0 : endOf(table.spanOf(last));
    for (const block of wanted) {
      yield table.contents(block, await this.read(table.spanOf(block), wantedEnd));
    }
  }

  private async indexOf(table: TableReader): Promise<TableIndex> {
    const steps = table.readIndex();
    let step = steps.next();
    while (step.done !== true) step = steps.next(await this.read(step.value));
    for (const [name, handle] of step.value.metaBlocks) await this.check(table, name, handle);
    return step.value;
  }

  private async check(table: TableReader, name: string, handle: Handle): Promise<void> {
    if (UNREADABLE_BLOCKS.includes(name)) throw damaged(this.place, handle.offset, `it has ${name}`);
    table.verify(handle, await this.read(table.spanOf(handle)));
  }

  /** Returns decrypted bytes. It reads ahead, but not beyond `aheadEnd`. */
  private async read(span: Span, aheadEnd = 0): Promise<Uint8Array> {
    const { length, offset } = span;
    if (offset < this.windowAt || endOf(span) > this.windowAt + this.window.length) {
      const { cipher, cipherIv } = this.download;
      const wanted = Math.max(length, Math.min(WINDOW_BYTES, aheadEnd - offset));
      await this.pace(wanted);
      const bytes = await this.file.read(offset, wanted);
      this.window = cipher ? applyCipher(cipher, cipherIv, offset, bytes) : bytes;
      this.windowAt = offset;
    }
    const at = offset - this.windowAt;
    return this.window.subarray(at, at + length);
  }
}

function endOf({ length, offset }: Span): number {
  return offset + length;
}
