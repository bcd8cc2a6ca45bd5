/** Says how to install RocksDB's own library on this system, for errors and for the block of a start. */
import { readFileSync } from "node:fs";
import { VERSION_MIN } from "./librocksdb/find.js";

export interface System {
  readonly platform: string;
  /** The text of /etc/os-release; empty if there is none. */
  readonly osRelease: string;
}

const FROM_CONDA = "micromamba create -p DIR -c conda-forge rocksdb, with LD_LIBRARY_PATH=DIR/lib for Rutile";
const TOO_OLD = `${FROM_CONDA} (this system's own package is older than version ${VERSION_MIN})`;

/** By ID and VERSION_ID of os-release, then by ID alone, then by the systems in ID_LIKE. */
const COMMANDS: ReadonlyMap<string, string> = new Map([
  ["debian 11", TOO_OLD],
  ["debian 12", "apt-get install librocksdb7.8"],
  ["debian 13", "apt-get install librocksdb9.10"],
  ["ubuntu 20.04", TOO_OLD],
  ["ubuntu 22.04", TOO_OLD],
  ["ubuntu 24.04", "apt-get install librocksdb8.9"],
  // The library's package has its version in its name; this one depends on it in every release.
  ["debian", "apt-get install librocksdb-dev"],
  ["ubuntu", "apt-get install librocksdb-dev"],
  ["fedora", "dnf install rocksdb"],
  ["rhel", "dnf install rocksdb (from EPEL)"],
  ["amzn", FROM_CONDA],
  ["alpine", "apk add rocksdb"],
  ["arch", "pacman -S rocksdb"],
  ["suse", "zypper install rocksdb-devel"],
]);

function thisSystem(): System {
  const { platform } = process;
  try {
    return { platform, osRelease: readFileSync("/etc/os-release", "utf8") };
  } catch {
    return { platform, osRelease: "" };
  }
}

/** Returns the command that installs librocksdb. */
export function installCommand({ osRelease, platform }: System = thisSystem()): string {
  if (platform === "darwin") return "brew install rocksdb";
  const read = (name: string): string => new RegExp(`^${name}=["']?([^"'\\n]*)`, "m").exec(osRelease)?.[1] ?? "";
  const id = read("ID");
  const names = [`${id} ${read("VERSION_ID")}`, id, ...read("ID_LIKE").split(" ")];
  return names.map((name) => COMMANDS.get(name)).find(Boolean) ?? FROM_CONDA;
}

/** Returns the advice for a store whose engine has this description; undefined if none is faster here. */
export function speedHint(description: string): string | undefined {
  if (!description.endsWith("(npm)") || process.platform === "win32") return undefined;
  return `librocksdb is faster than the bundled engine; to install it: ${installCommand()}`;
}
