/**
 * How a writer asks the readers of a directory to leave. Readers may create no file, so nobody can find them to
 * send a message. But the writer can change the directory's time of modification, and they can look at that.
 */
import { closeSync, openSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { TikvError } from "../../base/index.js";
import { sleep, startInterval, type Timer } from "../../base/timers/index.js";
import { lockedError } from "./holder.js";
import { type DirectoryLock, lockDirectory, takesReaders } from "./lock.js";

const WANTED_FILE = "RUTILE_WANTED";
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
    // Each time: a reader may have come since, and some file systems count whole seconds.
    closeSync(openSync(join(path, WANTED_FILE), "w"));
    rmSync(join(path, WANTED_FILE), { force: true });
    await sleep(POLL_MS);
  }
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
