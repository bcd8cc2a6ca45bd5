/** The lock of a directory on Windows, and a name for it that the bundled engine can open. */
import { spawnSync } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, rmdirSync, symlinkSync, unlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import { identityOf } from "./path_guard.js";

/** Empty. The lock is the open handle, so the file of a killed process stops nobody. */
const OWNER_FILE = "RUTILE_LOCK";
/** libuv's flag for a handle that shares nothing; Node passes it on. */
const UV_FS_O_EXLOCK = 0x1000_0000;
/**
 * The binding hands UTF-8 to calls that expect the system's code page and at most 259 characters, of
 * which RocksDB's own file names need some.
 */
const PLAIN = /^[ -~]{1,220}$/;

interface PlainName {
  readonly pinnedPath: string;
  release(): void;
}

/** Locks a directory; returns undefined if another handle has the lock. Throws as `plainName` does. */
export function lockOnWindows(path: string, isShared = false): PlainName | undefined {
  const flags = isShared ? constants.O_RDONLY : constants.O_RDWR | constants.O_CREAT | UV_FS_O_EXLOCK;
  let fd: number | undefined;
  try {
    fd = openSync(join(path, OWNER_FILE), flags);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EBUSY") return undefined;
    // A directory from another system lacks the file, and a reader must not create it.
    if (!isShared || code !== "ENOENT") throw error;
  }
  const unlock = (): void => (fd === undefined ? undefined : closeSync(fd));
  try {
    const name = plainName(resolve(path), process.env.ProgramData ?? "C:\\ProgramData");
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      unlock();
      name.release();
    };
    return { pinnedPath: name.pinnedPath, release };
  } catch (error) {
    unlock();
    throw error;
  }
}

/**
 * Returns a short name in ASCII for a directory: its own, its 8.3 name or, on a volume without those,
 * that of a new junction below `links`. Throws RUTILE:Engine:Io if there is none.
 */
export function plainName(path: string, links: string): PlainName {
  const own = PLAIN.test(path) ? path : shortName(path);
  if (own !== undefined) return { pinnedPath: own, release: () => {} };
  try {
    return junctionTo(path, links);
  } catch (cause) {
    const text =
      `${path} is too long for RocksDB on Windows or is not ASCII, and no link to it can be ` +
      `created (${errorMessage(cause)}); choose a directory such as C:\\data`;
    throw new TikvError("RUTILE:Engine:Io", text, { cause });
  }
}

function shortName(path: string): string | undefined {
  // The path is no part of the command, so none of its characters needs quoting.
  const shell = process.env.ComSpec ?? "C:\\Windows\\System32\\cmd.exe";
  const { stdout } = spawnSync(shell, ["/d", "/c", "for %I in (.) do @echo %~fsI"], {
    cwd: path,
    encoding: "latin1",
    windowsHide: true,
    windowsVerbatimArguments: true,
  });
  try {
    const name = stdout.trim();
    // The shell replaces letters that it cannot print, and leaves a directory on the network.
    return PLAIN.test(name) && identityOf(name) === identityOf(path) ? name : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

function junctionTo(path: string, links: string): PlainName {
  // In a new folder, so that no other user can have prepared the name.
  const folder = mkdtempSync(join(links, "rutile-"));
  const pinnedPath = join(folder, "data");
  try {
    symlinkSync(path, pinnedPath, "junction");
  } catch (error) {
    rmdirSync(folder);
    throw error;
  }
  const release = (): void => {
    unlinkSync(pinnedPath);
    rmdirSync(folder);
  };
  return { pinnedPath, release };
}
