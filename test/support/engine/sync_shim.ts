/** A disk whose syncs hang or are slow, for real processes on Linux: a library that they preload. */
import { execFileSync } from "node:child_process";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hasProgram } from "../requires.js";
import { tmpDir } from "../tmp.js";

/** The size of the switch file is the delay of each sync in ms. While it is empty, syncs hang. */
const SOURCE = `#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
static int is_on_disk(int fd) {
  const char *folder = getenv("SYNC_SHIM_FOLDER");
  char link[32], target[4096] = {0};
  sprintf(link, "/proc/self/fd/%d", fd);
  return !folder || (readlink(link, target, sizeof target - 1) > 0 && !strncmp(target, folder, strlen(folder)));
}
static void hold(int fd) {
  if (!is_on_disk(fd)) return;
  const char *path = getenv("SYNC_SHIM_SWITCH");
  struct stat file;
  while (path && stat(path, &file) == 0) {
    usleep(1000 * (file.st_size ? file.st_size : 20));
    if (file.st_size) return;
  }
}
int fsync(int fd) { hold(fd); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { hold(fd); return syscall(SYS_fdatasync, fd); }`;

let library: string | undefined;

/** Returns the path of a library, for LD_PRELOAD. */
export function compileShim(source: string): string {
  const path = join(tmpDir("shim"), "shim.so");
  execFileSync("cc", ["-shared", "-fPIC", "-o", path, "-x", "c", "-"], { input: source });
  return path;
}

export function canShimSyncs(): boolean {
  return process.platform === "linux" && hasProgram("cc");
}

/** One disk. It is well at first. */
export class SyncShim {
  /** To be added to the environment of the processes that use the disk. */
  readonly env: Readonly<Record<string, string>>;
  private readonly file = join(tmpDir("shim"), "switch");

  /** With `folder`, only the files below it are on this disk. */
  constructor(folder?: string) {
    library ??= compileShim(SOURCE);
    this.env = { LD_PRELOAD: library, SYNC_SHIM_SWITCH: this.file, ...(folder && { SYNC_SHIM_FOLDER: folder }) };
  }

  hang(): void {
    writeFileSync(this.file, "");
  }

  slowBy(delayMs: number): void {
    writeFileSync(`${this.file}.new`, new Uint8Array(delayMs));
    renameSync(`${this.file}.new`, this.file);
  }

  heal(): void {
    rmSync(this.file, { force: true });
  }
}
