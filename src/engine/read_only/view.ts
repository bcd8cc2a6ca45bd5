/**
 * What RocksDB opens in place of a read-only directory that it could not read as it is: a temporary folder with
 * links to the directory's files, and corrected copies of those that a power cut or a full disk has torn.
 */
import { existsSync, linkSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import { type DirectoryState, tornEndsOf } from "../check/directory_check.js";
import { logOf } from "../check/log_reader.js";
import { logPath } from "../check/wal_check.js";

const ROCKSDB_FILE = /^(CURRENT|IDENTITY|MANIFEST-\d+|\d+\.(sst|log))$/;
/** Containers with a read-only root can write here. */
const MEMORY_FOLDER = "/dev/shm";

export interface DirectoryView {
  readonly path: string;
  /** RocksDB must have closed. */
  remove(): void;
}

/**
 * Returns a view of the directory that `state` describes; that is the directory itself unless a file is torn
 * or IDENTITY is missing, which RocksDB 6 would write. RocksDB finds `lastBatch` after all that the logs hold.
 * Throws RUTILE:Engine:Io.
 */
export async function viewOf(directory: string, state: DirectoryState, lastBatch?: Uint8Array): Promise<DirectoryView> {
  const ends = new Map(tornEndsOf(state).map(({ file, offset }) => [basename(file), offset]));
  const isWhole = ends.size === 0 && existsSync(join(directory, "IDENTITY"));
  if (isWhole && lastBatch === undefined) return { path: directory, remove: () => {} };
  const fill = async (path: string): Promise<void> => {
    const names = readdirSync(directory).filter((name) => ROCKSDB_FILE.test(name));
    for (const name of names) {
      const [source, target, end] = [resolve(directory, name), join(path, name), ends.get(name)];
      if (end !== undefined) await writeFile(target, (await readFile(source)).subarray(0, end));
      // Windows lets few users make symbolic links.
      else (process.platform === "win32" ? linkSync : symlinkSync)(source, target);
    }
    if (lastBatch === undefined) return;
    const batch = Buffer.from(lastBatch);
    batch.writeBigUInt64LE(BigInt(state.wal.lastSequence + 1));
    const numbers = names.map((name) => Number(/\d+/.exec(name) ?? 0));
    const last = numbers.reduce((a, b) => Math.max(a, b), state.manifest.logNumber);
    writeFileSync(logPath(path, last + 1), logOf(batch));
  };
  const failures: unknown[] = [];
  for (const parent of [tmpdir(), MEMORY_FOLDER]) {
    try {
      return await folderIn(parent, fill);
    } catch (error) {
      rethrowAssertion(error);
      failures.push(error);
    }
  }
  const [cause] = failures;
  const text = `this directory can be read only through a temporary directory: ${errorMessage(cause)}`;
  const advice = "set TMPDIR to a directory with free space, or open the directory once without readOnly";
  throw new TikvError("RUTILE:Engine:Io", `${text}; ${advice}`, { cause });
}

async function folderIn(parent: string, fill: (path: string) => Promise<void>): Promise<DirectoryView> {
  const path = mkdtempSync(join(parent, "rutile-view-"));
  const remove = (): void => rmSync(path, { recursive: true, force: true });
  try {
    await fill(path);
  } catch (error) {
    remove();
    throw error;
  }
  return { path, remove };
}
