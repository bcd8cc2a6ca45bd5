/**
 * Checks a directory before RocksDB opens it, because RocksDB itself would silently continue with a
 * gap, an older state or an empty database. The caller holds the lock of the directory. The check yields while it
 * reads a log, because its thread serves other databases.
 * Not here: the format marker and the lock.
 */

import { existsSync, readdirSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TikvError } from "../../base/index.js";
import { syncDirectory, syncPathLater } from "../../base/os/index.js";
import { damaged } from "../../format/sst/index.js";
import { isNotedUnlocked } from "../locks/unlocked_note.js";
import { tablePath } from "../tables/files.js";
import { markedLogsIn } from "./log_marks.js";
import type { TornEnd } from "./log_reader.js";
import { currentManifest, type Manifest, readManifest } from "./manifest_check.js";
import { checkSeen, manifestNumber, recordSeen, SEEN_FILE, type Seen } from "./manifest_seen.js";
import { checkTable } from "./table_check.js";
import { checkWals, logPath, logsIn, numbersIn, type WalState } from "./wal_check.js";

export interface DirectoryState {
  readonly manifest: Manifest;
  readonly wal: WalState;
  /** Whether there is a log that RocksDB will replay. */
  readonly hasLiveLog: boolean;
}

/** Returns whether RocksDB has made a database in `directory`, even if that has lost a file. */
export function holdsDatabase(directory: string): boolean {
  return ["CURRENT", SEEN_FILE].some((name) => existsSync(join(directory, name)));
}

/**
 * Checks a directory, and cuts off what a power cut or a full disk has left of writes that were not synced:
 * librocksdb would refuse that, and the bundled engine would replay the batches after a gap. A refused
 * directory stays as it is. Throws as `checkDirectory` does, or what the file system throws.
 */
export async function recoverDirectory(directory: string): Promise<void> {
  const state = await checkDirectory(directory);
  if (state === undefined) return;
  const { failedBytes, name, nextFileNumber, sizeBytes } = state.manifest;
  // RocksDB 6 writes its new MANIFEST before its new log. After a crash between the two, nothing would show
  // any more that the missing log was empty.
  if (!state.hasLiveLog) {
    writeFileSync(logPath(directory, nextFileNumber), "");
    await syncDirectory(directory);
  }
  if (failedBytes > 0) await recordSeen(directory, { name, sizeBytes });
  // The last log first, so that after another power cut the logs end at the same record.
  for (const { file, offset } of tornEndsOf(state).reverse()) {
    truncateSync(file, offset);
    // After a kill, this may write the whole log.
    await syncPathLater(file);
  }
}

/** Returns what must go before RocksDB reads the directory: of the MANIFEST, then of the logs in their order. */
export function tornEndsOf({ manifest, wal }: DirectoryState): TornEnd[] {
  return [...manifest.tornEnds, ...wal.tornEnds];
}

/** As `checkDirectory`, for a reader, which cannot create a database. Throws RUTILE:Engine:Io if there is none. */
export async function checkExisting(directory: string): Promise<DirectoryState> {
  const state = await checkDirectory(directory);
  if (state !== undefined) return state;
  throw new TikvError("RUTILE:Engine:Io", `${directory} holds no database to read`);
}

/**
 * Checks a RocksDB directory; returns undefined if it holds no database yet. Throws
 * RUTILE:Engine:Corruption, which names the file, the offset and the problem.
 */
export async function checkDirectory(directory: string): Promise<DirectoryState | undefined> {
  if (!existsSync(directory)) return undefined;
  const names = readdirSync(directory);
  if (!names.includes("CURRENT")) {
    refuseWithoutCurrent(directory, names);
    return undefined;
  }
  const name = currentManifest(directory);
  const manifest = await readManifest(directory, name);
  // Older versions record the length of the file, with what has failed.
  const seen = checkSeen(directory, name, manifest.sizeBytes + manifest.failedBytes);
  checkTables(directory, manifest);
  const live = logsIn(names).filter((number) => number >= manifest.logNumber);
  // A clean stop has noted that its log was empty, and each later opening has voided that note.
  if (live.length === 0 && hasLostLog(names, manifest, seen) && !isNotedUnlocked(directory)) {
    throw lostLogError(join(directory, "*.log"));
  }
  const lost = markedLogsIn(names).find((number) => number >= manifest.logNumber && !live.includes(number));
  if (lost !== undefined) throw lostLogError(logPath(directory, lost));
  return { manifest, wal: await checkWals(directory, live, manifest.lastSequence), hasLiveLog: live.length > 0 };
}

/** As `checkDirectory`, and reads and verifies all blocks of all table files. It yields after each file. */
export async function checkAllTables(directory: string): Promise<void> {
  for (const number of (await checkDirectory(directory))?.manifest.tables.keys() ?? []) {
    checkTable(tablePath(directory, number));
    await nextTurn();
  }
}

function lostLogError(file: string): TikvError {
  const what = "the write-ahead log is missing, and it may hold the newest writes";
  const advice = "copy the directory with its *.log files, which .gitignore and .dockerignore often leave out";
  return damaged(file, undefined, `${what}; ${advice}`);
}

/**
 * Returns whether a directory without a live log must have had one; RocksDB would take it for empty. RocksDB
 * deletes a log only after it has created the next, so only a first opening that has not finished leaves none at all.
 *
 * Logs that the MANIFEST has passed are no substitute: RocksDB 7 keeps empty ones until its next flush. A crash
 * leaves only such logs in two cases, which the numbers of the files tell from a loss:
 * - An opening has written its MANIFEST, and has not created its log yet. OPTIONS and `seen` come after that log.
 * - A flush has recorded a new log whose name is not synced, as on btrfs. Recording `seen` syncs the directory.
 */
function hasLostLog(names: readonly string[], manifest: Manifest, seen: Seen | undefined): boolean {
  if (logsIn(names).length === 0) return seen !== undefined || manifest.logNumber > 0;
  if (seen?.name !== manifest.name) return false;
  const opening = manifestNumber(manifest.name);
  // An opening records the number that follows the last log it has found.
  const hasFlushed = manifest.logNumber > opening + 1;
  if (hasFlushed) return seen.sizeBytes >= manifest.sizeBytes;
  return numbersIn(names, /^OPTIONS-(\d+)$/).some((number) => number > opening);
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

function checkTables(directory: string, manifest: Manifest): void {
  for (const [number, sizeBytes] of manifest.tables) {
    const file = tablePath(directory, number);
    if (!existsSync(file)) throw damaged(file, undefined, "the MANIFEST lists it, it is missing");
    const found = statSync(file).size;
    if (found !== sizeBytes) {
      throw damaged(file, undefined, `it has ${found} bytes, the MANIFEST says ${sizeBytes}`);
    }
  }
}
