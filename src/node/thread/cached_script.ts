/**
 * Runs a script of src/packaging/threads.mjs with the code that V8 has compiled for it in an earlier process.
 * Compiling is half of a start. A cache that is missing, stale or damaged, or cannot be written, only costs time.
 *
 * A script consists of parts, each of which is compiled when another first requires it. The text of all parts is read
 * at once, so a later part needs no spare descriptor, and survives an upgrade of the package. Each part has a cache:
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
import { runInThisContext, Script, type ScriptOptions } from "node:vm";
import { crc32 } from "node:zlib";
import { rethrowAssertion } from "../../base/index.js";
import { checkPrivate, IS_NODE, onUse, replaceFileSync, userCacheFolder } from "../../base/os/index.js";

export interface CachedScript {
  readonly name: string;
  /** The text of the script ends with it. */
  readonly hash: string;
  /** Within the package, so that only who may change the script can change its code. */
  readonly cacheFolder: string;
  /** The script starts with the first part. Each is the text of a function, from `start` to before `end`. */
  readonly parts: readonly {
    readonly id: string;
    readonly start: number;
    readonly end: number;
    readonly lineOffset: number;
  }[];
}

type Part = (require: (id: string) => unknown, fileUrl: string) => unknown;

/** Returns a folder for caches, which it creates if it `isForWriting`. Throws if the folder must not be used. */
type Place = (isForWriting: boolean) => string;

const CRC_BYTES = 4;

/** The paths in `script` are relative to `folder`. */
export function runCached(folder: string, { cacheFolder, hash, name, parts }: CachedScript): void {
  const filename = join(folder, name);
  const fileUrl = pathToFileURL(filename).href;
  const requireOther = createRequire(filename);
  const text = readFileSync(filename, "latin1");
  // V8 compares only the length of a text with its cache, and every part has the length that `parts` gives it.
  if (!text.endsWith(hash)) throw new Error(`${filename} is of another version; start the program again`);
  const places = [inPackage(join(folder, cacheFolder)), ofUser(hash)];
  const exportsOf = new Map<string, unknown>();
  const load = (id: string): unknown => {
    const part = parts.find((it) => it.id === id);
    if (part === undefined) return requireOther(id);
    if (!exportsOf.has(id)) {
      const source = text.slice(part.start, part.end);
      const origin = { filename, lineOffset: part.lineOffset };
      const file = `${name}-${parts.indexOf(part)}-${process.arch}-${process.version}.code`;
      const run: Part = IS_NODE
        ? new CodeCache(places, file, hash).compile(source, origin)
        : runInThisContext(source, origin);
      exportsOf.set(id, run(load, fileUrl));
    }
    return exportsOf.get(id);
  };
  if (parts[0] !== undefined) load(parts[0].id);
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

/** The cache of one part. */
class CodeCache {
  private uses: string[] = [];

  constructor(
    private readonly places: readonly Place[],
    private readonly file: string,
    private readonly hash: string,
  ) {}

  compile(source: string, origin: ScriptOptions): Part {
    const cachedData = this.read();
    const script = new Script(source, { ...origin, cachedData });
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
