/**
 * Finds the process that has a data directory open, in Linux's /proc. Other systems and other
 * containers hide it.
 */
import { constants, readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { rethrowAssertion, TikvError } from "../../base/index.js";
import { OWNER_FLAG } from "./descriptor.js";
import { identityOf, LOCK_FILE } from "./path_guard.js";

/** Processes and descriptors end while they are read, and those of other users cannot be read. */
function ifVisible<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/**
 * Returns whether a process has an owner's descriptor other than `exceptFd`: that of the directory, or
 * RocksDB's of its LOCK, which is all that older versions have.
 */
export function isHeldBy(pid: number | "self", directory: string, exceptFd?: number): boolean {
  const real = ifVisible(() => realpathSync(directory)) ?? directory;
  const signs = [
    { path: real, flag: OWNER_FLAG },
    { path: join(real, LOCK_FILE), flag: constants.O_RDWR },
  ];
  const isOwners = (fd: string): boolean => {
    const link = `/proc/${pid}/fd/${fd}`;
    // Names come first: asking for the identity of a stranger's file could hang on a lost mount.
    const name = basename(readlinkSync(link));
    return signs.some(({ flag, path }) => {
      if (name !== basename(path) || identityOf(link) !== identityOf(path)) return false;
      const info = readFileSync(`/proc/${pid}/fdinfo/${fd}`, "latin1");
      return (Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? "0", 8) & flag) !== 0;
    });
  };
  const all = ifVisible(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  return all.some((fd) => Number(fd) !== exceptFd && ifVisible(() => isOwners(fd)));
}

/** Returns another process that has the directory open. Reads all descriptors that it may see. */
export function otherHolder(directory: string): number | undefined {
  const self = ifVisible(() => readlinkSync("/proc/self"));
  return (ifVisible(() => readdirSync("/proc")) ?? [])
    .filter((name) => /^\d+$/.test(name) && name !== self)
    .map(Number)
    .find((pid) => isHeldBy(pid, directory));
}

/** Returns the process that holds RocksDB's LOCK, of whichever user it is. */
export function lockHolder(directory: string): number | undefined {
  return ifVisible(() => {
    const inode = statSync(join(directory, LOCK_FILE)).ino;
    for (const line of readFileSync("/proc/locks", "utf8").split("\n")) {
      // "1: POSIX  ADVISORY  WRITE 4711 08:01:123456 0 EOF"
      const match = /:\s+POSIX\s+\S+\s+WRITE\s+(\d+)\s+\S+:\S+:(\d+)\s/.exec(line);
      if (match !== null && Number(match[2]) === inode) return Number(match[1]);
    }
    return undefined;
  });
}

/** Follows the holder in the error, if that is a reader. */
export const FOR_READING = " for reading only";

/** Returns RUTILE:Engine:Locked with the directory and, if known, the pid. */
export function lockedError(directory: string, cause?: unknown, isReader = false): TikvError {
  const pid = lockHolder(directory) ?? otherHolder(directory);
  const holder = pid === undefined ? "another process" : `process ${pid}`;
  const how = isReader ? FOR_READING : "";
  const text = `${directory} is open in ${holder}${how}; stop it or choose another --data-dir`;
  return new TikvError("RUTILE:Engine:Locked", text, { cause });
}
