/**
 * A small disk of its own for tests that fill one. Only root may mount it, not in every container.
 */

import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { requires } from "../requires.js";
import { tmpDir } from "../tmp.js";

export class SmallDisk {
  readonly dir: string;

  constructor(dir: string) {
    this.dir = dir;
  }

  freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.dir);
    return bavail * bsize;
  }

  /** Takes the room that is left but for `freeBytes`, a multiple of the page size. */
  fill(freeBytes: number): void {
    const filler = join(this.dir, "filler");
    const size = this.freeBytes() - freeBytes;
    writeFileSync(filler, Buffer.alloc(size));
  }

  /** Takes the inodes that are left but for `free`. */
  fillInodes(free: number): void {
    const filler = join(this.dir, "filler");
    mkdirSync(filler);
    for (let left = statfsSync(this.dir).ffree; left > free; left--) writeFileSync(join(filler, `${left}`), "");
  }

  /** Frees what `fill` or `fillInodes` took. */
  makeRoom(): void {
    rmSync(join(this.dir, "filler"), { force: true, recursive: true });
  }
}

/** Calls `work` with an empty disk of `bytes`; prints a SKIP line where none can be mounted. */
export async function withSmallDisk(bytes: number, work: (disk: SmallDisk) => Promise<void>): Promise<void> {
  const dir = tmpDir("small-disk");
  const args = ["-t", "tmpfs", "-o", `size=${bytes},nr_inodes=2000`, "tmpfs", dir];
  const mount = (): boolean => spawnSync("mount", args).status === 0;
  if (!requires("the right to mount a tmpfs", mount, { isOptional: true })) return;
  try {
    await work(new SmallDisk(dir));
  } finally {
    spawnSync("umount", ["-l", dir]);
  }
}
