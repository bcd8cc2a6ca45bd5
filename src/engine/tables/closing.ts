/**
 * Decides what an engine does with its memtables when it closes. In a table file they take a fraction of the
 * log's room, and the next start has nothing to replay. The log is synced by then, so no data depends on this.
 */
import { statfsSync } from "node:fs";
import { MIB, rethrowAssertion } from "../../base/index.js";
import type { WriteQueue } from "../write_queue.js";
import { pressureOf } from "./pressure.js";
import { fileShortage } from "./shortage.js";

/** "compact" flushes too, and then merges all table files, which drops deleted locks and log entries. */
export type ClosingWork = "nothing" | "flush" | "compact";

/** Table files up to the first size are always merged, and those above the second never: a close stays quick. */
const COMPACT_ALWAYS_BYTES = MIB;
const COMPACT_BYTES_MAX = 64 * MIB;
/** A program that has written little does not pay for rewriting much. */
const REWRITE_FACTOR_MAX = 4;
/** From 20 files in level 0 on RocksDB delays writes, and a flush would wait for a compaction. */
const LEVEL0_FILES_MAX = 16;

export interface ClosingState {
  /** Reads a number among RocksDB's properties. */
  readonly property: (name: string) => number;
  /** Since the engine was opened. */
  readonly bytesWritten: number;
  readonly freeBytes: number;
}

export function chooseClosingWork({ bytesWritten, freeBytes, property }: ClosingState): ClosingWork {
  if (bytesWritten === 0 || pressureOf(property).level0Files > LEVEL0_FILES_MAX) return "nothing";
  // The bundled engine would repeat a flush that finds no room for ever.
  const room = freeBytes - 2 * property("rocksdb.cur-size-all-mem-tables") - MIB;
  if (room < 0) return "nothing";
  const earned = Math.max(REWRITE_FACTOR_MAX * bytesWritten, COMPACT_ALWAYS_BYTES);
  const worth = Math.min(earned, COMPACT_BYTES_MAX, room);
  return property("rocksdb.total-sst-files-size") <= worth ? "compact" : "flush";
}

/** Returns the work for the engine in `path`, whose queue is closed. One that has failed writes no more. */
export function closingWork(path: string, queue: WriteQueue, property: ClosingState["property"]): ClosingWork {
  if (queue.hasFailed || fileShortage(path) !== undefined) return "nothing";
  try {
    const { bavail, bsize } = statfsSync(path);
    const { bytesWritten } = queue.stats();
    return chooseClosingWork({ property, bytesWritten, freeBytes: bavail * bsize });
  } catch (error) {
    rethrowAssertion(error);
    return "nothing";
  }
}
