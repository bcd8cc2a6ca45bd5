/**
 * Finds the librocksdb files of a system. The file's name has the version in it, and every release of a
 * distribution has another one, so a list of names would soon be out of date.
 */
import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { basename, delimiter, isAbsolute, join, resolve } from "node:path";
import { rethrowAssertion } from "../../base/index.js";

/** The first with all functions of api.ts; the last to come was rocksdb_block_based_options_set_checksum. */
export const VERSION_MIN = "7.7";
const VERSIONED = /librocksdb\.so\.\d+(?:\.\d+)*/g;
/** The link that a development package adds. It may lead to any version, so it comes last. */
const UNVERSIONED = "librocksdb.so";
const MAC_NAME = "librocksdb.dylib";
/** Those of Homebrew on both processors, and of MacPorts. */
const MAC_DIRECTORIES = ["/opt/homebrew/lib", "/usr/local/lib", "/opt/local/lib"];
const LINUXBREW = "/home/linuxbrew/.linuxbrew/lib";

export interface LibraryPlaces {
  /** LD_LIBRARY_PATH: directories that the operator has chosen, which win over the system's. */
  readonly libraryPath: string;
  /** CONDA_PREFIX: the active environment of conda, which comes next. */
  readonly condaPrefix?: string | undefined;
  /** The index of glibc's dynamic linker, which has the names of all libraries as plain text. */
  readonly linkerCache: string;
  /** For systems without that index, such as Alpine, and for libraries that it does not have yet. */
  readonly directories: readonly string[];
}

function systemPlaces(): LibraryPlaces {
  const multiarch = `/usr/lib/${process.arch === "arm64" ? "aarch64" : "x86_64"}-linux-gnu`;
  return {
    libraryPath: process.env.LD_LIBRARY_PATH ?? "",
    condaPrefix: process.env.CONDA_PREFIX,
    linkerCache: "/etc/ld.so.cache",
    directories: [multiarch, "/usr/lib64", "/usr/lib", "/usr/local/lib64", "/usr/local/lib", LINUXBREW],
  };
}

/** Returns the names with a usable version in a listing, the oldest and best-tested version first. */
function versionedNames(list: () => string): string[] {
  let listing: string;
  try {
    listing = list();
  } catch (error) {
    rethrowAssertion(error);
    // No system has all of the places.
    return [];
  }
  return [...new Set(listing.match(VERSIONED))].filter(mayBeUsable).sort((a, b) => versionOf(a) - versionOf(b));
}

/** Returns 9010 for "librocksdb.so.9.10.0". */
function versionOf(name: string): number {
  const [major = 0, minor = 0] = name.split(".").slice(2).map(Number);
  return major * 1000 + minor;
}

/** A name with a major version alone may lead to any of its minor versions. */
function mayBeUsable(name: string): boolean {
  return versionOf(`${name}.999`) >= versionOf(`${UNVERSIONED}.${VERSION_MIN}`);
}

/** Returns the name of the file to which a path leads, if that name shows a version that is too old. */
export function tooOldFile(path: string): string | undefined {
  if (!isAbsolute(path) || !existsSync(path)) return undefined;
  return basename(realpathSync(path))
    .match(VERSIONED)
    ?.find((name) => !mayBeUsable(name));
}

function librariesIn(directory: string): string[] {
  return versionedNames(() => readdirSync(directory).join(" ")).map((name) => join(directory, name));
}

/** Returns the names and paths to try to load, in order. */
export function libraryCandidates(places = systemPlaces(), platform = process.platform): string[] {
  const conda = places.condaPrefix ? [join(places.condaPrefix, "lib")] : [];
  if (platform === "darwin") {
    return [MAC_NAME, ...[...conda, ...MAC_DIRECTORIES].map((folder) => join(folder, MAC_NAME))];
  }
  const chosen = places.libraryPath.split(delimiter).filter((directory) => directory !== "");
  return [
    ...[...chosen, ...conda].flatMap((directory) => librariesIn(resolve(directory))),
    ...versionedNames(() => readFileSync(places.linkerCache, "latin1")),
    ...places.directories.flatMap(librariesIn),
    UNVERSIONED,
  ];
}
