/**
 * A restore into a data directory, for `rutile ctl --data-dir` and for backup.restore-if-empty: what happens to the
 * directory before the first write and after the last.
 *
 * Invariant: only a directory whose mark is disposable is ever cleared, and nobody serves one that has a mark.
 */
import { randomInt } from "node:crypto";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { TikvError } from "../../base/index.js";
import { lockDirectory } from "../../engine/index.js";
import { tsPhysical } from "../../format/codec/index.js";
import { restoredClusterId } from "../../format/region/index.js";
import type { Manifest } from "../../tools/backup/index.js";
import { keysOfMode } from "../key_mode.js";
import { dataState, isNew, type NodeDirs } from "../layout.js";
import { ENGINE_DIR, SNAP_DIR } from "../tikv_node.js";
import type { RestoreCommand } from "./command.js";
import { RESTORE_KEYS } from "./keys.js";
import { readMark, removeMark, writeMark } from "./mark.js";
import { type PdPlace, prepareNewPd } from "./new_pd.js";

/** The folder of PD may hold other files too. The lock's own file on Windows stays. */
const ENGINE_FILE =
  /^(CURRENT|IDENTITY|LOCK|LOG(\.old\.\d+)?|(MANIFEST|OPTIONS)-\d+.*|\d+\.(log|sst|blob|dbtmp)|RUTILE_(?!LOCK$).*)$/;

export interface DirectoryRestore {
  readonly dirs: NodeDirs;
  readonly engine: Omit<PdPlace, "dataDir">;
  readonly manifest: Manifest;
  readonly command: RestoreCommand;
  readonly isAutomatic: boolean;
  /** Whether the user lets it write over keys. */
  readonly force: boolean;
  readonly note: (text: string) => void;
}

/** What the caller needs to run a store on the directory and write the backup into it. */
export interface Filling {
  readonly keys: Readonly<Record<string, string | number | boolean>>;
  readonly force: boolean;
  /** Call it before the first key is written, and say whether the store holds nothing and has no other client. */
  begin(isUnused: boolean): void;
}

/**
 * Gives a PD that has never run ids and timestamps above the backup's, and returns its cluster id. That is new, so
 * no host, store or client of the original takes the restored cluster for its own.
 */
export async function preparePdFor(place: PdPlace, manifest: Manifest): Promise<bigint> {
  const clusterId = restoredClusterId(BigInt(manifest.clusterId), Date.now(), randomInt(2 ** 32));
  await prepareNewPd(place, {
    clusterId,
    lastId: Number(manifest.nextId),
    untilMs: Number(tsPhysical(BigInt(manifest.timestamp))) + 1,
  });
  return clusterId;
}

/** The caller holds the lock (lock.ts). `fill` resolves when all is written and its store has stopped. */
export async function restoreDirectory(
  job: DirectoryRestore,
  fill: (filling: Filling) => Promise<void>,
): Promise<void> {
  const { command, dirs, engine, isAutomatic, manifest } = job;
  const former = readMark(dirs.base);
  const mark = (isDisposable: boolean): void => writeMark(dirs.base, { ...command, isDisposable, isAutomatic });
  const startsAnew = former?.isDisposable ?? (isAutomatic || isNew(dirs));
  const goesOn = former?.content === command.content;
  if (startsAnew) {
    if (former === undefined) await claim(dirs, mark);
    else {
      mark(true);
      clear(dirs);
    }
    await preparePdFor({ dataDir: dirs.pd, ...engine }, manifest);
  } else if (former !== undefined && !goesOn && !job.force) {
    const what = "this restore differs from the unfinished restore, whose keys are mixed with other keys";
    throw new TikvError("RUTILE:Start:Restore", `${what}; --force overwrites them`);
  }
  const begin = (isUnused: boolean): void => {
    if (startsAnew) return;
    if (former !== undefined && !goesOn) job.note("the keys of the unfinished restore are kept");
    mark(isUnused && former === undefined);
  };
  const mode = dataState("store", dirs.store) === "new" ? keysOfMode(manifest.mode) : {};
  await fill({ keys: { ...mode, ...RESTORE_KEYS }, force: job.force || goesOn, begin });
  await removeMark(dirs.base);
}

/**
 * Marks a new directory. A start makes its PD and then looks for the mark, and this makes the mark and then looks
 * for a PD: at least one sees the other.
 */
async function claim(dirs: NodeDirs, mark: (isDisposable: boolean) => void): Promise<void> {
  if (isNew(dirs)) {
    mark(true);
    if (isNew(dirs)) return;
    await removeMark(dirs.base);
  }
  const text = `a new store appeared in ${dirs.base} during the backup check; restore into another directory`;
  throw new TikvError("RUTILE:Start:Restore", text);
}

/** The folders stay: they may be links or volumes. */
function clear({ pd, store }: NodeDirs): void {
  const lock = existsSync(pd) ? lockDirectory(pd, false) : undefined;
  try {
    for (const name of [ENGINE_DIR, SNAP_DIR]) rmSync(join(store, name), { recursive: true, force: true });
    for (const name of lock === undefined ? [] : readdirSync(pd)) if (ENGINE_FILE.test(name)) rmSync(join(pd, name));
  } finally {
    lock?.release();
  }
}
