/**
 * The load, hardware and kernel settings of this host, under TiKV's names, which TiDB's inspection rules
 * look for. It runs in a thread and blocks. Without /proc and /sys, what Node knows remains.
 * Source: tikv src/server/service/diagnostics/sys.rs; the kernel's admin guide, iostats.
 */
import { readdirSync, realpathSync, statfsSync, statSync } from "node:fs";
import { arch, cpus, freemem, loadavg, networkInterfaces, totalmem } from "node:os";
import { basename, join } from "node:path";
import { cpuCoresQuota, systemText, unescapedPath, usableMemoryBytes } from "../../base/config/index.js";
import { KIB, rethrowAssertion } from "../../base/index.js";
import { sleep } from "../../base/timers/index.js";
import type { InfoItem, InfoQuestion } from "./tasks.js";

/** Rates are measured over this time, as in TiKV. */
const SAMPLE_MS = 1000;
/** A host with thousands of network devices has a set of settings for each; the answer must fit a message. */
const SYSCTLS_MAX = 20_000;

const CPU_TIMES = "user nice system idle iowait irq softirq steal guest guest_nice".split(" ");
/** Columns of /proc/net/dev. */
const NET_COLUMNS = {
  "rx-bytes": 0,
  "tx-bytes": 8,
  "rx-packets": 1,
  "tx-packets": 9,
  "rx-errors": 2,
  "tx-errors": 10,
};
/** The columns of /proc/diskstats, in order. */
const IO_COLUMNS = `read_io read_merges read_sectors read_ticks write_io write_merges write_sectors write_ticks
  in_flight io_ticks time_in_queue discard_io discard_merged discard_sectors discard_ticks`.split(/\s+/);
/** Bits of a network device's flags. */
const NET_FLAGS = {
  "is-up": 0x1,
  "is-broadcast": 0x2,
  "is-loopback": 0x8,
  "is-point-to-point": 0x10,
  "is-multicast": 0x1000,
};
/** Go's names, where Node's differ. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386" };

type Facts = Readonly<Record<string, string | number | boolean | undefined>>;

/** Returns an item without the facts that this host does not tell. */
function item(tp: string, name: string, facts: Facts): InfoItem {
  const known = Object.entries(facts).filter(([, value]) => value !== undefined && value !== "");
  return { tp, name, pairs: known.map(([key, value]) => ({ key, value: String(value) })) };
}

/** TiKV's "percent" is a share from 0 to 1. */
function share(part: number, whole: number): string {
  return (whole > 0 ? part / whole : 0).toFixed(2);
}

function usage(total: number, free: number): Facts {
  const used = total - free;
  return {
    total,
    used,
    free,
    "used-percent": share(used, total),
    "free-percent": share(free, total),
  };
}

/** Returns the words of each line of a file; a colon ends a word too. */
function rowsOf(path: string): string[][] {
  return systemText(path)
    .split("\n")
    .map((line) => line.trim().split(/[\s:]+/));
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch {
    return [];
  }
}

function cpuTimes(): number[] {
  const row = rowsOf("/proc/stat").find(([name]) => name === "cpu");
  if (row !== undefined) return row.slice(1).map(Number);
  const all = cpus();
  const names = ["user", "nice", "sys", "idle"] as const;
  return names.map((name) => all.reduce((sum, { times }) => sum + times[name], 0));
}

/** Returns the counters of each device in a table whose column `nameAt` names it. */
function countersOf(rows: readonly string[][], nameAt: number): Map<string, number[]> {
  const devices = rows.filter((row) => /^\d+$/.test(row[nameAt + 1] ?? ""));
  return new Map(devices.map((row) => [row[nameAt] as string, row.slice(nameAt + 1).map(Number)]));
}

function sample() {
  return {
    atMs: performance.now(),
    cpu: cpuTimes(),
    net: countersOf(rowsOf("/proc/net/dev"), 0),
    io: countersOf(rowsOf("/proc/diskstats"), 2),
  };
}

function memoryLoad(): InfoItem[] {
  const lines = new Map(rowsOf("/proc/meminfo").map(([name, kib]) => [name, Number(kib) * KIB]));
  return [
    item("memory", "virtual", usage(totalmem(), lines.get("MemAvailable") ?? freemem())),
    item("memory", "swap", usage(lines.get("SwapTotal") ?? 0, lines.get("SwapFree") ?? 0)),
  ];
}

async function load(): Promise<InfoItem[]> {
  const before = sample();
  await sleep(SAMPLE_MS);
  const after = sample();
  const seconds = (after.atMs - before.atMs) / 1000;
  const growth = (now: readonly number[], then = now): number[] =>
    now.map((value, at) => Math.max(0, value - (then[at] ?? value)));
  const rates = (tp: "io" | "net", columns: readonly (readonly [string, number])[]): InfoItem[] =>
    [...after[tp]].map(([device, counters]) => {
      const grown = growth(counters, before[tp].get(device));
      const known = columns.filter(([, at]) => at < grown.length);
      const pairs = known.map(([name, at]) => [`${name}/s`, share(grown[at] as number, seconds)]);
      return item(tp, device, Object.fromEntries(pairs));
    });
  const times = growth(after.cpu, before.cpu);
  // The time of guests is part of the user's already.
  const total = times.slice(0, CPU_TIMES.indexOf("guest")).reduce((sum, time) => sum + time, 0);
  const [load1, load5, load15] = loadavg();
  return [
    item("cpu", "cpu", { load1, load5, load15 }),
    item("cpu", "usage", Object.fromEntries(CPU_TIMES.map((name, at) => [name, share(times[at] ?? 0, total)]))),
    ...memoryLoad(),
    ...rates("net", Object.entries(NET_COLUMNS)),
    ...rates(
      "io",
      IO_COLUMNS.map((name, at) => [name, at]),
    ),
  ];
}

function caches(): Facts {
  const folder = "/sys/devices/system/cpu/cpu0/cache";
  const pairs = namesIn(folder).flatMap((index) => {
    const read = (name: string): string => systemText(join(folder, index, name)).trim();
    if (read("size") === "" || read("type") === "Instruction") return [];
    return [
      [`l${read("level")}-cache-size`, Number.parseInt(read("size"), 10) * KIB],
      [`l${read("level")}-cache-line-size`, read("coherency_line_size")],
    ];
  });
  return Object.fromEntries(pairs);
}

function processor(): InfoItem {
  const all = cpus();
  const folder = "/sys/devices/system/cpu";
  const siblings = namesIn(folder).map((name) => systemText(join(folder, name, "topology/thread_siblings_list")));
  return item("cpu", "cpu", {
    "cpu-logical-cores": cpuCoresQuota(),
    "cpu-physical-cores": new Set(siblings.filter((list) => list !== "")).size || all.length,
    "cpu-frequency": `${all[0]?.speed ?? 0}MHz`,
    "cpu-vendor-id": /^vendor_id\s*: (.*)$/m.exec(systemText("/proc/cpuinfo"))?.[1],
    "cpu-arch": ARCHITECTURES[arch()] ?? arch(),
    ...caches(),
  });
}

function diskType(device: string): string {
  // A partition has the queue of the disk above it.
  const queues = ["queue", "../queue"].map((queue) => `/sys/class/block/${basename(device)}/${queue}`);
  const rotates = queues.map((queue) => systemText(`${queue}/rotational`).trim()).find(Boolean);
  return rotates === undefined ? "Unknown" : rotates === "1" ? "HDD" : "SSD";
}

/** Returns the disks, and whatever holds the data. Other mounts are not asked: a remote one may hang. */
function disks(dataDir: string): InfoItem[] {
  const mounts = systemText("/proc/mounts")
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [device = "", path = "", fstype = ""] = line.split(" ").map(unescapedPath);
      return { device, path, fstype };
    });
  const data = unlessFailed(() => realpathSync(dataDir || ".")) ?? "/";
  const above = mounts.filter(({ path }) => join(data, "/").startsWith(join(path, "/")));
  const own = above.sort((a, b) => a.path.length - b.path.length).at(-1);
  const shown = [own ?? { device: "data", path: data, fstype: "" }];
  for (const mount of mounts) {
    const isNew = !shown.some(({ device }) => device === mount.device);
    if (isNew && mount.device.startsWith("/dev/")) shown.push(mount);
  }
  return shown.flatMap(({ device, fstype, path }) => {
    const space = unlessFailed(() => statfsSync(path));
    if (space === undefined) return [];
    const sizes = usage(space.blocks * space.bsize, space.bavail * space.bsize);
    return [item("disk", device, { type: diskType(device), fstype, path, ...sizes })];
  });
}

/** A sandbox may deny any of these calls, and a mount or a setting may go away meanwhile. */
function unlessFailed<T>(ask: () => T): T | undefined {
  try {
    return ask();
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

function networks(): InfoItem[] {
  return Object.entries(unlessFailed(networkInterfaces) ?? {}).map(([name, addresses = []]) => {
    const read = (file: string): string => systemText(`/sys/class/net/${name}/${file}`).trim();
    const flags = read("flags") === "" ? undefined : Number(read("flags"));
    const bits = Object.entries(NET_FLAGS).map(([key, bit]) => [key, flags && (flags & bit) !== 0]);
    return item("net", name, {
      mac: addresses[0]?.mac,
      flag: flags,
      index: read("ifindex"),
      ip: addresses.map(({ address, cidr }) => cidr ?? address).join(","),
      ...Object.fromEntries(bits),
    });
  });
}

function hardware(dataDir: string): InfoItem[] {
  const memory = item("memory", "memory", { capacity: usableMemoryBytes() });
  return [processor(), memory, ...disks(dataDir), ...networks()];
}

/** Adds the settings that every user may read. The others hold secrets, or act when they are read. */
function addSysctls(path: readonly string[], found: Map<string, string>): void {
  if (found.size >= SYSCTLS_MAX) return;
  const file = join("/proc/sys", ...path);
  const stats = unlessFailed(() => statSync(file));
  if (stats === undefined || (stats.mode & 0o004) === 0) return;
  if (stats.isDirectory()) for (const name of namesIn(file)) addSysctls([...path, name], found);
  else found.set(path.join("."), systemText(file).trim());
}

function system(): InfoItem[] {
  const sysctls = new Map<string, string>();
  addSysctls([], sysctls);
  const hugePages = systemText("/sys/kernel/mm/transparent_hugepage/enabled").trim();
  return [
    item("system", "sysctl", Object.fromEntries(sysctls)),
    item("system", "kernel", { transparent_hugepage_enabled: hugePages }),
  ];
}

/** Returns the items that a question asks for, by type and name. */
export async function serverInfo({ dataDir, wanted }: InfoQuestion): Promise<InfoItem[]> {
  const items = [
    ...(wanted.includes("hardware") ? hardware(dataDir) : []),
    ...(wanted.includes("load") ? await load() : []),
    ...(wanted.includes("system") ? system() : []),
  ].filter(({ pairs }) => pairs.length > 0);
  const order = (a: string, b: string): number => Number(a > b) - Number(a < b);
  return items.sort((a, b) => order(a.tp, b.tp) || order(a.name, b.name));
}
