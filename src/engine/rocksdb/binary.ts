/**
 * Finds the binary of the bundled engine and makes it loadable.
 *
 * The prebuilt Linux binary was compiled against the old layout of std::string. It contains its own
 * instances of std::regex, and recent Node programs export functions with the same names for the
 * new layout. The dynamic linker prefers those of the program, and the process aborts with
 * std::bad_alloc while it loads the library (nodejs/node#52436, Level/rocksdb#228; seen with Node
 * 22 and 24). So this module loads a copy in which these symbols are hidden, which changes one byte
 * each in the ELF symbol table: then the library's references bind to its own functions. The copy's
 * iterators and its close are corrected too (edits.ts).
 *
 * The patch for Latin-1 strings saves a tenth of the CPU time of gets that miss the caches.
 */

import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join, toNamespacedPath } from "node:path";
import { errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import { installCommand } from "../install_hint.js";
import { checkExecutable, findCopy, firstPlaced, IN_MEMORY, keepCopy, nameOfCopy } from "./copies.js";
import { correctClose, correctIterators } from "./edits.js";
import { damagedBinary, hideSymbols, renameImport } from "./elf.js";
import { hasCrcInstruction, useCrcInstruction } from "./fast_crc.js";
import { packedFile, packedLibrary, prebuildFor } from "./packed.js";

const CONFLICTING = /regex|St8__detail/;
/**
 * Part of a copy's name. Increase it with every change to the copy, so that old copies are not
 * used.
 */
const COPY_VERSION = 5;
/** Ends the name of a copy whose iterators are corrected, so that a start need not search its bytes. */
const CORRECTED = "-corrected.node";

interface NodeGypBuild {
  /** Returns the file that the package in `directory` would load. */
  path(directory: string): string;
}

/**
 * Returns the file to load with `loadBinding`: that of the installed npm package, otherwise the one
 * packed into Rutile's package. Throws RUTILE:Engine:Unavailable if there is none for this
 * platform, or no place for its copy.
 */
export function bindingFile(): string {
  try {
    const file = installedFile();
    if (file === undefined) {
      const system = `${process.platform}-${process.arch}`;
      const build = prebuildFor(system);
      if (build === undefined) throw new Error(noBinaryText(system));
      return adaptedCopy(`packed-${statSync(packedFile(build)).size}`, () => packedLibrary(build));
    }
    // A binary compiled on this machine matches its Node.
    if (!file.includes("prebuilds")) return file;
    return adaptedCopy(`${statSync(file).size}`, () => readFileSync(file));
  } catch (error) {
    throw unavailable(error);
  }
}

/** Returns whether the iterators of a `bindingFile` verify checksums and report their errors. */
export function isCorrected(file: string): boolean {
  return nameOfCopy(file).endsWith(CORRECTED);
}

/** Returns whether the strings of a `bindingFile` have one character for each byte (text_bytes.ts). */
export function makesLatin1(file: string): boolean {
  return process.platform === "linux" && isCorrected(file);
}

/** Returns what a `bindingFile` does not promise, and what to do; undefined if it promises all. */
export function bindingWarning(file: string, platform = process.platform): string | undefined {
  const unverified = "its scans verify no checksums, so tables are verified only at each start";
  if (platform === "darwin") {
    const remedy = `to verify every read, use librocksdb: ${installCommand({ platform, osRelease: "" })}`;
    return `on macOS Rutile cannot patch the bundled engine: ${unverified}; ${remedy}`;
  }
  if (isCorrected(file)) return undefined;
  return (
    `${file} is a build of the npm package rocksdb that Rutile cannot patch: ` +
    `${unverified}; remove that package, or use librocksdb`
  );
}

/** Returns what to do on a system, such as "linux-arm64", for which there is no binary. */
export function noBinaryText(system: string): string {
  const remedy = system.startsWith("win32")
    ? "use Node for x64"
    : `install RocksDB's own library with ${installCommand()} (it needs the optional package koffi, ` +
      'and engine.binding "auto" or "librocksdb")';
  return `it has no binary for ${system}; ${remedy}`;
}

/** Returns the library of the npm package; undefined if it is not installed or has none for this system. */
function installedFile(): string | undefined {
  let manifest: string;
  try {
    manifest = createRequire(import.meta.url).resolve("rocksdb/package.json");
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
  const directory = dirname(manifest);
  const nodeGypBuild = createRequire(join(directory, "binding.js"))("node-gyp-build") as NodeGypBuild;
  try {
    return nodeGypBuild.path(directory);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

const RTLD_LAZY = 1;
/**
 * Node unloads a library with the last thread that has loaded it, but the threads of libuv's pool call
 * into this one when they end. Windows ignores the flags.
 */
const RTLD_NODELETE = process.platform === "darwin" ? 0x80 : 0x1000;

/** Loads `file` into this thread and returns its exports. Throws RUTILE:Engine:Unavailable. */
export function loadBinding(file: string): unknown {
  const module: { exports: unknown } = { exports: {} };
  try {
    process.dlopen(module, toNamespacedPath(file), RTLD_LAZY | RTLD_NODELETE);
  } catch (error) {
    throw unavailable(error);
  }
  return module.exports;
}

let heldFile: string | undefined;

/**
 * Returns a name under which the threads of this one can load the binding, for as long as this one lives.
 * Throws RUTILE:Engine:Unavailable.
 *
 * The library registers itself when it is first mapped. Node forgets that when the last thread that loaded it
 * ends, but the library stays mapped, and so can never be loaded again. A copy under another name can.
 */
export function holdBinding(): string {
  heldFile ??= loadOrCopy(bindingFile());
  return heldFile;
}

function loadOrCopy(file: string): string {
  try {
    loadBinding(file);
    return file;
  } catch (error) {
    rethrowAssertion(error);
    if (!errorMessage(error).includes("did not self-register")) throw error;
  }
  try {
    const [name, bytes] = [nameOfCopy(file), readFileSync(file)];
    const fromMemory = (): string => {
      const copy = IN_MEMORY.keep(name, bytes);
      loadBinding(copy);
      return copy;
    };
    // Memory comes last, because each copy stays until the process ends.
    const fromFolders = [dirname(file), tmpdir()].map((parent) => () => loadBelow(parent, name, bytes));
    return firstPlaced([...fromFolders, fromMemory]);
  } catch (error) {
    throw unavailable(error);
  }
}

/** Loads a copy from a new folder in `parent`, and returns the path that it had. */
function loadBelow(parent: string, name: string, bytes: Uint8Array): string {
  const folder = mkdtempSync(join(parent, "rutile-again-"));
  const copy = join(folder, name);
  try {
    writeFileSync(copy, bytes, { mode: 0o755 });
    checkExecutable(copy);
    loadBinding(copy);
    return copy;
  } finally {
    // The linker knows a mapped library by its name, and needs no file for it.
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Returns a file with an adapted copy of the bytes from `read`. The copy is created once and kept under `name`. */
function adaptedCopy(name: string, read: () => Buffer): string {
  // It is part of the name, because a directory may move to another machine.
  const hasCrc = hasCrcInstruction();
  const stem = `rocksdb-${process.arch}-${name}${hasCrc ? "-sse42" : ""}-v${COPY_VERSION}`;
  const kept = findCopy([stem + CORRECTED, `${stem}.node`]);
  if (kept !== undefined) return kept;
  const bytes = read();
  if (process.platform === "linux" && hideSymbols(bytes, (symbol) => CONFLICTING.test(symbol)) === 0) {
    throw damagedBinary("no symbols");
  }
  if (hasCrc) useCrcInstruction(bytes);
  correctClose(bytes);
  const file = stem + (correctIterators(bytes) ? CORRECTED : ".node");
  if (makesLatin1(file)) renameImport(bytes, "napi_create_string_utf8", "napi_create_string_latin1");
  return keepCopy(file, bytes);
}

function unavailable(error: unknown): TikvError {
  const text = `the bundled engine cannot be loaded: ${errorMessage(error)}`;
  return new TikvError("RUTILE:Engine:Unavailable", text, { cause: error });
}
