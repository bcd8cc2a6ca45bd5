/**
 * The marker file of a data directory. It names the on-disk format and the version that wrote it,
 * so that a directory of another format or program is refused before RocksDB touches it.
 *
 *   rutile-engine-format 2
 *   written-by 0.7.0
 *
 * PERSISTED: the file's name and both lines.
 */

import { accessSync, constants, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { TikvError, VERSION } from "../base/index.js";
import { makeDirectory, replaceFile, syncParentsLater } from "../base/os/index.js";

const FORMAT_FILE = "RUTILE_FORMAT";
/** CF prefixes in one RocksDB column family; CRC32c, table format 4, Snappy. */
const FORMAT_FIRST = 1;
/** The same, and values of transactions may expire: programs that know only format 1 cannot read those. */
const FORMAT_EXPIRY = 2;
/** A file that RocksDB creates in every directory that it opens. */
const ROCKSDB_FILE = "CURRENT";

/** Creates the directory if needed. Throws what the file system throws, also if it is not writable. */
export function prepareDirectory(path: string): void {
  makeDirectory(path);
  accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
}

/**
 * Checks the marker of a locked directory, and gives it the newest format unless it `isReadOnly`. Throws
 * RUTILE:Engine:Format for a format that this version does not know, and for a RocksDB directory without a marker;
 * RUTILE:Engine:Corruption for a damaged marker; or what the file system throws.
 */
export async function prepareMarker(path: string, isReadOnly = false): Promise<void> {
  const marker = readMarker(path);
  if (marker !== undefined) {
    if (checkMarker(path, marker) === FORMAT_EXPIRY) return;
  } else if (existsSync(join(path, ROCKSDB_FILE))) {
    const what = `${path} holds a RocksDB database without ${FORMAT_FILE}`;
    throw new TikvError("RUTILE:Engine:Format", `${what}: Rutile did not write it, or that file is lost`);
  }
  if (isReadOnly) return;
  // Not in this thread: it serves other databases, which a disk that hangs must not stop.
  await syncParentsLater(path);
  await replaceFile(join(path, FORMAT_FILE), `rutile-engine-format ${FORMAT_EXPIRY}\nwritten-by ${VERSION}\n`);
}

/** Returns the format. */
function checkMarker(path: string, marker: string): number {
  const match = /^rutile-engine-format (\d+)\nwritten-by (\S+)\n$/.exec(marker);
  if (match === null) {
    const text = `${join(path, FORMAT_FILE)} is damaged: it does not name a format`;
    throw new TikvError("RUTILE:Engine:Corruption", text);
  }
  if (![FORMAT_FIRST, FORMAT_EXPIRY].includes(Number(match[1]))) {
    throw new TikvError(
      "RUTILE:Engine:Format",
      `${path} has format ${match[1]}, written by v${match[2]}; this is v${VERSION}, ` +
        `which supports formats ${FORMAT_FIRST} and ${FORMAT_EXPIRY}`,
    );
  }
  return Number(match[1]);
}

function readMarker(path: string): string | undefined {
  try {
    return readFileSync(join(path, FORMAT_FILE), "latin1");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
