/**
 * The modes of new folders and files that hold users' data. They are given to each call, because the umask belongs to
 * the program that embeds a store. RocksDB chooses the modes of its own files, so their folder protects them.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { rethrowAssertion } from "../index.js";

const SETGID = 0o2000;

/**
 * Returns whether `path`, which need not exist, has the group of a setgid folder in which it lies. That is how an owner
 * shares data with a group. All parents count, because macOS passes on the group but not the bit.
 */
export function isOfSharingGroup(path: string): boolean {
  try {
    const wanted = resolve(path);
    let at = wanted;
    while (!existsSync(at) && dirname(at) !== at) at = dirname(at);
    const nearest = statSync(at);
    // In a folder without the bit, Linux gives a new file the group of its creator.
    const getsOwnGroup = at !== wanted && process.platform === "linux" && (nearest.mode & SETGID) === 0;
    const gid = getsOwnGroup ? process.getegid?.() : nearest.gid;
    for (at = realpathSync(at); ; at = dirname(at)) {
      const found = statSync(at);
      if (found.isDirectory() && (found.mode & SETGID) !== 0 && found.gid === gid) return true;
      if (dirname(at) === at) return false;
    }
  } catch (error) {
    rethrowAssertion(error);
    // A sandbox hides the further parents.
    return false;
  }
}

/** Returns the most rights that a folder may have: its owner's, and below a setgid folder those of that group. */
export function folderMode(path: string): number {
  return isOfSharingGroup(path) ? 0o770 : 0o700;
}

/** As `folderMode`, for a file. */
export function fileMode(path: string): number {
  return folderMode(path) & 0o666;
}
