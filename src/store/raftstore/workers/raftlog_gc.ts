/**
 * Compacts the logs of regions, in two steps: a pure rule decides at the leader's gc tick up to
 * which index to compact, and a worker deletes the entries after CompactLog was applied.
 *
 * Deletions are not synced. Log and apply state are in one engine, which keeps the order of its
 * writes across a crash. So it is enough to submit the deletion of an entry after the apply state
 * whose applied and truncated index cover it.
 * Source: tikv raftstore/store/fsm/peer.rs on_raft_gc_log_tick, store/worker/raftlog_gc.rs.
 */
import { assert } from "../../../base/index.js";
import type { Snapshot, WriteBatch } from "../../../engine/index.js";
import { parseRaftLogKey, raftLogKey, raftLogRange } from "../../../format/codec/index.js";
import type { JobScheduler, Portion } from "../../jobs/index.js";
import { BUSY_RETRY_MS, takeSnapshot } from "../snapshot/delete_range.js";
import type { EnginePort } from "../types/engine_port.js";
import type { ReplicationOptions } from "../types/options.js";

export type RaftLogGcOptions = Pick<
  ReplicationOptions,
  "raftLogGcThreshold" | "raftLogGcCountLimit" | "raftLogGcSizeLimitBytes" | "raftLogReserveMaxTicks"
>;

/** A compaction is an entry itself, so it gains nothing in a shorter log. */
export const COMPACTED_ENTRIES_MIN = 3;

/** What the leader knows about its log. All indexes are inclusive. */
export interface RaftLogView {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly appliedIndex: number;
  /** Index up to which the leader's own log is durable. */
  readonly persistedIndex: number;
  /** Matched index of every peer of the region, including the leader. */
  readonly matched: readonly number[];
  /** Approximate bytes of the entries in the log. */
  readonly sizeBytes: number;
  /** The size of the region as a multiple of region-max-size, if it is larger. */
  readonly oversize?: number;
  /** Consecutive ticks without a compaction. */
  readonly skippedTicks: number;
}

/**
 * Returns the last index to compact, or undefined if the log should not be compacted at this tick,
 * which then counts as skipped. A log above its limits is compacted even if a lagging peer will
 * need a snapshot. Otherwise only entries that every peer has are compacted, and only if there are
 * enough of them. The last of these entries is kept, because the next append needs its term.
 */
export function compactIndexOf(view: RaftLogView, options: RaftLogGcOptions): number | undefined {
  const { firstIndex, lastIndex, appliedIndex, persistedIndex, oversize = 1 } = view;
  const replicated = Math.min(lastIndex, ...view.matched);
  // The log must outlast the copy of a snapshot, which takes longer for a larger region.
  const tooLong =
    appliedIndex - firstIndex >= options.raftLogGcCountLimit * oversize ||
    view.sizeBytes >= options.raftLogGcSizeLimitBytes * oversize;
  let index: number;
  if (appliedIndex > firstIndex && tooLong) {
    index = Math.max(firstIndex + Math.floor((lastIndex - firstIndex) / 2), replicated);
  } else {
    const few = replicated - firstIndex < options.raftLogGcThreshold;
    const isShort = lastIndex - firstIndex < COMPACTED_ENTRIES_MIN;
    const early = view.skippedTicks < options.raftLogReserveMaxTicks;
    if (replicated < firstIndex || isShort || (few && early)) return undefined;
    index = replicated;
  }
  index = Math.min(index, appliedIndex, persistedIndex) - 1;
  return index < firstIndex ? undefined : index;
}

interface GcTask {
  readonly regionId: number;
  /** Entries below this index are deleted. */
  endIndex: number;
}

/** Deletes the entries of compacted logs in slices, one region after the other. */
export class RaftLogGc {
  /** At most one task per region. */
  private readonly tasks = new Map<number, GcTask>();
  /** First index that may still be on disk, by region; not known yet after a start. */
  private readonly firstOnDisk = new Map<number, number>();
  private running = false;
  private isClosed = false;
  private cancelStep = (): void => {};
  deletedEntries = 0;

  constructor(
    private readonly port: EnginePort,
    private readonly scheduler: JobScheduler,
  ) {}

  /** Number of regions with entries to delete. */
  get pending(): number {
    return this.tasks.size;
  }

  /**
   * Schedules the deletion of a region's entries below `endIndex`. Must be called after the write
   * of an apply state whose truncated index covers them was submitted.
   */
  gc(regionId: number, endIndex: number): void {
    const task = this.tasks.get(regionId);
    if (task === undefined) this.tasks.set(regionId, { regionId, endIndex });
    else task.endIndex = Math.max(task.endIndex, endIndex);
    this.schedule();
  }

  /** Notes that the entries since the last `gc` and below `endIndex` have no records to delete. */
  skip(regionId: number, endIndex: number): void {
    if (!this.tasks.has(regionId)) this.firstOnDisk.set(regionId, endIndex);
  }

  /**
   * Cancels the deletions of a region whose peer is destroyed or whose log is replaced by a
   * snapshot.
   */
  forget(regionId: number): void {
    this.tasks.delete(regionId);
    this.firstOnDisk.delete(regionId);
  }

  /** Stops all deletions, so that the engine can be closed. */
  close(): void {
    this.isClosed = true;
    this.cancelStep();
  }

  /**
   * After `close`: adds to `batch` the deletion of a whole log, and of the entries before it that were still to
   * be deleted.
   */
  deleteLog(batch: WriteBatch, regionId: number, log: Pick<RaftLogView, "firstIndex" | "lastIndex">): void {
    const { firstIndex, lastIndex } = log;
    const left = this.tasks.has(regionId) ? this.firstToDelete(regionId, firstIndex) : undefined;
    this.deleteEntries(batch, regionId, left ?? firstIndex, lastIndex + 1);
  }

  private deleteEntries(batch: WriteBatch, regionId: number, from: number, to: number): void {
    for (let index = from; index < to; index++) {
      batch.delete("raft", raftLogKey(regionId, BigInt(index)));
    }
    this.deletedEntries += to - from;
  }

  private firstToDelete(regionId: number, endIndex: number): number | undefined {
    const known = this.firstOnDisk.get(regionId);
    if (known !== undefined) return known;
    const snapshot = takeSnapshot(this.port);
    try {
      return snapshot && firstEntry(snapshot, regionId, endIndex);
    } finally {
      snapshot?.close();
    }
  }

  private schedule(delayMs = 0): void {
    if (this.isClosed || this.running || this.tasks.size === 0) return;
    this.running = true;
    this.cancelStep = this.scheduler.schedule("raft_log_gc", (portion) => this.slice(portion), delayMs);
  }

  private slice({ items }: Portion): void {
    this.running = false;
    const task = this.tasks.values().next().value;
    if (task === undefined) return;
    const { regionId, endIndex } = task;
    const from = this.firstOnDisk.get(regionId);
    if (from === undefined) {
      this.findFirst(task);
      return;
    }
    const to = Math.min(endIndex, from + items);
    if (to === endIndex) this.tasks.delete(regionId);
    this.firstOnDisk.set(regionId, Math.max(from, to));
    if (from >= to) {
      this.schedule();
      return;
    }
    const batch = this.port.engine.newWriteBatch();
    this.deleteEntries(batch, regionId, from, to);
    this.running = true;
    this.port.write(batch.bytes(), false, () => {
      this.running = false;
      this.schedule();
    });
  }

  /** Learns where a log begins on disk, then goes on with the slices. */
  private findFirst(task: GcTask): void {
    const { endIndex, regionId } = task;
    const snapshot = takeSnapshot(this.port);
    if (snapshot === undefined) {
      this.schedule(BUSY_RETRY_MS);
      return;
    }
    this.running = true;
    const cancel = this.scheduler.scheduleRead("raft_log_gc", {
      snapshot,
      read: () => firstEntry(snapshot, regionId, endIndex),
      ahead: () => 0,
      use: (first) => {
        snapshot.close();
        if (this.tasks.get(regionId) === task) this.firstOnDisk.set(regionId, first);
        this.running = false;
        this.schedule();
      },
    });
    this.cancelStep = () => {
      cancel();
      snapshot.close();
    };
  }
}

/** Returns the index of the first entry on disk. A crash may have left entries that an earlier compaction covers. */
function firstEntry(snapshot: Snapshot, regionId: number, endIndex: number): number {
  const range = raftLogRange(regionId, 0n, BigInt(endIndex));
  const options = { lower: range.start, upper: range.end, keysOnly: true };
  const iter = snapshot.iterate("raft", options);
  try {
    if (!iter.seekToFirst()) return endIndex;
    const parsed = parseRaftLogKey(iter.key());
    assert(parsed?.regionId === regionId, "the range of a log holds its entries only");
    return Number(parsed.index);
  } finally {
    iter.close();
  }
}
