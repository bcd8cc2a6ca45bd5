/** Keeps a backup of a store whose backups are encrypted from being written as plaintext. */
import { isAbsolute } from "node:path";
import { UNKNOWN_KEY_PATH } from "../../../base/config/index.js";
import { isJsonObject, ToolError } from "../../../base/index.js";
import { readBackupKey } from "../../../engine/external_storage/index.js";
import { isPortless } from "../../../rpc/tls/index.js";
import { askPd } from "../../import_export/index.js";
import type { Session } from "./backup.js";

/**
 * Returns the key of the store's `backup.key-path`, for a caller who has given none; undefined without that setting.
 * Throws ToolError for a server, whose path may mean another file on this machine. `option` is how to give a key.
 */
export async function keyOfStore({ config, pd }: Session, option: string): Promise<Uint8Array | undefined> {
  const settings = await askPd(pd, "GET", "config");
  const path = isJsonObject(settings) && isJsonObject(settings.backup) ? settings.backup["key-path"] : undefined;
  if (typeof path !== "string" || path === "") return undefined;
  if (path.startsWith(UNKNOWN_KEY_PATH)) {
    const what = `the store's backups may have to be encrypted, so give a key file with ${option}, or repair the store`;
    throw new ToolError(`${what}: ${path.slice(UNKNOWN_KEY_PATH.length)}`);
  }
  // An owner of version 0.8.0 tells the path as it was given, relative to its own working directory.
  if (config.pdEndpoints?.every(isPortless) && isAbsolute(path)) {
    const fix = 'restore the file, or start the store with backup.key-path set to another one, or to "" for no key';
    return readBackupKey(path, "backup.key-path", fix);
  }
  throw new ToolError(
    `the store has backup.key-path, so its backups must be encrypted; give a key file with ${option}`,
  );
}
