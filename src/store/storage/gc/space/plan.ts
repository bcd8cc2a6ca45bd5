/**
 * Chooses the next compaction from what is known of the table files. Pure.
 *
 * A compaction is asked for at a single key that is dead. RocksDB then takes the files that hold this
 * key, level by level, with the files below them. That keeps each compaction short, and the deletions
 * of the key's neighbours travel down with it.
 */
import { compareBytes } from "../../../../base/index.js";
import type { TableFile, TableSpan } from "../../../../engine/index.js";

/** A table file with an estimate of its dead entries. */
export interface JudgedTable {
  readonly file: TableFile;
  readonly deadBytes: number;
  /** The key at which to compact, with its CF prefix; undefined if the file is to be left alone. */
  readonly target: Uint8Array | undefined;
}

/** What a compaction is expected to take and to free, in bytes. */
export interface Effort {
  readonly readBytes: number;
  readonly freedBytes: number;
}

export interface Compaction extends Effort {
  readonly table: JudgedTable;
  readonly span: TableSpan;
}

export interface PlanLimits {
  /** Most bytes to read for each byte that is freed. */
  readonly readPerFreedMax: number;
  /** Free bytes of the disk. */
  readonly roomBytes: number;
}

/** The share of dead bytes from which a file is worth a compaction. */
export const DEAD_SHARE_MIN = 1 / 5;
const FREED_BYTES_MIN = 1 << 20;
/** Estimates of dead bytes may be too high; a full disk would end the store. */
const ROOM_MARGIN = 1 / 4;
/** Most files whose effort is estimated for one choice. */
const CANDIDATES_MAX = 16;

function overlaps(a: TableSpan, b: TableSpan): boolean {
  return compareBytes(a.first, b.last) <= 0 && compareBytes(b.first, a.last) <= 0;
}

/** Estimates the effort of compacting `span`, with a memtable of `memtableBytes`. */
export function effortOf(tables: readonly JudgedTable[], span: TableSpan, memtableBytes: number): Effort {
  const holders = tables.filter(({ file }) => overlaps(file, span));
  // The files of level 0 span all CFs, so they are merged with the whole of level 1.
  const isRead = ({ file }: JudgedTable): boolean =>
    file.level <= 1 ||
    overlaps(file, span) ||
    holders.some(({ file: above }) => above.level === file.level - 1 && overlaps(above, file));
  const read = tables.filter(isRead);
  return {
    readBytes: read.reduce((sum, { file }) => sum + file.sizeBytes, memtableBytes),
    freedBytes: read.reduce((sum, { deadBytes }) => sum + deadBytes, 0),
  };
}

/** Returns the free bytes that a compaction needs: it deletes its input only after it has written. */
export function roomFor({ freedBytes, readBytes }: Effort): number {
  return readBytes - freedBytes * (1 - ROOM_MARGIN);
}

/** Returns a compaction that is worth its effort and fits on the disk, the most wasteful file first. */
export function planCompaction(
  tables: readonly JudgedTable[],
  memtableBytes: number,
  { readPerFreedMax, roomBytes }: PlanLimits,
): Compaction | undefined {
  const candidates = tables
    .filter(({ target }) => target !== undefined)
    .sort((a, b) => b.deadBytes - a.deadBytes)
    .slice(0, CANDIDATES_MAX);
  for (const table of candidates) {
    const span = { first: table.target as Uint8Array, last: table.target as Uint8Array };
    const effort = effortOf(tables, span, memtableBytes);
    const { freedBytes, readBytes } = effort;
    const pays = freedBytes >= FREED_BYTES_MIN && readBytes <= freedBytes * readPerFreedMax;
    if (pays && roomFor(effort) <= roomBytes) return { table, span, ...effort };
  }
  return undefined;
}

/**
 * Cuts `span` into consecutive pieces, in each of which files of about `pieceBytes` end. Neighbours
 * share their border key.
 */
export function piecesOf(files: readonly TableFile[], span: TableSpan, pieceBytes: number): TableSpan[] {
  const ending = files
    .filter((file) => overlaps(file, span) && compareBytes(file.last, span.last) < 0)
    .sort((a, b) => compareBytes(a.last, b.last));
  const pieces: TableSpan[] = [];
  let { first } = span;
  let bytes = 0;
  for (const { last, sizeBytes } of ending) {
    bytes += sizeBytes;
    if (bytes < pieceBytes) continue;
    pieces.push({ first, last });
    first = last;
    bytes = 0;
  }
  return [...pieces, { first, last: span.last }];
}
