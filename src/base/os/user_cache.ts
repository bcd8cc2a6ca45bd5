/** The user's own folders: for code if the package is read-only, and for keys that belong in no data directory. */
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

function userFolder(variable: string, inHome: string): string {
  const parent = process.env[variable] || join(homeFolder(), inHome);
  if (!isAbsolute(parent)) throw new Error(`neither HOME nor ${variable} is an absolute path`);
  return join(parent, "rutile");
}

/** Returns Rutile's folder in the user's cache, which may not exist yet. Throws if the user has no cache. */
export function userCacheFolder(): string {
  return userFolder("XDG_CACHE_HOME", ".cache");
}

/** As `userCacheFolder`, for files that must last. */
export function userConfigFolder(): string {
  return userFolder("XDG_CONFIG_HOME", ".config");
}

/** Throws if another user could put files into `folder`. Checks nothing on Windows. */
export function checkPrivate(folder: string): void {
  if (process.geteuid === undefined) return;
  const found = lstatSync(folder);
  if (found.isDirectory() && found.uid === process.geteuid() && (found.mode & WRITABLE_BY_OTHERS) === 0) return;
  throw new Error(`${folder} is not a folder that only this user can write to`);
}
