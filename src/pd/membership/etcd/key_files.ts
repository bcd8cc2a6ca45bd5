/**
 * The files from which etcd reads its certificates and keys. The peer's key has every right in the cluster, so they
 * must not be in a data directory, which people copy, snapshot, and keep after a host is removed.
 *
 * On Linux they have no name: etcd inherits their descriptors, and they vanish with the two processes, however those
 * end. Other systems cannot open a descriptor anew, so there they lie in a private temporary folder.
 */
import { randomUUID } from "node:crypto";
import {
  closeSync,
  existsSync,
  ftruncateSync,
  globSync,
  mkdtempSync,
  openSync,
  rmSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { utimes } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { errorMessage, type Logger, rethrowAssertion, TikvError } from "../../../base/index.js";
import { replaceFileSync } from "../../../base/os/index.js";
import { startInterval } from "../../../base/timers/index.js";
import { FIRST_INHERITED, type Inheritance } from "./child.js";

export interface KeyFiles extends Inheritance {
  /** Creates or rewrites the file `name`, and returns the path under which etcd finds it. */
  write(name: string, text: string): string;
  remove(): void;
}

const OWN_DESCRIPTORS = "/proc/self/fd";
const REFRESH_MS = 3_600_000;

/** Returns the descriptor of an empty file without a name, in the first of `folders` that takes one. */
function openUnnamed(folders: readonly string[]): number {
  const reasons: string[] = [];
  for (const folder of folders) {
    const path = join(folder, `rutile-${randomUUID()}`);
    try {
      const fd = openSync(path, "wx", 0o600);
      unlinkSync(path);
      return fd;
    } catch (error) {
      rethrowAssertion(error);
      reasons.push(errorMessage(error));
    }
  }
  const text = `cannot pass etcd its certificates: ${reasons.join(", ")}; make ${folders[0]} writable`;
  throw new TikvError("RUTILE:Engine:Io", text);
}

export class UnnamedFiles implements KeyFiles {
  readonly descriptors: number[] = [];
  private readonly names: string[] = [];

  constructor(private readonly folders: readonly string[]) {}

  write(name: string, text: string): string {
    if (!this.names.includes(name)) {
      this.descriptors.push(openUnnamed(this.folders));
      this.names.push(name);
    }
    const at = this.names.indexOf(name);
    const fd = this.descriptors[at] as number;
    // A handshake that reads the file meanwhile fails, and etcd repeats it.
    const bytes = Buffer.from(text);
    for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done, bytes.length - done, done);
    ftruncateSync(fd, bytes.length);
    return `${OWN_DESCRIPTORS}/${FIRST_INHERITED + at}`;
  }

  remove(): void {
    for (const fd of this.descriptors.splice(0)) closeSync(fd);
  }
}

export class TemporaryFiles implements KeyFiles {
  readonly descriptors = [];
  readonly folder = mkdtempSync(join(tmpdir(), "rutile-etcd-"));
  private readonly paths = new Set<string>();
  /** Systems delete temporary files that have not changed for days. A file that is gone fails etcd, which says so. */
  private readonly refresh = startInterval(() => {
    const now = new Date();
    for (const path of this.paths) utimes(path, now, now).catch(rethrowAssertion);
  }, REFRESH_MS);

  write(name: string, text: string): string {
    const path = join(this.folder, name);
    replaceFileSync(path, text, { mode: 0o600, isDurable: false });
    this.paths.add(path);
    return path;
  }

  remove(): void {
    this.refresh.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Memory comes first. `lastResort` is an existing folder, for a system on which only the data may be written. */
export function newKeyFiles(lastResort: string): KeyFiles {
  const canReopen = process.platform === "linux" && existsSync(OWN_DESCRIPTORS);
  return canReopen ? new UnnamedFiles(["/dev/shm", tmpdir(), lastResort]) : new TemporaryFiles();
}

/** Deletes the certificates and keys that versions up to 0.8.0 have left in PD's directory. */
export function removeStoredKeys(pdDir: string, logger: Logger): void {
  for (const name of globSync("etcd-*/{pd,peer}{,-ca,-key}.pem{,.new}", { cwd: pdDir })) {
    const file = join(pdDir, name);
    try {
      rmSync(file, { force: true });
      if (basename(name) !== "peer-key.pem") continue;
      const remedy = "if a copy or snapshot of this directory has it too, replace the cluster's secret";
      logger.warn("a key that admits to the cluster was deleted from the directory", { file, remedy });
    } catch (error) {
      rethrowAssertion(error);
      logger.error("cannot delete a key that admits to the cluster", { file, reason: errorMessage(error) });
    }
  }
}
