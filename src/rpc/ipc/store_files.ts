/** The files of a store that the IPC server looks at. `src/node/layout.ts` says what a directory holds. */
import { existsSync } from "node:fs";
import { join } from "node:path";

/** RocksDB never replaces this file, and must be able to write it. */
export const LOCK_FILE = "LOCK";

/** Returns the folders in which RocksDB keeps the data of PD and of the store. */
export function engineFolders(dir: string): readonly [pd: string, store: string] {
  const store = existsSync(join(dir, "store")) ? "store" : "store-1";
  return [join(dir, "pd"), join(dir, store, "db")];
}

/** Returns undefined for a file that is missing, and throws all other errors. */
export function unlessMissing<T>(look: () => T): T | undefined {
  try {
    return look();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    throw error;
  }
}
