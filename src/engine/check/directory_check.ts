/**
 * Checks a directory before RocksDB opens it, because RocksDB itself would silently continue with a
 * gap, an older state or an empty database. The caller holds the lock of the directory.
 * Not here: the format marker and the lock.
 */

import { existsSync, readdirSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { TikvError } from "../../base/index.js";
import { syncPath } from "../../base/os/index.js";
import { damaged } from "../../format/sst/index.js";
import { tablePath } from "../tables/files.js";
import type { TornEnd } from "./log_reader.js";
import { currentManifest, type Manifest, readManifest } from "./manifest_check.js";
import { checkSeen, recordSeen, SEEN_FILE } from "./manifest_seen.js";
import { checkTable } from "./table_check.js";
import { checkWals, type WalState } from "./wal_check.js";

export interface DirectoryCheckOptions {
  /** Whether to read and verify all blocks of all table files. */
  readonly tables: boolean;
}

export interface DirectoryState {
  readonly manifest: Manifest;
  readonly wal: WalState;
}

/**
 * Checks a directory, and cuts off what a power cut or a full disk has left of writes that were not synced:
 * librocksdb would refuse that, and the npm binding would replay the batches after a gap. A refused
 * directory stays as it is. Throws as `checkDirectory` does, or what the file system throws.
 */
export function recoverDirectory(directory: string, options: DirectoryCheckOptions): void {
  const state = checkDirectory(directory, options);
  if (state === undefined) return;
  const { failedBytes, name, sizeBytes } = state.manifest;
  if (failedBytes > 0) recordSeen(directory, { name, sizeBytes });
  // The last log first, so that after another power cut the logs end at the same record.
  for (const { file, offset } of tornEndsOf(state).reverse()) {
    truncateSync(file, offset);
    syncPath(file);
  }
}

/** Returns what must go before RocksDB reads the directory: of the MANIFEST, then of the logs in their order. */
export function tornEndsOf({ manifest, wal }: DirectoryState): TornEnd[] {
  return [...manifest.tornEnds, ...wal.tornEnds];
}

/** As `checkDirectory`, for a reader, which cannot create a database. Throws RUTILE:Engine:Io if there is none. */
export function checkExisting(directory: string, options: DirectoryCheckOptions): DirectoryState {
  const state = checkDirectory(directory, options);
  if (state !== undefined) return state;
  throw new TikvError("RUTILE:Engine:Io", `${directory} holds no database to read`);
}

/**
 * Checks a RocksDB directory; returns undefined if it holds no database yet. Throws
 * RUTILE:Engine:Corruption, which names the file, the offset and the problem.
 */
export function checkDirectory(directory: string, options: DirectoryCheckOptions): DirectoryState | undefined {
  if (!existsSync(directory)) return undefined;
  const names = readdirSync(directory);
  if (!names.includes("CURRENT")) {
    refuseWithoutCurrent(directory, names);
    return undefined;
  }
  const name = currentManifest(directory);
  const manifest = readManifest(directory, name);
  // Older versions record the length of the file, with what has failed.
  checkSeen(directory, name, manifest.sizeBytes + manifest.failedBytes);
  checkTables(directory, manifest, options);
  const logs = names
    .map((file) => /^(\d+)\.log$/.exec(file)?.[1])
    .filter((digits) => digits !== undefined)
    .map(Number)
    .filter((number) => number >= manifest.logNumber)
    .sort((a, b) => a - b);
  return { manifest, wal: checkWals(directory, logs, manifest.lastSequence) };
}

/**
 * Without CURRENT RocksDB would create an empty database over existing files. A first start that
 * ended before CURRENT was written leaves no tables, no logs and no RUTILE_MANIFEST.
 */
function refuseWithoutCurrent(directory: string, names: readonly string[]): void {
  const left = names.find((file) => file === SEEN_FILE || /^\d+\.(sst|log)$/.test(file));
  if (left === undefined) return;
  throw damaged(join(directory, "CURRENT"), undefined, `it is missing, but ${left} is there`);
}

function checkTables(directory: string, manifest: Manifest, options: DirectoryCheckOptions): void {
  for (const [number, sizeBytes] of manifest.tables) {
    const file = tablePath(directory, number);
    if (!existsSync(file)) throw damaged(file, undefined, "the MANIFEST lists it, it is missing");
    const found = statSync(file).size;
    if (found !== sizeBytes) {
      throw damaged(file, undefined, `it has ${found} bytes, the MANIFEST says ${sizeBytes}`);
    }
    if (options.tables) checkTable(file);
  }
}
