/**
 * Tells the next start that the lock CF is empty. To find that out, it would step over the mark of every deleted
 * lock, and those grow with the data. The note names the whole MANIFEST, and counts only while all logs are empty.
 * So any later write voids it, also that of a version which does not know the note. While it counts, a copy of the
 * directory may lack its logs (../check/directory_check.ts).
 *
 *   RUTILE_UNLOCKED: `MANIFEST-000005 <its length> <its crc32c, hex>\n`
 */
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rethrowAssertion } from "../../base/index.js";
import { crc32c } from "../../format/sst/index.js";
import { currentManifest } from "../check/manifest_check.js";

/** PERSISTED. */
const NOTE_FILE = "RUTILE_UNLOCKED";

/** RocksDB has closed the directory, which has no locks. */
export function noteUnlocked(directory: string): void {
  try {
    writeFileSync(join(directory, NOTE_FILE), stateOf(directory) ?? "");
  } catch (error) {
    rethrowAssertion(error);
    // Without the note, or with a part of it, the next start reads the lock CF.
  }
}

/** RocksDB has not opened the directory yet. */
export function isNotedUnlocked(directory: string): boolean {
  try {
    return readFileSync(join(directory, NOTE_FILE), "utf8") === stateOf(directory);
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

/** Returns a text that stands for all data of the directory; undefined if some is in a log. */
function stateOf(directory: string): string | undefined {
  const logs = readdirSync(directory).filter((name) => /^\d+\.log$/.test(name));
  if (logs.some((name) => statSync(join(directory, name)).size > 0)) return undefined;
  const name = currentManifest(directory);
  const bytes = readFileSync(join(directory, name));
  return `${name} ${bytes.length} ${crc32c(bytes, 0, bytes.length).toString(16)}\n`;
}
