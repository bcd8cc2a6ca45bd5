/** The sizes that follow the memory which this process may use. */
import { LIMITS, MIB } from "../index.js";
import { usableCores, usableMemoryBytes } from "./machine/index.js";

/** Returns `wantedBytes`, or this share of the memory if that is less. */
function withinMemory(wantedBytes: number, share: number, memoryBytes: number): number {
  return Math.min(wantedBytes, Math.max(FOLLOWING_MIN_BYTES, Math.floor((memoryBytes * share) / MIB) * MIB));
}

/** Returns how many threads one pool may have. Each takes 10 to 30 MiB. */
export function threadsInMemory(memoryBytes = usableMemoryBytes()): number {
  return Math.max(1, Math.floor(memoryBytes / (256 * MIB)));
}

/** Returns the block cache in bytes; 0B in the configuration stands for a share of the memory. */
export function blockCacheBytes(
  config: { readonly "storage.block-cache.capacity": number },
  memoryBytes = usableMemoryBytes(),
): number {
  const given = config["storage.block-cache.capacity"];
  return given > 0 ? given : Math.min(256 * MIB, Math.floor(memoryBytes / 16));
}

/**
 * The greatest share of the memory for each default that is too large for a small container. RocksDB
 * keeps up to four memtables. With 8 GiB or more, no default changes.
 */
const MEMORY_SHARES = {
  "rocksdb.defaultcf.write-buffer-size": 1 / 32,
  "in-memory-engine.capacity": 1 / 8,
  "storage.memory-quota": 1 / 8,
  "storage.scheduler-pending-write-threshold": 1 / 16,
  "pessimistic-txn.in-memory-instance-size-limit": 1 / 16,
  "limits.read-budget-size": 1 / 8,
  "limits.connection-buffered-size": 1 / 8,
  "cdc.sink-memory-quota": 1 / 8,
  "storage.in-memory-capacity": 1 / 4,
} as const;

/** The same for the large buffers that have no key: the size of each, and its greatest share. */
const BUFFERS = {
  /** Results of running reads. */
  reads: [512 * MIB, 1 / 4],
  /** The keys of all locks, and the records of new ones. */
  lockKeys: [128 * MIB, 1 / 32],
  lockValues: [64 * MIB, 1 / 64],
  /** Of an engine's write queue, for reuse. */
  spareWrites: [32 * MIB, 1 / 128],
  /** What the entry caches of all Regions may borrow. */
  raftEntries: [64 * MIB, 1 / 64],
  /** Messages that wait for one connection to another store. */
  raftMessages: [128 * MIB, 1 / 32],
  /** Entries whose changes wait for the disk, and the subscriptions of all watches. */
  feedEntries: [128 * MIB, 1 / 32],
  subscriptions: [256 * MIB, 1 / 16],
  /** The values that one scan fetches at a time, if each has the largest size. */
  scanValues: [512 * MIB, 1 / 8],
  /** What lets new watches skip keys. A million keys take about 0.5 MiB, and up to 5 MiB under writes. */
  feedSummaries: [64 * MIB, 1 / 64],
  /** Changes that a continuous backup has not written yet. */
  backupChanges: [384 * MIB, 3 / 32],
  /** The segment that it is building. */
  backupSegment: [16 * MIB, 1 / 64],
  /** Segments ahead of a replay, and the first parts of objects ahead of any reader of a target. */
  replayAhead: [32 * MIB, 1 / 64],
  objectsAhead: [256 * MIB, 1 / 16],
  /** The writes in flight of a restore or an import. More would exceed what a client and a store let wait. */
  importWrites: [16 * MIB, 1 / 64],
  /** The keys that an undo has read from a log. */
  undoKeys: [256 * MIB, 1 / 16],
} as const;

/** Returns the most bytes of a buffer. */
export function bufferBytes(name: keyof typeof BUFFERS, memoryBytes = usableMemoryBytes()): number {
  const [wantedBytes, share] = BUFFERS[name];
  return withinMemory(wantedBytes, share, memoryBytes);
}

/**
 * Returns the bytes at which a scan ends its page; undefined if `askedBytes` is 0. The share is small, because a page
 * is copied several times on its way into a backup, and each copy stays until a garbage collection.
 */
export function scanPageBytes(askedBytes: number): number | undefined {
  const most = Math.min(4 * MIB, Math.floor(usableMemoryBytes() / 512));
  return askedBytes > 0 ? Math.min(askedBytes, most) : undefined;
}

/** Returns how many values a scan may read at a time before it knows their sizes. */
export function valuesAtOnce(memoryBytes = usableMemoryBytes()): number {
  return Math.floor(bufferBytes("scanValues", memoryBytes) / LIMITS.raftEntrySizeMaxBytes);
}

type FollowingKey = keyof typeof MEMORY_SHARES;

/** The largest write of the default configuration fits into each of these sizes. */
const FOLLOWING_MIN_BYTES = 8 * MIB;

/** Returns `values` with the defaults lowered to fit `memoryBytes`. A given value is never changed. */
export function followMemory<V extends Readonly<Record<FollowingKey, number>>>(
  values: V,
  given: ReadonlySet<string>,
  memoryBytes = usableMemoryBytes(),
): V {
  const lowered: Partial<Record<FollowingKey, number>> = {};
  for (const [key, share] of Object.entries(MEMORY_SHARES) as [FollowingKey, number][]) {
    if (!given.has(key)) lowered[key] = withinMemory(values[key], share, memoryBytes);
  }
  return { ...values, ...lowered };
}

const THREAD_KEYS = ["backup.num-threads", "import.num-threads"] as const;

/** Returns `values` with the default counts of threads lowered to `threads`. */
export function followThreads<V extends Readonly<Record<(typeof THREAD_KEYS)[number], number>>>(
  values: V,
  given: ReadonlySet<string>,
  threads = Math.min(usableCores(), threadsInMemory()),
): V {
  const keys = THREAD_KEYS.filter((key) => !given.has(key));
  return {
    ...values,
    ...Object.fromEntries(keys.map((key) => [key, Math.min(values[key], threads)])),
  };
}
