/**
 * A descriptor of a directory, and flock(2) on it, which Node does not offer. Such a lock belongs to
 * the open descriptor and ends with it. It needs no file, so a copy of the directory has no trace of it.
 */

import { spawnSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import { constants as system } from "node:os";
import { getSystemErrorName } from "node:util";
import { rethrowAssertion } from "../../base/index.js";
import { LIBC_NAME, loadKoffi, loadLibrary } from "../koffi.js";
import { atThreadExit, HAS_THREAD_EXIT } from "../thread_exit.js";

/** Means nothing for a directory. It tells an owner's descriptor from that of a program that lists files. */
export const OWNER_FLAG = constants.O_DSYNC;

const OPEN_FLAGS = constants.O_RDONLY | constants.O_DIRECTORY | OWNER_FLAG;
const LINUX_O_CLOEXEC = 0x80000;
/** Makes open(2) take the lock. */
const DARWIN_O_EXLOCK = 0x20;
const DARWIN_O_SHLOCK = 0x10;
const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;

export interface Descriptor {
  readonly fd: number;
  /** False where the system has no way to lock it. */
  readonly isLocked: boolean;
  /** True if Node does not close it at the end of the thread. */
  readonly outlivesThread?: boolean;
  close(): void;
}

type Attempt = "taken" | "busy" | "unavailable";

interface Libc {
  open(path: string, flags: number): number;
  close(fd: number): number;
  flock(fd: number, operation: number): number;
  errno(): number;
}

/**
 * Opens and locks a directory; returns undefined if another descriptor has the lock, unless both are `isShared`.
 * Node closes the descriptors of a worker thread that ends, but not one that `outlivesThread`. Throws what the
 * file system throws.
 */
export function openLocked(path: string, outlivesThread: boolean, isShared: boolean): Descriptor | undefined {
  if (process.platform === "darwin") return openLockedOnDarwin(path, isShared);
  const libc = process.platform === "linux" ? loadLibc() : undefined;
  const opened = libc === undefined ? openByNode(path) : (outlivesThread ? openByLibc : openForThread)(libc, path);
  const attempt = libc === undefined ? lockByProgram(opened.fd, isShared) : lockByLibc(libc, opened.fd, isShared);
  if (attempt !== "busy") return { ...opened, isLocked: attempt === "taken" };
  opened.close();
  return undefined;
}

function openLockedOnDarwin(path: string, isShared: boolean): Descriptor | undefined {
  const lock = isShared ? DARWIN_O_SHLOCK : DARWIN_O_EXLOCK;
  try {
    return { ...openByNode(path, lock | constants.O_NONBLOCK), isLocked: true };
  } catch (error) {
    rethrowAssertion(error);
    return (error as NodeJS.ErrnoException).code === "EAGAIN" ? undefined : openByNode(path);
  }
}

function openByNode(path: string, moreFlags = 0): Descriptor {
  const fd = openSync(path, OPEN_FLAGS | moreFlags);
  return { fd, isLocked: false, close: () => closeSync(fd) };
}

function openByLibc(libc: Libc, path: string): Descriptor {
  const fd = libc.open(path, OPEN_FLAGS | LINUX_O_CLOEXEC);
  if (fd < 0) throw new Error(`${getSystemErrorName(-libc.errno())}: open '${path}'`);
  return { fd, isLocked: false, outlivesThread: true, close: () => void libc.close(fd) };
}

/** Bun does not close the descriptors of a thread that ends. */
function openForThread(libc: Libc, path: string): Descriptor {
  if (!HAS_THREAD_EXIT) return openByNode(path);
  const { fd } = openByLibc(libc, path);
  const keep = atThreadExit(null, "close", fd);
  const close = (): void => {
    keep();
    libc.close(fd);
  };
  return { fd, isLocked: false, close };
}

function lockByLibc(libc: Libc, fd: number, isShared: boolean): Attempt {
  if (libc.flock(fd, (isShared ? LOCK_SH : LOCK_EX) | LOCK_NB) === 0) return "taken";
  return libc.errno() === system.errno.EWOULDBLOCK ? "busy" : "unavailable";
}

/** flock(1) of util-linux or BusyBox locks the descriptor that it inherits; the lock stays when it ends. */
function lockByProgram(fd: number, isShared: boolean): Attempt {
  const { status, stderr } = spawnSync("flock", [...(isShared ? ["-s"] : []), "-n", "3"], {
    stdio: ["ignore", "ignore", "pipe", fd],
  });
  if (status === 0) return "taken";
  // BusyBox ends with 1 after other errors too, but names those.
  return status === 1 && stderr.length === 0 ? "busy" : "unavailable";
}

function loadLibc(): Libc | undefined {
  try {
    const koffi = loadKoffi();
    const library = loadLibrary(LIBC_NAME);
    return {
      open: library.func("open", "int", ["const char *", "int"]),
      close: library.func("close", "int", ["int"]),
      flock: library.func("flock", "int", ["int", "int"]),
      errno: () => koffi.errno(),
    };
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}
