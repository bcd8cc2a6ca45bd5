/**
 * The file by which the owner of a directory says where it listens. It holds no secret, and it may be
 * left over or copied: it proves nothing until somebody answers at its socket with its key.
 *
 * PERSISTED: OWNER, one JSON object. Later versions may add fields, and must keep these.
 */
import { createHash } from "node:crypto";
import { readFileSync, readlinkSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rethrowAssertion } from "../../base/index.js";
import { fieldsOf } from "./handshake.js";
import { isOfStranger } from "./rights.js";

export const OWNER_FILE = "OWNER";

export interface OwnerFile {
  /** The owner's public key, which is new at each start. It names the socket too. */
  readonly key: string;
  /** What `directoryIdentity` returned; that of a copy differs. */
  readonly directory: string;
  /** What `socketScope` returned. */
  readonly scope: string;
  /** As that of Owner. */
  readonly kind: string;
  readonly pid: string;
}

/** All programs that share a directory must use this length, whatever their version. */
const ABSTRACT_NAME_BYTES = 108;

/**
 * Returns where the owner with this key listens: under an abstract name if there is a `scope`, else at a path.
 * That is outside the directory: the path of a socket has at most about 100 bytes, and programs that copy
 * files refuse a socket.
 */
export function socketPath(key: string, scope: string): string {
  const name = `rutile-${createHash("sha256").update(key).digest("hex").slice(0, 32)}`;
  if (scope !== "") return `\0${name}`.padEnd(ABSTRACT_NAME_BYTES, "-");
  // Not TMPDIR: it differs between users, and may be long.
  return process.platform === "win32" ? `\\\\.\\pipe\\${name}` : `/tmp/${name}.sock`;
}

/** Returns the scope in which this process listens. Bun refuses abstract names of that length. */
export function socketScope(): string {
  return process.versions.bun === undefined ? networkScope() : "";
}

/** Returns the network namespace, to which Linux confines abstract names; "" where there are none. */
export function networkScope(): string {
  if (process.platform !== "linux") return "";
  try {
    return readlinkSync("/proc/self/ns/net");
  } catch {
    return "";
  }
}

/** Returns a text that only the names of one directory share; undefined if the path leads to none. */
export function directoryIdentity(dir: string): string | undefined {
  try {
    const { dev, ino } = statSync(dir, { bigint: true });
    // On Windows, versions of Node disagree about the number of a volume.
    return process.platform === "win32" ? `${ino}` : `${dev}:${ino}`;
  } catch {
    return undefined;
  }
}

/** Returns the owner file of this directory; undefined if it is missing, half written, a copy, or untrusted. */
export function readOwnerFile(dir: string): OwnerFile | undefined {
  try {
    if (isOfStranger(dir, OWNER_FILE)) return undefined;
    const text = readFileSync(join(dir, OWNER_FILE), "utf8");
    const ownerFile = fieldsOf(text, ["key", "directory", "scope", "kind", "pid"]);
    return ownerFile?.directory === directoryIdentity(dir) ? ownerFile : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/** The caller holds the lock of the directory. Throws what the file system throws. */
export function writeOwnerFile(dir: string, key: string, kind: string): void {
  const directory = directoryIdentity(dir) ?? "";
  const ownerFile: OwnerFile = {
    pid: `${process.pid}`,
    kind,
    key,
    directory,
    scope: socketScope(),
  };
  // A new file: the old one may be another user's, or a hard link to the owner file of an original.
  rmSync(join(dir, OWNER_FILE), { force: true });
  writeFileSync(join(dir, OWNER_FILE), `${JSON.stringify(ownerFile)}\n`, { flag: "wx" });
}

/** Removes a file that does no harm if it stays. */
export function tidyAway(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // It is another user's, or the disk has failed.
  }
}
