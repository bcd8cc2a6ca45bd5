/** The file with the key of encrypted backups. */
import { readFileSync, statSync } from "node:fs";
import { rethrowAssertion, TikvError } from "../../base/index.js";
import { KEY_BYTES } from "./sealed.js";

const FILE_BYTES_MAX = 1024;

/**
 * Returns the key: 32 bytes, as hex, as base64, or as they are. `name` is the setting that gives the path.
 * `remedyIfKept` is for a path that the store supplies. The user has not just typed it, so errors name it.
 */
export function readBackupKey(path: string, name: string, remedyIfKept?: string): Uint8Array {
  const refusal = (problem: string): TikvError =>
    new TikvError("RUTILE:ExternalStorage:NotAllowed", `${name}: ${problem}`);
  let bytes: Buffer;
  try {
    const found = statSync(path);
    bytes = found.size <= FILE_BYTES_MAX && !found.isCharacterDevice() ? readFileSync(path) : Buffer.alloc(0);
  } catch (error) {
    rethrowAssertion(error);
    const { code } = error as NodeJS.ErrnoException;
    if (remedyIfKept !== undefined) throw refusal(`cannot read ${path} (${code}); ${remedyIfKept}`);
    // The path is not quoted, because it may be the key.
    const hint = "give the path of a file with the key, not the key itself";
    throw refusal(`cannot read the file (${code}); ${hint}`);
  }
  // Without marks of byte order, spaces and the zeros of UTF-16, in which PowerShell saves.
  const text = bytes.toString("latin1").replace(/^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)|[\s\0]/g, "");
  if (/^[0-9a-f]{64}$/i.test(text)) return Buffer.from(text, "hex");
  if (/^[\w+/-]{43}=?$/.test(text)) return Buffer.from(text, "base64");
  // A text of this length is a password or half a key.
  if (bytes.length === KEY_BYTES && /[^\t\n\r -~]/.test(bytes.toString("latin1"))) return bytes;
  const remedy = remedyIfKept ?? "generate one with: openssl rand -hex 32";
  throw refusal(`${path} does not contain a key of ${KEY_BYTES} bytes; ${remedy}`);
}
