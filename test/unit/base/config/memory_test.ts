/** The limits of a cgroup, read from files as the kernel shows them, and the sizes that follow them. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { cpuCoresQuota, defaultsOf, TIKV_FIELDS } from "../../../../src/base/config/index.js";
import { cgroupMemoryLimit } from "../../../../src/base/config/machine/memory_limit.js";
import {
  blockCacheBytes,
  bufferBytes,
  followMemory,
  followThreads,
  threadsInMemory,
} from "../../../../src/base/config/memory.js";
import { GIB, MIB } from "../../../../src/base/index.js";
import { tmpDir } from "../../../support/tmp.js";

const test = suite("memory");

const V2 = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";
const v1 = (group: string): string =>
  "37 36 0:33 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n" +
  `40 36 0:36 ${group} /sys/fs/cgroup/memory ro master:9 - cgroup cgroup rw,memory\n`;
const V1_NO_LIMIT = "9223372036854771712";

type Case = readonly [
  what: string,
  groups: string,
  mounts: string,
  files: Readonly<Record<string, string | number>>,
  limit: number,
];

const CASES: readonly Case[] = [
  ["v2 in a container", "0::/\n", V2, { "memory.max": 512 * MIB }, 512 * MIB],
  ["v2 without a limit", "0::/\n", V2, { "memory.max": "max", "memory.high": "max" }, Infinity],
  [
    "v2 with the limit on a slice above the service",
    "0::/a.slice/b.service\n",
    V2,
    { "a.slice/memory.max": GIB, "a.slice/b.service/memory.max": "max", "c/memory.max": MIB },
    GIB,
  ],
  ["v2 with memory.high", "0::/a\n", V2, { "a/memory.max": 2 * GIB, "a/memory.high": GIB }, GIB],
  [
    "v2 at a mount point with a space",
    "0::/a\n",
    V2.replace("cgroup rw", "cgroup/x\\040y rw"),
    { "x y/a/memory.max": GIB },
    GIB,
  ],
  [
    "v1 in a container that sees only its own group",
    "4:memory:/docker/1f\n1:cpu:/docker/1f\n",
    v1("/docker/1f"),
    { "memory/memory.limit_in_bytes": 256 * MIB },
    256 * MIB,
  ],
  [
    "v1 with the limit on a group that the container cannot see",
    "4:memory:/pod/1f\n",
    v1("/pod/1f"),
    {
      "memory/memory.limit_in_bytes": V1_NO_LIMIT,
      "memory/memory.stat": `cache 4096\nhierarchical_memory_limit ${GIB}\ntotal_rss 1`,
    },
    GIB,
  ],
  [
    "v1 beside an empty v2",
    "4:blkio,memory:/a/b\n0::/\n",
    v1("/") + V2.replace("cgroup rw", "cgroup/unified rw"),
    { "memory/memory.limit_in_bytes": V1_NO_LIMIT, "memory/a/b/memory.limit_in_bytes": GIB },
    GIB,
  ],
  ["files without a number", "0::/\n", V2, { "memory.max": "", "memory.high": "-1" }, Infinity],
  ["a system without cgroups", "", "", {}, Infinity],
];

/** Returns a directory with /proc and /sys of a process that may run on 6 of 8 cores. */
function rootWith(groups: string, mounts: string, files: Case[3]): string {
  const root = tmpDir("cgroup");
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  write("proc/self/status", "Cpus_allowed_list:\t0-3,5,7\n");
  write("sys/devices/system/cpu/online", "0-7\n");
  if (groups !== "") write("proc/self/cgroup", groups);
  if (mounts !== "") write("proc/self/mountinfo", mounts);
  for (const [path, text] of Object.entries(files)) write(`sys/fs/cgroup/${path}`, `${text}\n`);
  return root;
}

for (const [what, groups, mounts, files, limit] of CASES) {
  test(`the limit of ${what}`, () => {
    assert.is(cgroupMemoryLimit(rootWith(groups, mounts, files)), limit);
  });
}

const v1Quota = (us: number) => ({ "cpu/cpu.cfs_quota_us": us, "cpu/cpu.cfs_period_us": 100_000 });
const CPU_CASES: readonly Case[] = [
  ["v2 with a quota", "0::/\n", V2, { "cpu.max": "150000 100000" }, 1.5],
  ["v2 without one", "0::/\n", V2, { "cpu.max": "max 100000" }, 6],
  ["v2 with more than the cores", "0::/\n", V2, { "cpu.max": "900000 100000" }, 6],
  ["v2 below a slice", "0::/a/b\n", V2, { "a/cpu.max": "5000 10000", "a/b/cpu.max": "3 1" }, 0.5],
  ["v1 with a quota", "2:cpuset:/x\n1:cpu,cpuacct:/\n", v1("/"), v1Quota(250_000), 2.5],
  ["v1 without one", "1:cpu:/\n", v1("/"), v1Quota(-1), 6],
  ["a system without cgroups", "", "", {}, 6],
];

for (const [what, groups, mounts, files, cores] of CPU_CASES) {
  test(`the cores of ${what}`, () => {
    assert.is(cpuCoresQuota(rootWith(groups, mounts, files)), cores);
  });
}

test("defaults shrink with little memory; given values and large machines keep theirs", () => {
  const defaults = defaultsOf(TIKV_FIELDS);
  const memtable = "rocksdb.defaultcf.write-buffer-size";
  assert.equal(followMemory(defaults, new Set(), 8 * GIB), defaults);
  const small = followMemory(defaults, new Set(), 512 * MIB);
  assert.equal([small[memtable], small["storage.memory-quota"]], [16 * MIB, 64 * MIB]);
  assert.is(followMemory(defaults, new Set(), 64 * MIB)[memtable], 8 * MIB);
  assert.is(followMemory(defaults, new Set([memtable]), 512 * MIB)[memtable], 128 * MIB);
  assert.is(blockCacheBytes(defaults, 512 * MIB), 32 * MIB);
  assert.is(small["in-memory-engine.capacity"], 64 * MIB);
  assert.is(blockCacheBytes(defaults, 64 * GIB), 256 * MIB);
  assert.is(blockCacheBytes({ "storage.block-cache.capacity": GIB }, 512 * MIB), GIB);
});

test("buffers without a key and counts of threads follow the limits too", () => {
  assert.equal(
    [512 * MIB, 4 * GIB, Infinity].map((bytes) => bufferBytes("backupChanges", bytes) / MIB),
    [48, 384, 384],
  );
  assert.equal(
    [128 * MIB, 512 * MIB, 2 * GIB].map((bytes) => threadsInMemory(bytes)),
    [1, 2, 8],
  );
  const threads = { "backup.num-threads": 2, "import.num-threads": 2 };
  const lowered = followThreads(threads, new Set(["import.num-threads"]), 1);
  assert.equal(lowered, { ...threads, "backup.num-threads": 1 });
  assert.equal(followThreads(threads, new Set(), 16), threads);
});

test.run();
