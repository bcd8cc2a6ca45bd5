/**
 * What stands between a data directory and its start: a restore that runs is waited for, one that has ended half-way
 * is refused, and backup.restore-if-empty runs one. That has a thread of its own, so that no other start loads it.
 */

import type { Loaded, PdConfig } from "../../base/config/index.js";
import { errorMessage, type Logger, rethrowAssertion, TikvError } from "../../base/index.js";
import { guardExit, startWorker } from "../../base/os/index.js";
import { holderIn } from "../../rpc/ipc/index.js";
import { isNew, type NodeDirs } from "../layout.js";
import { checkDataDir } from "../process/startup_checks.js";
import { RESTORE_IF_EMPTY } from "./keys.js";
import { withRestoreLock } from "./lock.js";
import { hasMark, readMark, refuseUnfinished } from "./mark.js";
import type { RestoreNews, RestoreTask } from "./thread/protocol.js";

export interface Starting {
  readonly logger: Logger;
  /** Ends the wait. */
  readonly signal?: AbortSignal;
}

/** Hosts share one file, so a member that is not a single store ignores the setting. `why` says what it is. */
export function warnOfNoRestore(values: PdConfig, why: string, logger: Logger): void {
  if (values[RESTORE_IF_EMPTY]) logger.warn(`${RESTORE_IF_EMPTY} is ignored: it is for a single store, and ${why}`);
}

/** Runs `work` when no restore runs in `dir`, however long that takes. */
function afterOthers(dir: string, { logger, signal }: Starting, work: () => Promise<void>): Promise<void> {
  let isTold = false;
  const onBusy = (refusal: unknown): void => {
    signal?.throwIfAborted();
    if (isTold || !hasMark(dir)) return;
    isTold = true;
    logger.warn("startup is waiting for a restore of the directory", { dir, by: holderIn(refusal) });
  };
  return withRestoreLock(dir, onBusy, work);
}

/** Waits for a restore that runs in `dir`. Throws RUTILE:Start:Restore if that has not finished. */
export async function awaitRestore(dir: string, starting: Starting): Promise<void> {
  if (hasMark(dir)) await afterOthers(dir, starting, async () => refuseUnfinished(dir));
}

/**
 * Resolves when a store may start on `dirs`; with true if a restore may have taken time. A start must look for the
 * mark again when it has its PD (see directory.ts). Throws TikvError.
 */
export async function restoreBeforeStart(
  dirs: NodeDirs,
  { given, values }: Pick<Loaded<"start">, "given" | "values">,
  starting: Starting,
): Promise<boolean> {
  const { base } = dirs;
  const isWanted = values[RESTORE_IF_EMPTY];
  if (base === "") {
    if (!isWanted) return false;
    const remedy = "give it a directory, or remove the setting";
    const text = `${RESTORE_IF_EMPTY}: a store in memory cannot be restored; ${remedy}`;
    throw new TikvError("RUTILE:Start:Restore", text);
  }
  const isDue = (): boolean => isWanted && (readMark(base)?.isAutomatic ?? isNew(dirs));
  if (!hasMark(base) && !isDue()) return false;
  checkDataDir(base);
  await afterOthers(base, starting, async () => {
    // Assertions: `unlessTaken` throws them again.
    if (isDue()) await inThread({ dirs, given, values }, starting).catch(unlessTaken(dirs));
    refuseUnfinished(base);
  });
  return true;
}

/** Another program that has found no backup starts empty and begins one, which then is not restorable yet. */
function unlessTaken(dirs: NodeDirs): (error: unknown) => void {
  return (error) => {
    rethrowAssertion(error);
    if (hasMark(dirs.base) || isNew(dirs)) throw error;
  };
}

async function inThread(task: RestoreTask, { logger, signal }: Starting): Promise<void> {
  guardExit();
  const worker = startWorker<RestoreNews>(new URL("./thread/main.js", import.meta.url), { data: task });
  const fields = { component: "backup", dir: task.dirs.base };
  const failure = await new Promise<string | undefined>((settle) => {
    const onEnd = (cause: unknown): void =>
      settle(`the thread that restores ${task.dirs.base} has exited: ${errorMessage(cause)}`);
    worker.on("error", onEnd).on("exit", onEnd);
    worker.on("message", (news) => {
      if (news.kind === "ended") settle(news.failure);
      else logger[news.level](news.text, fields);
    });
  });
  await worker.terminate();
  signal?.throwIfAborted();
  if (failure !== undefined) throw new TikvError("RUTILE:Start:Restore", failure);
}
