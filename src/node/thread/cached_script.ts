/**
 * Runs a script of src/packaging/threads.mjs with the code that V8 has compiled for it in an earlier process.
 * Compiling is half of a start. A cache that is missing, stale or damaged, or cannot be written, only costs time.
 *
 *     hash of the script | u32 CRC-32 of the rest, which V8 does not check | V8's data
 */
import { accessSync, constants, mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { runInThisContext, Script } from "node:vm";
import { crc32 } from "node:zlib";
import { rethrowAssertion } from "../../base/index.js";
import { IS_NODE, replaceFileSync } from "../../base/os/index.js";

export interface CachedScript {
  readonly name: string;
  readonly hash: string;
  /** Within the package, so that only who may change the script can change its code. */
  readonly cacheFolder: string;
}

/** A thread emits it on `process` when it has run all that a start needs. */
const STARTED = "rutile:started";
const CRC_BYTES = 4;

/** The paths in `script` are relative to `folder`. */
export function runCached(folder: string, { cacheFolder, hash, name }: CachedScript): void {
  const filename = join(folder, name);
  const load = createRequire(filename);
  const source = readFileSync(filename, "latin1");
  if (!IS_NODE) {
    runInThisContext(source, filename)(load, filename);
    return;
  }
  const cacheFile = join(folder, cacheFolder, `${name}-${process.arch}-${process.version}.code`);
  const cachedData = readCache(cacheFile, hash);
  const script = new Script(source, { filename, cachedData });
  if (cachedData === undefined || script.cachedDataRejected) {
    process.once(STARTED, () => writeCache(cacheFile, hash, script));
  }
  script.runInThisContext()(load, filename);
}

function headOf(hash: string, data: Uint8Array): Buffer {
  const head = Buffer.alloc(hash.length + CRC_BYTES, hash);
  head.writeUInt32LE(crc32(data), hash.length);
  return head;
}

function readCache(file: string, hash: string): Buffer | undefined {
  try {
    const bytes = readFileSync(file);
    const data = bytes.subarray(hash.length + CRC_BYTES);
    return headOf(hash, data).equals(bytes.subarray(0, -data.length)) ? data : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

function writeCache(file: string, hash: string, script: Script): void {
  try {
    mkdirSync(dirname(file), { recursive: true });
    accessSync(dirname(file), constants.W_OK);
    const data = script.createCachedData();
    replaceFileSync(file, Buffer.concat([headOf(hash, data), data]), {
      isShared: true,
      isDurable: false,
    });
  } catch (error) {
    rethrowAssertion(error);
    // The package is read-only, or the disk is full.
  }
}
