/** Syncs files and directories. All functions throw what the file system throws. */
import { closeSync, fdatasync, fsync, fsyncSync, openSync, realpathSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { rethrowAssertion } from "../index.js";

/** Windows syncs only files, and only those that are open for writing. NTFS keeps names in its journal. */
const IS_WINDOWS = process.platform === "win32";
const SYNC_FLAGS = IS_WINDOWS ? "r+" : "r";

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
  await syncPathLater(path);
  if (path !== top) await syncDirectory(dirname(path), top);
}

/** Syncs the names in a directory, in this thread. */
export function syncNames(path: string): void {
  if (!IS_WINDOWS) syncPath(path);
}

/**
 * Passes over the failed sync of a directory that holds no store: it may be closed to reading, be hidden by a
 * sandbox, or lie on a file system that cannot sync it. Only a fault of the disk counts.
 */
export function throwIfDiskFault(error: unknown): void {
  if (["EIO", "ENOSPC", "EDQUOT"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
}

function* parentsOf(path: string): Generator<string> {
  for (let child = realpathSync(path); dirname(child) !== child; child = dirname(child)) yield dirname(child);
}

/** Makes the names that lead to a directory durable: each of them may be as new as the directory. */
export function syncParents(path: string): void {
  for (const parent of parentsOf(path)) {
    try {
      syncNames(parent);
    } catch (error) {
      rethrowAssertion(error);
      throwIfDiskFault(error);
    }
  }
}

/** As syncParents, on the thread pool. */
export async function syncParentsLater(path: string): Promise<void> {
  // Assertions: none, only Node runs here.
  for (const parent of parentsOf(path)) await syncDirectory(parent).catch(throwIfDiskFault);
}
