/**
 * Where a copy of the binding's library can lie. The linker loads only files, and only from a file system that lets
 * code run. A container may have no folder that is both writable and executable; Linux then offers a file in memory.
 * Source: memfd_create(2).
 */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { getSystemErrorName } from "node:util";
import { errorMessage, rethrowAssertion } from "../../base/index.js";
import { checkPrivate, replaceFileSync, userCacheFolder } from "../../base/os/index.js";
import { loadKoffi, loadLibrary } from "../koffi.js";
import { PACKED_FOLDER } from "./packed.js";

/** build/native: beside the published directory, so that no copy is ever published. */
const NATIVE_DIRECTORY = join(PACKED_FOLDER, "../../native");
const DESCRIPTORS = "/proc/self/fd";
const MEMORY_LINK = /^\/memfd:(.*) \(deleted\)$/;
const MFD_CLOEXEC = 1;
/** A file in memory loses its write permission when it is complete. Until then, other threads leave it alone. */
const COMPLETE_MODE = 0o500;

/** Both methods throw if the place cannot be used. */
interface Place {
  /** Returns the path of a copy with one of these names. */
  find(names: readonly string[]): string | undefined;
  /** Returns the path of the new copy. */
  keep(name: string, bytes: Uint8Array): string;
}

/** Returns undefined in place of an error of the system. */
function orNothing<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/** Throws if a file lies on a file system that is mounted with `noexec`. */
export function checkExecutable(file: string): void {
  try {
    accessSync(file, constants.X_OK);
  } catch (cause) {
    throw new Error(`the system does not allow executing code from ${file}`, { cause });
  }
}

/** `check` throws if the folder, which exists, must not be used. */
function inFolder(pathOf: () => string, mode?: number, check?: (folder: string) => void): Place {
  return {
    find(names) {
      const folder = pathOf();
      const file = names.map((name) => join(folder, name)).find(existsSync);
      if (file === undefined) return undefined;
      check?.(folder);
      checkExecutable(file);
      return file;
    },
    keep(name, bytes) {
      const folder = pathOf();
      mkdirSync(folder, { recursive: true, mode });
      check?.(folder);
      const file = join(folder, name);
      writeWhole(file, bytes);
      try {
        checkExecutable(file);
      } catch (error) {
        rmSync(file, { force: true });
        throw error;
      }
      return file;
    },
  };
}

/** Writes a file atomically, even if other processes write it too. */
function writeWhole(path: string, bytes: Uint8Array): void {
  try {
    replaceFileSync(path, bytes, { mode: 0o755, isShared: true, takesAnyFolder: true });
  } catch (error) {
    rethrowAssertion(error);
    // Windows does not replace a library that a quicker process has written and loaded.
    if (!existsSync(path)) throw error;
  }
}

/** Anybody can make a folder of that name, and put code there. On Windows, each user has a temporary folder. */
const temporaryFolder = (): string => join(tmpdir(), `rutile-native-${process.geteuid?.() ?? "user"}`);

/** Returns the name that a copy was given. The path of one in memory does not show it. */
export function nameOfCopy(file: string): string {
  const link = file.startsWith(`${DESCRIPTORS}/`) ? readlinkSync(file) : "";
  return MEMORY_LINK.exec(link)?.[1] ?? basename(file);
}

/**
 * A copy there is never closed, so that all threads can load it. The linker also knows a library by its path, and
 * would take a later file with the same descriptor for this one.
 */
export const IN_MEMORY: Place = {
  find(names) {
    const isCopy = (file: string): boolean =>
      names.includes(nameOfCopy(file)) && (statSync(file).mode & 0o777) === COMPLETE_MODE;
    const files = readdirSync(DESCRIPTORS).map((descriptor) => join(DESCRIPTORS, descriptor));
    // Other threads close descriptors meanwhile.
    return files.findLast((file) => orNothing(() => isCopy(file)));
  },
  keep(name, bytes) {
    if (process.platform !== "linux") throw new Error("a library can be loaded from memory only on Linux");
    const koffi = orNothing(loadKoffi);
    if (koffi === undefined) throw new Error("loading it from memory needs the optional package koffi");
    const create = loadLibrary(null).func("memfd_create", "int", ["const char *", "unsigned int"]);
    const descriptor: number = create(name, MFD_CLOEXEC);
    if (descriptor < 0) throw new Error(`${getSystemErrorName(-koffi.errno())}: memfd_create`);
    const file = join(DESCRIPTORS, `${descriptor}`);
    try {
      accessSync(file);
      writeFileSync(descriptor, bytes);
      fchmodSync(descriptor, COMPLETE_MODE);
    } catch (error) {
      closeSync(descriptor);
      throw error;
    }
    return file;
  },
};

/** Memory comes before the temporary folder, because a copy there leaves nothing behind. */
const PLACES = [
  inFolder(() => NATIVE_DIRECTORY),
  inFolder(userCacheFolder),
  IN_MEMORY,
  inFolder(temporaryFolder, 0o700, checkPrivate),
];

/** Returns the path of an existing copy with one of these names. */
export function findCopy(names: readonly string[]): string | undefined {
  for (const place of PLACES) {
    const file = orNothing(() => place.find(names));
    if (file !== undefined) return file;
  }
  return undefined;
}

/** Writes a copy to the first place that takes it, and returns its path. Throws as `firstPlaced`. */
export function keepCopy(name: string, bytes: Uint8Array): string {
  return firstPlaced(PLACES.map((place) => () => place.keep(name, bytes)));
}

/** Returns the path from the first attempt that succeeds. Otherwise throws all failures, and what to do. */
export function firstPlaced(attempts: readonly (() => string)[]): string {
  const failures: string[] = [];
  for (const attempt of attempts) {
    try {
      return attempt();
    } catch (error) {
      rethrowAssertion(error);
      failures.push(errorMessage(error));
    }
  }
  throw new Error(
    `its library cannot be copied to any usable location (${failures.join("; ")}); ` +
      "set TMPDIR to a writable folder that is not mounted with noexec, or use librocksdb",
  );
}
