/** A disk that is full at a chosen write, on Linux: a library that a process preloads, and its switch. */
import { openSync, readSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { tmpDirInMemory } from "../tmp.js";
import { compileShim } from "./sync_shim.js";

/** The switch is a file of four words, which all threads share. The disk is the folder of that file. */
const SOURCE = `#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
static struct { int left, kept, again, is_full; } *state;
static char *disk;
static __thread int failing = -1;
__attribute__((constructor)) static void start(void) {
  disk = strdup(getenv("FULL_SHIM_SWITCH"));
  state = mmap(0, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, open(disk, O_RDWR), 0);
  strrchr(disk, '/')[1] = 0;
}
static int is_on_disk(int fd) {
  char link[64], path[1024] = {0};
  sprintf(link, "/proc/self/fd/%d", fd);
  return readlink(link, path, 1023) > 0 && !strncmp(path, disk, strlen(disk));
}
static int was_cut[65536];
ssize_t write(int fd, const void *bytes, size_t size) {
  if (fd == failing) return failing = -1, errno = ENOSPC, -1;
  if (size == 0 || !is_on_disk(fd)) return syscall(SYS_write, fd, bytes, size);
  size_t room = size;
  if (__atomic_sub_fetch(&state->left, 1, __ATOMIC_SEQ_CST) == 0) {
    room = state->kept < 0 ? size / 2 : state->kept < size ? state->kept : 0;
    state->is_full = 1;
    was_cut[fd] = state->again;
  } else if (state->is_full && was_cut[fd]) {
    room = size - size / 4 - 1;
    was_cut[fd] = 0;
  }
  if (room == 0) return errno = ENOSPC, -1;
  if (room < size) failing = fd;
  return syscall(SYS_write, fd, bytes, room);
}`;

/** What becomes of the write that finds the disk full. */
export interface Fullness {
  /** How much of it still fits; nothing does of a write that is shorter. */
  readonly keptBytes: number | "half";
  /** Whether the next write to that file fits only in part too. */
  readonly isAgain?: boolean;
}

/** Returns the environment of a process that has such a disk. */
export function fullShimEnv(): Record<string, string> {
  const file = join(tmpDirInMemory("full"), "switch");
  writeFileSync(file, new Int32Array(4));
  return { LD_PRELOAD: compileShim(SOURCE), FULL_SHIM_SWITCH: file };
}

/** The disk, for the process that has it. */
export class FullDisk {
  private readonly file = process.env.FULL_SHIM_SWITCH as string;
  private readonly descriptor = openSync(this.file, "r+");
  readonly folder = join(this.file, "..");

  /** Runs `work` while the write number `write`, counted from 1, fails. Returns whether there was such a write. */
  async during(write: number, how: Fullness, work: () => Promise<void>): Promise<boolean> {
    const kept = how.keptBytes === "half" ? -1 : how.keptBytes;
    const state = Int32Array.of(write, kept, how.isAgain ? 1 : 0, 0);
    writeSync(this.descriptor, state, 0, state.byteLength, 0);
    await work();
    readSync(this.descriptor, state, 0, state.byteLength, 0);
    writeSync(this.descriptor, new Int32Array(4), 0, state.byteLength, 0);
    return state[3] === 1;
  }
}
