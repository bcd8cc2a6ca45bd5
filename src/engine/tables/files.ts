/** The table files of both RocksDB bindings; see TableFiles. */
import { join } from "node:path";
import { EMPTY_BYTES, reportedElsewhere, TikvError } from "../../base/index.js";
import type { OpenHandles } from "../open_handles.js";
import type { Engine, TableFile, TableFiles, TableSample, TableSpan } from "../types.js";
import { sampleTable } from "./sample.js";
import { fileShortage } from "./shortage.js";

/** Every key in RocksDB: their first bytes lie between these. */
export const ALL_KEYS: TableSpan = { first: Uint8Array.of(0), last: Uint8Array.of(0xff) };

/** The native calls of a binding. */
export interface TablePort extends Pick<TableFiles, "compact" | "flush"> {
  property(name: string): string;
}

/**
 * The end of the last compaction that any engine of this process has asked for. They run one at a
 * time, because each occupies one of the four threads that also carry the writes.
 */
let lastCompaction: Promise<unknown> = Promise.resolve();

const LEVEL_LINE = /^--- level (\d+) /;
/** For example: ` 17:123[1 .. 124]['647A61' seq:1, type:1 .. '647A64' seq:124, type:1](0)`. */
const FILE_LINE = /^ (\d+):(\d+)\[.*?'([0-9A-F]*)'.*?'([0-9A-F]*)'/;

export function tablePath(directory: string, number: number): string {
  return join(directory, `${String(number).padStart(6, "0")}.sst`);
}

/** Parses the property rocksdb.sstables. */
export function parseTableList(text: string): TableFile[] {
  const tables: TableFile[] = [];
  const keyOf = (hex = ""): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));
  let level = 0;
  for (const line of text.split("\n")) {
    level = Number(LEVEL_LINE.exec(line)?.[1] ?? level);
    const [, number, size, first, last] = FILE_LINE.exec(line) ?? [];
    if (number === undefined) continue;
    const span = { first: keyOf(first), last: keyOf(last) };
    tables.push({ number: Number(number), level, sizeBytes: Number(size), ...span });
  }
  return tables;
}

export class RocksdbTables implements TableFiles {
  constructor(
    private readonly engine: Engine,
    private readonly handles: OpenHandles,
    private readonly port: TablePort,
  ) {}

  list(): TableFile[] {
    this.handles.mustBeOpen();
    return parseTableList(this.port.property("rocksdb.sstables"));
  }

  memtableBytes(): number {
    this.handles.mustBeOpen();
    return Number(this.port.property("rocksdb.cur-size-all-mem-tables"));
  }

  sample({ number, sizeBytes }: TableFile): AsyncIterable<TableSample> {
    return sampleTable(tablePath(this.engine.path, number), sizeBytes);
  }

  compact(span: TableSpan, rewrite: boolean): Promise<void> {
    return this.serialized(() => this.port.compact(span, rewrite));
  }

  flush(): Promise<void> {
    return this.serialized(() => this.port.flush());
  }

  private async serialized(run: () => Promise<void>): Promise<void> {
    const ended = lastCompaction.then(() => {
      this.handles.mustBeOpen();
      const shortage = fileShortage(this.engine.path);
      if (shortage !== undefined) throw new TikvError("RUTILE:Engine:Io", shortage);
      return run();
    });
    lastCompaction = ended.catch(reportedElsewhere);
    await ended;
    await this.cleanLastLevel();
  }

  /**
   * A file that overlaps nothing below it moves down as it is, with its marks of deletions. RocksDB
   * rewrites such a file by itself, but only when a snapshot is released that is newer than the file.
   * An idle store would never release one, so this writes a record without effect, and then does.
   */
  private async cleanLastLevel(): Promise<void> {
    if (this.handles.closed) return;
    const batch = this.engine.newWriteBatch();
    batch.delete("raft", EMPTY_BYTES);
    await this.engine.write(batch, { sync: false });
    if (this.handles.closed) return;
    const snapshot = this.engine.snapshot();
    // The bundled engine takes a native snapshot only for an iterator that moves.
    const iter = snapshot.iterate("raft", { lower: EMPTY_BYTES, upper: Uint8Array.of(1) });
    try {
      iter.seekToFirst();
    } finally {
      iter.close();
      snapshot.close();
    }
  }
}
