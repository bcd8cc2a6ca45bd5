/** Syncs by name. */
import { closeSync, fsyncSync, openSync, realpathSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { syncFile } from "../../host/index.js";

/** Windows syncs only files, and only those that are open for writing. NTFS keeps names in its journal. */
const IS_WINDOWS = process.platform === "win32";

/** Syncs the bytes of a file, or the names in a directory. Throws what the file system throws. */
export function syncPath(path: string): void {
  if (IS_WINDOWS && statSync(path).isDirectory()) return;
  const fd = openSync(path, IS_WINDOWS ? "r+" : "r");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Syncs the names in a directory, on the thread pool. Errs with what the file system throws. */
export async function syncDirectory(path: string): Promise<void> {
  if (!IS_WINDOWS) await syncPathLater(path);
}

/** As syncPath, on the thread pool. On Windows it takes only files. */
export async function syncPathLater(path: string): Promise<void> {
  const file = await open(path, IS_WINDOWS ? "r+" : "r");
  await syncFile(file).finally(() => file.close());
}

/** Makes the names that lead to a directory durable: each of them may be as new as the directory. */
export function syncParents(path: string): void {
  for (let child = realpathSync(path); dirname(child) !== child; child = dirname(child)) {
    try {
      syncPath(dirname(child));
    } catch (error) {
      // A parent may be closed to this user, or lie on a file system that has nothing to sync.
      if ((error as NodeJS.ErrnoException).code === "EIO") throw error;
    }
  }
}
