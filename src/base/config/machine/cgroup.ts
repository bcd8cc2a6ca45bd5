/**
 * What the cgroups of this process allow it: their files, and the processor time that follows from them.
 * Source: the kernel's admin guide, cgroup-v1 and cgroup-v2, and scheduler/sched-bwc.
 */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, posix } from "node:path";

/** Returns "" for a file that cannot be read: most systems have only some of these files. */
export function systemText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** mountinfo and /proc/mounts write a space or a backslash in a path as three octal digits. */
export function unescapedPath(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)));
}

/** Returns the directories of `group` and of the groups above it, as far as a mount shows them. */
function groupDirectories(group: string, mountLine: string): string[] {
  const [, , , mountedGroup = "/", mountPoint = ""] = mountLine.split(" ").map(unescapedPath);
  const below = posix.relative(mountedGroup, group).split("/");
  const names = below[0] === ".." ? [] : below;
  return [mountPoint, ...names.map((_, depth) => join(mountPoint, ...names.slice(0, depth + 1)))];
}

/**
 * Returns the texts of the named files for the process's group and for each group above it, in both
 * versions of cgroups. `root` is the directory that holds /proc and /sys.
 */
export function cgroupFiles(
  controller: "cpu" | "memory",
  names: { readonly v1: readonly string[]; readonly v2: readonly string[] },
  root: string,
): string[][] {
  const groups = systemText(join(root, "proc/self/cgroup"));
  const mounts = systemText(join(root, "proc/self/mountinfo")).split("\n");
  // `group` finds the process in /proc/self/cgroup; `mount` matches the end of a line of mountinfo.
  const hierarchies = [
    { group: /^0::(.*)$/m, mount: / - cgroup2 /, files: names.v2 },
    {
      group: new RegExp(`^\\d+:(?:[^:\\n]*,)?${controller}(?:,[^:\\n]*)?:(.*)$`, "m"),
      mount: new RegExp(` - cgroup \\S+ (?:\\S*,)?${controller}(?:,|$)`),
      files: names.v1,
    },
  ];
  return hierarchies.flatMap(({ files, group, mount }) => {
    const own = group.exec(groups)?.[1];
    if (own === undefined) return [];
    return mounts
      .filter((line) => mount.test(line))
      .flatMap((line) => groupDirectories(own, line))
      .map((directory) => files.map((file) => systemText(join(root, directory, file))));
  });
}

/** Node's own count is no substitute where Linux has this list: newer versions round a quota into it. */
function allowedCores(root: string): number {
  const status = systemText(join(root, "proc/self/status"));
  const list = /^Cpus_allowed_list:\s*([\d,-]+)$/m.exec(status)?.[1];
  const online = systemText(join(root, "sys/devices/system/cpu/online")).trim();
  if (list === undefined) return availableParallelism();
  const count = (ranges: string): number =>
    ranges.split(",").reduce((sum, range) => {
      const [first = 0, last = first] = range.split("-").map(Number);
      return sum + last - first + 1;
    }, 0);
  // The list may include processors that could be plugged in.
  return Math.min(count(list), online === "" ? Infinity : count(online));
}

/** Returns how many cores' worth of time the process may use, with a fraction under a quota. */
export function cpuCoresQuota(root = "/"): number {
  const files = { v1: ["cpu.cfs_quota_us", "cpu.cfs_period_us"], v2: ["cpu.max"] };
  const quotas = cgroupFiles("cpu", files, root).map((texts) => {
    // Without a limit the quota is "max" or -1.
    const [quota = 0, period = 0] = texts.join(" ").trim().split(/\s+/).map(Number);
    return quota > 0 && period > 0 ? quota / period : Infinity;
  });
  return Math.min(allowedCores(root), ...quotas);
}

let cores: number | undefined;

/** Returns how many threads can compute at once under the quota; the base of every count of threads. */
export function usableCores(): number {
  cores ??= Math.max(1, Math.ceil(Math.min(cpuCoresQuota(), availableParallelism())));
  return cores;
}
