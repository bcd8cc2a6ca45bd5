/** The path of the key that a directory keeps for all its backups, with or without a continuous one. */
import { existsSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { isAbsolute, join, resolve } from "node:path";
import { UNKNOWN_KEY_PATH } from "../../base/config/index.js";
import { errorMessage, isJsonObject, rethrowAssertion, TikvError } from "../../base/index.js";
import { replaceFile, syncDirectory } from "../../base/os/index.js";
import { readKeptTarget } from "./kept_target.js";

/** PERSISTED: `{ "keyPath": an absolute path }`, beside PD's data. Version 0.8.0 kept a path only with its target. */
const FILE = "RUTILE_BACKUP_KEY_PATH";

/** Returns an absolute path, or "". `pdDir` is "" in memory. Throws RUTILE:Engine:Corruption if a file is damaged. */
export function keptKeyPath(pdDir: string): string {
  const file = join(pdDir, FILE);
  if (pdDir === "" || !existsSync(file)) return readKeptTarget(pdDir)?.keyPath ?? "";
  try {
    const kept: unknown = JSON.parse(readFileSync(file, "utf8"));
    if (isJsonObject(kept) && typeof kept.keyPath === "string" && isAbsolute(kept.keyPath)) return kept.keyPath;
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

/** With "", the directory forgets the path. The caller's PD has the directory. Writes only a change. */
export async function keepKeyPath(pdDir: string, keyPath: string): Promise<void> {
  const file = join(pdDir, FILE);
  const text = keyPath === "" ? undefined : `${JSON.stringify({ keyPath })}\n`;
  if (text === (existsSync(file) ? readFileSync(file, "utf8") : undefined)) return;
  if (text !== undefined) return replaceFile(file, text);
  await rm(file, { force: true });
  await syncDirectory(pdDir);
}
