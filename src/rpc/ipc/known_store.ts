/** Checks that a path still refers to the store that a client first opened there. */
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { errorMessage, TikvError } from "../../base/index.js";
import { directoryIdentity } from "./owner_file.js";
import { engineFolders, LOCK_FILE, unlessMissing } from "./store_files.js";

/** Holds the random name of a database. Some versions of RocksDB write it anew at each start. */
const NAME_FILE = "IDENTITY";
/** Closing any other kind of descriptor of LOCK would cost this process RocksDB's lock. */
const LINUX_O_PATH = 0o10000000;

export class KnownStore {
  private readonly folders: readonly string[];
  private readonly locks: readonly string[];
  /** Linux reuses the inode number of a removed file, unless it is still open. */
  private readonly fds: number[] = [];
  private readonly signs: readonly (string | undefined)[];

  /** Throws RUTILE:Engine:Io. */
  constructor(private readonly dir: string) {
    this.folders = engineFolders(dir);
    this.locks = this.folders.map((folder) => join(folder, LOCK_FILE));
    for (const lock of process.platform === "linux" ? this.locks : [])
      this.look(() => this.fds.push(openSync(lock, LINUX_O_PATH)));
    this.signs = this.readSigns();
  }

  /** Throws RUTILE:Engine:Io if the path leads to no store or to another. */
  check(): void {
    const found = this.readSigns();
    // A reader opens a copy that lacks some of these files, and the next writer creates them.
    if (this.signs.every((sign, at) => sign === undefined || sign === found[at])) return;
    const what = `${this.dir} was removed, moved or replaced while it was open`;
    throw new TikvError("RUTILE:Engine:Io", `${what}; open the directory again at its new location`);
  }

  /** Idempotent. */
  close(): void {
    for (const fd of this.fds.splice(0)) closeSync(fd);
  }

  private readSigns(): (string | undefined)[] {
    const nameIn = (folder: string): string => readFileSync(join(folder, NAME_FILE), "latin1").trim();
    return [
      // Inode numbers differ even for an older copy of the same store.
      ...[this.dir, ...this.folders, ...this.locks].map(directoryIdentity),
      // Names show files that were overwritten in place.
      ...this.folders.map((folder) => this.look(() => nameIn(folder))),
    ];
  }

  private look<T>(read: () => T): T | undefined {
    try {
      return unlessMissing(read);
    } catch (cause) {
      this.close();
      const what = `cannot read the store in ${this.dir}: ${errorMessage(cause)}`;
      throw new TikvError("RUTILE:Engine:Io", `${what}; check the permissions of its files`, {
        cause,
      });
    }
  }
}
