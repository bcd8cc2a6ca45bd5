/**
 * Finds the process that has a data directory open, in Linux's /proc. Other systems and other
 * containers hide it.
 */
import { constants, readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { FOR_READING, rethrowAssertion, TikvError } from "../../base/index.js";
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
  return hasDescriptor(pid, [{ path: real, flag: OWNER_FLAG }, lockSign(real)], exceptFd);
}

/** A file, and a flag with which its owner opens it. */
interface Sign {
  readonly path: string;
  readonly flag: number;
}

function lockSign(directory: string): Sign {
  return { path: join(directory, LOCK_FILE), flag: constants.O_RDWR };
}

function hasDescriptor(pid: number | "self", signs: readonly Sign[], exceptFd?: number): boolean {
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
    const { dev, ino } = statSync(join(directory, LOCK_FILE), { bigint: true });
    for (const line of readFileSync("/proc/locks", "utf8").split("\n")) {
      // "1: POSIX  ADVISORY  WRITE 4711 08:01:123456 0 EOF"
      const [, pid, major, minor, inode] = /:\s+POSIX\s+\S+\s+WRITE\s+(\d+)\s+(\w+):(\w+):(\d+)\s/.exec(line) ?? [];
      if (inode !== `${ino}`) continue;
      // A snapshot of a volume has the inode numbers of its original. On btrfs and some overlays, stat names
      // another device than this list does, and only the descriptors of the process tell the two apart.
      const isSameDevice = deviceOf(BigInt(`0x${major}`), BigInt(`0x${minor}`)) === dev;
      if (isSameDevice || hasDescriptor(Number(pid), [lockSign(directory)])) return Number(pid);
    }
    return undefined;
  });
}

/** Linux's makedev(3), for the 12 bits that a major number has. */
function deviceOf(major: bigint, minor: bigint): bigint {
  return ((minor >> 8n) << 20n) | (major << 8n) | (minor & 0xffn);
}

/** Returns RUTILE:Engine:Locked with the directory and, if known, who has it. */
export function lockedError(directory: string, cause?: unknown, isReader = false): TikvError {
  const holder = isReader ? `${readerOf(directory)}${FOR_READING}` : writerOf(directory);
  const text = `${directory} is open in ${holder}; stop it or choose another --data-dir`;
  return new TikvError("RUTILE:Engine:Locked", text, { cause });
}

function writerOf(directory: string): string {
  const pid = lockHolder(directory) ?? otherHolder(directory);
  return pid === undefined ? "another process" : `process ${pid}`;
}

function readerOf(directory: string): string {
  if (isHeldBy("self", directory)) return "this process";
  const pid = otherHolder(directory);
  return pid === undefined ? "this or another process" : `process ${pid}`;
}
