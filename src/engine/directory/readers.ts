/**
 * How a writer asks the readers of a directory to leave. Readers may create no file, so nobody can find them to
 * send a message. But the writer can change the directory's time of modification, and they can look at that.
 */
import { closeSync, existsSync, openSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { TikvError } from "../../base/index.js";
import { sleep, startInterval, type Timer } from "../../base/timers/index.js";
import { lockedError } from "./holder.js";
import { type DirectoryLock, lockDirectory, takesReaders } from "./lock.js";

const WANTED_FILE = "RUTILE_WANTED";
/** PERSISTED. Empty. It outlasts the writer that has asked, because another may get the directory first. */
const ASKED_FILE = "RUTILE_READERS";
const POLL_MS = 50;
/** A writer waits for about 5 s. */
const POLLS_MAX = 100;

/** As `lockDirectory` for a writer, but it asks readers to leave, and waits a moment for them. */
export async function lockAfterReaders(path: string, outlivesThread: boolean): Promise<DirectoryLock> {
  for (let polls = 0; ; polls++) {
    try {
      return lockDirectory(path, outlivesThread);
    } catch (error) {
      const isLocked = error instanceof TikvError && error.code === "RUTILE:Engine:Locked";
      if (!isLocked || !takesReaders(path)) throw error;
      if (polls === POLLS_MAX) throw lockedError(path, undefined, true);
    }
    if (!existsSync(join(path, ASKED_FILE))) closeSync(openSync(join(path, ASKED_FILE), "w"));
    // Each time: a reader may have come since, and some file systems count whole seconds.
    closeSync(openSync(join(path, WANTED_FILE), "w"));
    rmSync(join(path, WANTED_FILE), { force: true });
    await sleep(POLL_MS);
  }
}

/** Runs `work` if readers were asked to leave since it last succeeded. The caller has locked the directory. */
export async function ifReadersLeft(path: string, work: () => Promise<void>): Promise<void> {
  if (!existsSync(join(path, ASKED_FILE))) return;
  await work();
  rmSync(join(path, ASKED_FILE), { force: true });
}

/** Calls `onWanted` once, when a writer asks for a directory that the caller has locked for reading. */
export function watchForWriter(path: string, onWanted: () => void): Timer {
  const changedMs = (): number | undefined => {
    try {
      return statSync(path).mtimeMs;
    } catch {
      // A directory that is gone counts as changed.
      return undefined;
    }
  };
  const firstMs = changedMs();
  const timer = startInterval(() => {
    if (changedMs() === firstMs) return;
    timer.stop();
    onWanted();
  }, POLL_MS);
  return timer;
}
