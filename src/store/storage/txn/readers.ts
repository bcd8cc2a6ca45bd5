/**
 * The timestamps at which this store has lately been read. TiKV without TiDB collects nothing, so its
 * clients and `br backup txn` set no barrier. PD's own GC leader asks for the oldest of these timestamps
 * instead, and stays behind it (pd/server/gc_readers.ts). Hot path.
 */
import { assert, type Clock } from "../../../base/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import { READ_PAUSE_MAX_MS } from "../../../format/region/index.js";
import type { PointList } from "../../mvcc/index.js";

/** Reads within so many milliseconds share an entry, so a read may count for that much longer. */
export const SLOT_MS = 100;
const ENTRIES_MAX = READ_PAUSE_MAX_MS / SLOT_MS + 2;

export class Readers {
  /**
   * Invariant: both fields ascend, `untilMs` by a slot at least. A read makes the earlier ones at newer
   * timestamps needless, so the first entry of any last stretch of time is the oldest read in it.
   */
  private readonly recent: { readonly ts: bigint; readonly untilMs: number }[] = [];
  /** One for each request under way; the read pool and the gRPC server bound those. */
  private readonly running = new Set<{ readonly ts: bigint }>();
  private readonly startedMs: number;

  constructor(
    private readonly clock: Clock,
    private readonly gcSafePoint: () => bigint,
  ) {
    this.startedMs = clock.nowMs();
  }

  /** For how long reads have been noted, by the wall clock, by which versions age too. */
  get watchedMs(): number {
    return Math.max(0, Math.floor(this.clock.nowMs() - this.startedMs));
  }

  /** Notes a read at `ts`. */
  note(ts: bigint): void {
    if (!this.needsVersions(ts)) return;
    const { recent } = this;
    const nowMs = this.clock.monotonicMs();
    let last = recent.at(-1);
    if (last !== undefined && last.ts <= ts && nowMs < last.untilMs) return;
    for (; last !== undefined && last.ts >= ts; last = recent.at(-1)) recent.pop();
    recent.push({ ts, untilMs: nowMs + SLOT_MS });
    while ((recent[0]?.untilMs ?? nowMs) < nowMs - READ_PAUSE_MAX_MS) recent.shift();
    assert(recent.length <= ENTRIES_MAX, "each slot of time has one entry at most");
  }

  /** Notes gets that are served together. */
  noteAll(list: Pick<PointList, "length" | "oldestTs" | "ts">): void {
    const { oldestTs } = list;
    if (oldestTs === TS_MAX || this.needsVersions(oldestTs)) this.note(oldestTs);
    else for (let item = 0; item < list.length; item++) this.note(list.ts(item));
  }

  /** Counts a read at `ts` for as long as `reading` takes: the pause of its client begins only then. */
  async during<T>(ts: bigint, reading: Promise<T>): Promise<T> {
    const read = { ts };
    this.running.add(read);
    try {
      return await reading;
    } finally {
      this.running.delete(read);
      this.note(ts);
    }
  }

  /** Returns the oldest timestamp of the reads that run, or ran in the last `pauseMs`. */
  oldest(pauseMs: number): bigint | undefined {
    const sinceMs = this.clock.monotonicMs() - pauseMs;
    let oldest = this.recent.find(({ untilMs }) => untilMs >= sinceMs)?.ts;
    for (const { ts } of this.running) {
      if (this.needsVersions(ts) && (oldest === undefined || ts < oldest)) oldest = ts;
    }
    return oldest;
  }

  /** A read that GC has passed is refused; however often it is repeated, it must not stop GC. */
  private needsVersions(ts: bigint): boolean {
    return ts !== 0n && ts !== TS_MAX && ts >= this.gcSafePoint();
  }
}
