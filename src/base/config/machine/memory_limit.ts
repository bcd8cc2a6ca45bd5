/**
 * The memory that this process may use. In a container or under
 * systemd's MemoryMax that is the limit of a cgroup: the kernel kills a process that sizes its caches
 * by the machine. Source: the kernel's admin guide, cgroup-v1/memory and cgroup-v2.
 */
import { totalmem } from "node:os";
import { cgroupFiles } from "./cgroup.js";

/** Above memory.high the process is not killed, but it is slowed down to a crawl. */
const V2_LIMIT_FILES = ["memory.max", "memory.high"];
const V1_LIMIT_FILES = ["memory.limit_in_bytes", "memory.stat"];

/** A number alone, or the line of memory.stat that includes groups which a container cannot see. */
const LIMIT = /^(?:hierarchical_memory_limit )?([1-9]\d*)$/m;

/**
 * Returns the lowest memory limit of the process's cgroup and of those above it, in bytes; Infinity
 * without one. `root` is the directory that holds /proc and /sys.
 */
export function cgroupMemoryLimit(root = "/"): number {
  const texts = cgroupFiles("memory", { v1: V1_LIMIT_FILES, v2: V2_LIMIT_FILES }, root).flat();
  return Math.min(...texts.map((text) => Number(LIMIT.exec(text)?.[1] ?? Infinity)));
}

/** A variable, so that threads and child processes inherit it. */
const SHARES_VARIABLE = "RUTILE_MEMORY_SHARES";

let usableBytes: number | undefined;

/** Returns the bytes of memory that this process may use: its share of the machine's, or of a lower limit. */
export function usableMemoryBytes(): number {
  usableBytes ??= Math.floor(
    // Node's own figure needs no mountinfo, but it leaves out the groups above. It is 0 without a limit.
    Math.min(totalmem(), cgroupMemoryLimit(), process.constrainedMemory() || Infinity) /
      Math.max(1, Number(process.env[SHARES_VARIABLE]) || 1),
  );
  return usableBytes;
}

/** Gives this process, and each that it starts from now on, one of `count` equal shares of the memory. */
export function shareMemory(count: number): void {
  process.env[SHARES_VARIABLE] = `${count}`;
  usableBytes = undefined;
}
