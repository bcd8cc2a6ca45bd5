/** The path of the key that a directory keeps for full backups and new targets. A kept target has its own. */
import { existsSync, readFileSync } from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { UNKNOWN_KEY_PATH } from "../../base/config/index.js";
import { errorMessage, isJsonObject, rethrowAssertion, TikvError } from "../../base/index.js";
import { replaceFile } from "../../base/os/index.js";
import { parseLocation, readBackupKey, withoutCredentials } from "../../engine/external_storage/index.js";
import { readLastTarget } from "./kept_target.js";

/**
 * PERSISTED: `{ "keyPath": an absolute path, or "" }`, beside PD's data. Without the file, the target's path applies,
 * because version 0.8.0 kept no other.
 */
const FILE = "RUTILE_BACKUP_KEY_PATH";

/** Returns an absolute path, or "". `pdDir` is "" in memory. Throws RUTILE:Engine:Corruption if a file is damaged. */
export function keptKeyPath(pdDir: string): string {
  const file = join(pdDir, FILE);
  if (pdDir === "" || !existsSync(file)) return readLastTarget(pdDir)?.keyPath ?? "";
  try {
    const kept: unknown = JSON.parse(readFileSync(file, "utf8"));
    const path = isJsonObject(kept) ? kept.keyPath : undefined;
    if (typeof path === "string" && (path === "" || isAbsolute(path))) return path;
    throw new Error("it lacks keyPath");
  } catch (cause) {
    rethrowAssertion(cause);
    const what = `cannot read the path of the backup key from ${file}: ${errorMessage(cause)}`;
    throw new TikvError("RUTILE:Engine:Corruption", `${what}; set backup.key-path to the key file, or to ""`, {
      cause,
    });
  }
}

/** Returns what PD's /config tells the tools that make backups: the configured path, else the kept one. */
export function keyPathInEffect(configured: string, pdDir: string): string {
  try {
    return configured === "" ? keptKeyPath(pdDir) : resolve(configured);
  } catch (error) {
    rethrowAssertion(error);
    // A tool runs with a damaged file, so that it can save the data with a key of its own.
    return `${UNKNOWN_KEY_PATH}${errorMessage(error)}`;
  }
}

/** Returns the key path of a `target` that is given without one: its own if it is kept, else the directory's. */
export function keptKeyPathFor(target: string, pdDir: string): string {
  const last = readLastTarget(pdDir);
  return last?.target === withoutCredentials(parseLocation(target)) ? last.keyPath : keptKeyPath(pdDir);
}

/** The caller's PD has the directory. Writes only a change, and rejects a new path that has no key. */
export async function keepKeyPath(pdDir: string, keyPath: string, isGiven: boolean): Promise<void> {
  if (keyPath === "" && !isGiven) return;
  const [file, text] = [join(pdDir, FILE), `${JSON.stringify({ keyPath })}\n`];
  if (existsSync(file) && readFileSync(file, "utf8") === text) return;
  if (isGiven && keyPath !== "") readBackupKey(keyPath, "backup.key-path");
  await replaceFile(file, text);
}
