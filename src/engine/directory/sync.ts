/** Syncs by name. */
import { closeSync, fsyncSync, openSync, realpathSync } from "node:fs";
import { dirname } from "node:path";

/** Syncs the bytes of a file, or the names in a directory. Throws what the file system throws. */
export function syncPath(path: string): void {
  const fd = openSync(path, "r");
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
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
