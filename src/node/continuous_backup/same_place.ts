/** Compares targets that may hold no backup, so that only their places can tell them apart. */
import { lstatSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join, posix, resolve } from "node:path";
import { rethrowAssertion } from "../../base/index.js";
import { parseLocation } from "../../engine/external_storage/index.js";

/** Returns the identity of the deepest folder of `path` that exists, and the names below it. */
function folderOf(path: string): string {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false });
  if (found !== undefined) return `${found.dev}:${found.ino}`;
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return join(folderOf(dirname(path)), basename(path));
  // A link to a missing folder leads there as soon as somebody creates it.
  return folderOf(resolve(realpathSync(dirname(path)), readlinkSync(path)));
}

function placeOf(target: string): string {
  try {
    const location = parseLocation(target);
    // One server has many names, so the endpoint and the region tell nothing.
    if (location.kind === "s3") return posix.join("s3:", location.bucket, location.prefix, "/");
    return folderOf(location.path);
  } catch (error) {
    rethrowAssertion(error);
    // This user cannot reach it, and so cannot write there either.
    return target;
  }
}

/** Both are as `withoutCredentials` returns them. */
export function isSamePlace(target: string, other: string): boolean {
  return placeOf(target) === placeOf(other);
}
