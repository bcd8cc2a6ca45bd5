/** Folders outside the package that hold code, for a package that is installed read-only. */
import { lstatSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join } from "node:path";
import { rethrowAssertion } from "../index.js";

const WRITABLE_BY_OTHERS = 0o022;

/** Returns "" for a user without a home folder. */
function homeFolder(): string {
  try {
    return homedir();
  } catch (error) {
    rethrowAssertion(error);
    return "";
  }
}

/** Returns Rutile's folder in the user's cache, which may not exist yet. Throws if the user has no cache. */
export function userCacheFolder(): string {
  const cache = process.env.XDG_CACHE_HOME || join(homeFolder(), ".cache");
  if (!isAbsolute(cache)) throw new Error("neither HOME nor XDG_CACHE_HOME is an absolute path");
  return join(cache, "rutile");
}

/** Throws if another user could put code into `folder`. Checks nothing on Windows. */
export function checkPrivate(folder: string): void {
  if (process.geteuid === undefined) return;
  const found = lstatSync(folder);
  if (found.isDirectory() && found.uid === process.geteuid() && (found.mode & WRITABLE_BY_OTHERS) === 0) return;
  throw new Error(`${folder} is not a folder that only this user can write to`);
}
