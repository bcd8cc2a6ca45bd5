/**
 * The lock of a data directory. RocksDB's own is a POSIX lock on the file LOCK, which a process loses
 * when it closes any descriptor of that file, as it does when it copies its directory.
 */
import { existsSync } from "node:fs";
import { type Descriptor, openLocked } from "./descriptor.js";
import { isHeldBy, lockedError, lockHolder, otherHolder } from "./holder.js";
import { lockOnWindows } from "./windows.js";

export interface DirectoryLock {
  /**
   * The name under which RocksDB opens the directory. On Linux it leads through the descriptor: RocksDB
   * creates and deletes files by name, even while it closes, and would do so in a directory that has
   * taken the place of its own. On Windows it is short and in ASCII.
   */
  readonly pinnedPath: string;
  /** The descriptor of a lock that outlives its thread. Closing it releases the lock. */
  readonly lastingFd?: number | undefined;
  /** Idempotent. RocksDB must have closed: `pinnedPath` may lead elsewhere afterwards. */
  release(): void;
}

/**
 * Locks a directory until `release`, or the end of the process, or that of the thread unless the lock
 * `outlivesThread`. Readers ask for a lock that `isShared`. Throws RUTILE:Engine:Locked, or what the file
 * system throws.
 */
export function lockDirectory(path: string, outlivesThread: boolean, isShared = false): DirectoryLock {
  if (process.platform === "win32") {
    const lock = lockOnWindows(path, isShared);
    if (lock === undefined) throw lockedError(path);
    return lock;
  }
  let descriptor: Descriptor | undefined = openLocked(path, outlivesThread, isShared);
  if (descriptor === undefined) throw lockedError(path);
  const { fd, isLocked } = descriptor;
  const lastingFd = descriptor.outlivesThread ? fd : undefined;
  const release = (): void => {
    descriptor?.close();
    descriptor = undefined;
  };
  // Without flock, the descriptor itself is the claim. Of two that claim at once, at least one sees the other.
  const isClaimed = (): boolean => isHeldBy("self", path, fd) || (!isLocked && otherHolder(path) !== undefined);
  // RocksDB does not take its own lock for a reader, and that is the only one which an older version holds.
  if (isShared && isLocked ? lockHolder(path) !== undefined : isClaimed()) {
    release();
    throw lockedError(path);
  }
  const pinned = `/proc/self/fd/${fd}`;
  return { pinnedPath: existsSync(`${pinned}/.`) ? pinned : path, lastingFd, release };
}

/** Returns whether no writer has the lock, so that whoever has it only reads. */
export function takesReaders(path: string): boolean {
  if (process.platform === "win32") {
    const lock = lockOnWindows(path, true);
    lock?.release();
    return lock !== undefined;
  }
  const descriptor = openLocked(path, false, true);
  descriptor?.close();
  return descriptor?.isLocked === true && lockHolder(path) === undefined;
}

/** Returns a message of RocksDB with the directory's `path` in place of its pinned path. */
export function withPath(message: string, path: string): string {
  return message.replace(/\/proc\/self\/fd\/\d+/g, () => path);
}
