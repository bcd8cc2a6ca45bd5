/**
 * The modes of new folders and files that hold users' data. They are given to each call, because the umask belongs to
 * the program that embeds a store. RocksDB chooses the modes of its own files, so their folder protects them.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";

const SETGID = 0o2000;

/**
 * Returns whether `path`, which need not exist, is a setgid folder or lies below one. That is how an owner shares data
 * with a group. All parents count: macOS does not pass the bit on, and Linux passes it only to new folders.
 */
export function isBelowSetgid(path: string): boolean {
  try {
    let at = resolve(path);
    while (!existsSync(at) && dirname(at) !== at) at = dirname(at);
    for (at = realpathSync(at); ; at = dirname(at)) {
      const found = statSync(at);
      if (found.isDirectory() && (found.mode & SETGID) !== 0) return true;
      if (dirname(at) === at) return false;
    }
  } catch {
    // A sandbox hides the further parents.
    return false;
  }
}

/** Returns the mode for a new folder: private, except below a setgid folder, where the umask decides. */
export function folderMode(path: string): number {
  return isBelowSetgid(path) ? 0o777 : 0o700;
}

/** As `folderMode`, for a file. */
export function fileMode(path: string): number {
  return folderMode(path) & 0o666;
}
