/**
 * Notices that an open directory is no longer at its path. Writes to its files would still succeed,
 * and nobody who opens the path would find them.
 */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { rethrowAssertion, TikvError } from "../../base/index.js";
import type { WritePort } from "../write_queue.js";

/** RocksDB keeps this file open, so no other file can get its identity meanwhile. */
export const LOCK_FILE = "LOCK";

/** Returns a text that only the names of one file share. Throws what the file system throws. */
export function identityOf(path: string): string {
  // Each synced write asks, and bigints cost more than the system call.
  const quick = statSync(path);
  const isExact = Number.isSafeInteger(quick.dev) && Number.isSafeInteger(quick.ino);
  const { dev, ino } = isExact ? quick : statSync(path, { bigint: true });
  return `${dev}:${ino}`;
}

export class DirectoryPathGuard {
  /** The file that must stay the same. */
  private readonly witness: string;
  private readonly identity: string | undefined;

  /** RocksDB must have the directory open, under the name `openedAs`. */
  constructor(
    private readonly path: string,
    openedAs = path,
  ) {
    // A reader creates no LOCK where a copy lacks it. It keeps the directory itself open.
    const name = existsSync(join(openedAs, LOCK_FILE)) ? LOCK_FILE : "";
    this.witness = join(path, name);
    this.identity = this.identityAt(join(openedAs, name));
  }

  /** Returns RUTILE:Engine:Io if the path no longer leads to the open directory. */
  loss(): TikvError | undefined {
    const found = this.identityAt(this.witness);
    if (found !== undefined && found === this.identity) return undefined;
    const what = `${this.path} was removed, moved or replaced while it was open`;
    return new TikvError("RUTILE:Engine:Io", `${what}; open the directory again at its new location`);
  }

  private identityAt(file: string): string | undefined {
    try {
      return identityOf(file);
    } catch (error) {
      rethrowAssertion(error);
      // Other errors, as after a process has given up its rights, do not say that the file is gone.
      const { code } = error as NodeJS.ErrnoException;
      return code === "ENOENT" || code === "ENOTDIR" ? undefined : this.identity;
    }
  }
}

/**
 * Returns a port whose syncs do not begin after a `loss`. One that is already running may succeed, which nobody can
 * tell from a loss just after it.
 */
export function guardedByPath(port: WritePort, loss: DirectoryPathGuard["loss"]): WritePort {
  const refusal = (): Promise<void> | undefined => {
    const error = loss();
    return error && Promise.reject(error);
  };
  return {
    apply: (bytes, sync, records) => (sync ? refusal() : undefined) ?? port.apply(bytes, sync, records),
    syncLog: () => refusal() ?? port.syncLog(),
  };
}
