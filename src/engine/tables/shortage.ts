/**
 * Whether RocksDB can create the files of a flush, with which every compaction begins. If it cannot create its next
 * log, it takes no further write. If it cannot create the table file, the bundled engine never returns, and so never
 * closes.
 */
import { statfsSync } from "node:fs";
import { rethrowAssertion } from "../../base/index.js";
import { hasSpareFiles } from "../../base/os/index.js";

/** Enough for a log, a MANIFEST and the notes, and for 64 MiB of merged table files even if each has only 2 MiB. */
const FREE_INODES_MIN = 64;

/** Returns what keeps the engine in `path` from creating files, and what to do; undefined if nothing does. */
export function fileShortage(path: string): string | undefined {
  if (!hasSpareFiles()) return "this process has too many open files for a compaction; close some, or raise ulimit -n";
  if (!lacksInodes(path)) return undefined;
  return `the disk of ${path} has too few free inodes for a compaction; delete some other files there`;
}

function lacksInodes(path: string): boolean {
  try {
    const { ffree, files } = statfsSync(path);
    // A file system without a fixed number of inodes, such as btrfs, reports none at all.
    return files > 0 && ffree < FREE_INODES_MIN;
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}
