/**
 * Whoever restores a data directory holds the lock of the directory itself; its engines lock only their own folders.
 * So a mark whose lock is free is that of a restore that has ended.
 */

import { sleep } from "../../base/timers/index.js";
import { type DirectoryLock, lockDirectory } from "../../engine/index.js";
import { isLocked } from "../../rpc/ipc/index.js";

const PAUSE_MS = 200;

/** Runs `work` with the lock. `onBusy` gets the refusal before each further try, and ends the wait by throwing. */
export async function withRestoreLock<T>(
  dir: string,
  onBusy: (refusal: unknown) => void,
  work: () => Promise<T>,
): Promise<T> {
  let lock: DirectoryLock | undefined;
  while (lock === undefined) {
    try {
      lock = lockDirectory(dir, false);
    } catch (error) {
      if (!isLocked(error)) throw error;
      // At random: two that claim the directory at the same moment may both be refused.
      await sleep(PAUSE_MS * (0.5 + Math.random()));
      onBusy(error);
    }
  }
  return work().finally(lock.release);
}
