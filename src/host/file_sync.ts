/** Syncs files and directories. All functions throw what the file system throws. */
import { closeSync, fdatasync, fsync, fsyncSync, openSync, realpathSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";

/** Windows syncs only files, and only those that are open for writing. NTFS keeps names in its journal. */
const IS_WINDOWS = process.platform === "win32";
const SYNC_FLAGS = IS_WINDOWS ? "r+" : "r";
/** A directory may be closed to reading, or lie on a file system that has nothing to sync. */
const UNSYNCABLE = new Set(["EACCES", "EBADF", "EINVAL", "ENOTSUP"]);

function throwUnlessUnsyncable(error: unknown): void {
  if (!UNSYNCABLE.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
}

/** It takes the descriptor, because the FileHandle of Yarn's Plug'n'Play cannot sync. */
export function syncFileData({ fd }: FileHandle): Promise<void> {
  return promisify(fdatasync)(fd);
}

/** Syncs the bytes of a file, on the thread pool. */
export async function syncPathLater(path: string): Promise<void> {
  const file = await open(path, SYNC_FLAGS);
  await promisify(fsync)(file.fd).finally(() => file.close());
}

/** As syncPathLater, in this thread. */
export function syncPath(path: string): void {
  const fd = openSync(path, SYNC_FLAGS);
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Syncs the names in a directory, and in its parents up to `top`, on the thread pool. */
export async function syncDirectory(path: string, top = path): Promise<void> {
  if (IS_WINDOWS) return;
  await syncPathLater(path).catch(throwUnlessUnsyncable);
  if (path !== top) await syncDirectory(dirname(path), top);
}

/** Syncs the names in a directory, in this thread. */
export function syncNames(path: string): void {
  try {
    if (!IS_WINDOWS) syncPath(path);
  } catch (error) {
    throwUnlessUnsyncable(error);
  }
}

/** Makes the names that lead to a directory durable: each of them may be as new as the directory. */
export function syncParents(path: string): void {
  for (let child = realpathSync(path); dirname(child) !== child; child = dirname(child)) {
    try {
      syncNames(dirname(child));
    } catch (error) {
      // A sandbox may hide a parent in any way.
      if ((error as NodeJS.ErrnoException).code === "EIO") throw error;
    }
  }
}
