/**
 * Runs a script of src/packaging/threads.mjs with the code that V8 has compiled for it in an earlier process.
 * Compiling is half of a start. A cache that is missing, stale or damaged, or cannot be written, only costs time.
 *
 * The cache is one file:
 *
 *     u32 CRC-32 of the rest, which V8 does not check | hash of the script | ,use ,use … | \n | V8's data
 *
 * V8's data has only the functions that have run. So a cache names the uses that it has seen (base/os/code_use.ts), and
 * is written again after a new one.
 */
import { accessSync, constants, mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { runInThisContext, Script } from "node:vm";
import { crc32 } from "node:zlib";
import { rethrowAssertion } from "../../base/index.js";
import { checkPrivate, IS_NODE, onUse, replaceFileSync, userCacheFolder } from "../../base/os/index.js";

export interface CachedScript {
  readonly name: string;
  /** The text of the script ends with it. */
  readonly hash: string;
  /** Within the package, so that only who may change the script can change its code. */
  readonly cacheFolder: string;
}

/** What the text of a script evaluates to. */
type Program = (require: (id: string) => unknown, fileUrl: string) => void;

/** Returns a folder for caches, which it creates if it `isForWriting`. Throws if the folder must not be used. */
type Place = (isForWriting: boolean) => string;

const CRC_BYTES = 4;

/** The paths in `script` are relative to `folder`. */
export function runCached(folder: string, { cacheFolder, hash, name }: CachedScript): void {
  const filename = join(folder, name);
  const text = readFileSync(filename, "latin1");
  // V8 compares only the length of a text with its cache.
  if (!text.endsWith(hash)) throw new Error(`${filename} is of another version; start the program again`);
  const places = [inPackage(join(folder, cacheFolder)), ofUser(hash)];
  const cache = new CodeCache(places, `${name}-${process.arch}-${process.version}.code`, hash);
  const run: Program = IS_NODE ? cache.compile(text, filename) : runInThisContext(text, filename);
  run(createRequire(filename), pathToFileURL(filename).href);
}

function inPackage(folder: string): Place {
  return (isForWriting) => {
    if (isForWriting) mkdirSync(folder, { recursive: true });
    return folder;
  };
}

/** For a package that is installed read-only. Whoever can write there can run code as this user. */
function ofUser(hash: string): Place {
  return (isForWriting) => {
    const folder = join(userCacheFolder(), `code-${hash}`);
    if (isForWriting) mkdirSync(folder, { recursive: true, mode: 0o700 });
    checkPrivate(folder);
    return folder;
  };
}

class CodeCache {
  private uses: string[] = [];

  constructor(
    private readonly places: readonly Place[],
    private readonly file: string,
    private readonly hash: string,
  ) {}

  compile(source: string, filename: string): Program {
    const cachedData = this.read();
    const script = new Script(source, { filename, cachedData });
    if (script.cachedDataRejected) this.uses = [];
    onUse((use) => {
      if (this.uses.includes(use)) return;
      this.uses.push(use);
      this.write(script);
    });
    return script.runInThisContext();
  }

  /** Reads the cache in the place that `write` would choose, or else one that this user cannot replace. */
  private read(): Buffer | undefined {
    let data: Buffer | undefined;
    for (const place of this.places) {
      try {
        const folder = place(false);
        const bytes = readFileSync(join(folder, this.file));
        const headEnd = bytes.indexOf("\n", CRC_BYTES);
        const [hash, ...uses] = bytes.toString("latin1", CRC_BYTES, headEnd).split(",");
        if (hash !== this.hash || bytes.readUInt32LE() !== crc32(bytes.subarray(CRC_BYTES))) continue;
        [data, this.uses] = [bytes.subarray(headEnd + 1), uses];
        accessSync(folder, constants.W_OK);
        break;
      } catch (error) {
        rethrowAssertion(error);
      }
    }
    return data;
  }

  private write(script: Script): void {
    for (const place of this.places) {
      try {
        const folder = place(true);
        accessSync(folder, constants.W_OK);
        const head = Buffer.from(`${[this.hash, ...this.uses]}\n`, "latin1");
        const bytes = Buffer.concat([Buffer.alloc(CRC_BYTES), head, script.createCachedData()]);
        bytes.writeUInt32LE(crc32(bytes.subarray(CRC_BYTES)));
        replaceFileSync(join(folder, this.file), bytes, { isShared: true, isDurable: false });
        return;
      } catch (error) {
        rethrowAssertion(error);
        // The folder is read-only, or the disk is full.
      }
    }
  }
}
