/**
 * The limits of a container as a process on Linux reads them: a preloaded library answers for the files of its cgroup.
 * Nothing enforces them, so a test compares the peak of the process with the limit.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compileShim } from "../engine/sync_shim.js";
import { tmpDir } from "../tmp.js";

/** A file below /sys/fs/cgroup is replaced by that of the same name in CGROUP_SHIM_DIR, if there is one. */
const SOURCE = `#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
int open(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  int mode = va_arg(rest, int);
  va_end(rest);
  char own[4096];
  if (strncmp(path, "/sys/fs/cgroup/", 15) == 0) {
    snprintf(own, sizeof own, "%s%s", getenv("CGROUP_SHIM_DIR"), strrchr(path, '/'));
    if (access(own, R_OK) == 0) path = own;
  }
  return syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}
int open64(const char *, int, ...) __attribute__((alias("open")));`;

const PERIOD_US = 100_000;
let library: string | undefined;

/** Returns the variables of a process that finds these limits, in both versions of cgroups. */
export function containerEnv(memoryBytes: number, cores: number): Record<string, string> {
  library ??= compileShim(SOURCE);
  const dir = tmpDir("cgroup");
  const files = {
    "memory.max": memoryBytes,
    "memory.limit_in_bytes": memoryBytes,
    "cpu.max": `${cores * PERIOD_US} ${PERIOD_US}`,
    "cpu.cfs_quota_us": cores * PERIOD_US,
    "cpu.cfs_period_us": PERIOD_US,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), `${text}\n`);
  return { LD_PRELOAD: library, CGROUP_SHIM_DIR: dir };
}

/** Returns the most memory that a running process has had. */
export function peakBytes(pid: number | "self" | undefined): number {
  return 1024 * Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
}
