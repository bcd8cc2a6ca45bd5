/**
 * Keeps writers out of the ranges that a serializable retry reads. No lock on keys can do that, because a write may add
 * a key, and a range may have millions. Without it, a report on a table under traffic would never commit.
 *
 * - A hold only refuses commands before their snapshot. Isolation does not depend on it, so it lives in memory, and a
 *   new leader does not know it.
 * - To a writer it is like a pessimistic lock: a commit fails with a conflict, and a lock request waits.
 * - A transaction that had locks before the hold began passes. The holder may be one, or may wait for one, and of two
 *   holders only the later one yields.
 * - The deadlock detector does not see these waits. A hold ends with the lease of its retry at the latest.
 */
import { type KeyRange, keyInRange, type Timers } from "../../../base/index.js";
import { keyToRaw, mayBeInternalKey } from "../../../format/codec/index.js";
import { RANGE_HOLD_MS_MAX } from "../../../rpc/link/index.js";
import type { Command, Obstacle } from "./key_holds.js";

/** Each write is compared with all held ranges. Beyond so many, no further range is held. */
const RANGES_MAX = 256;

export interface RangeHoldRequest {
  readonly startTs: bigint;
  /** A timestamp that the holder took after its locks. */
  readonly sinceTs: bigint;
  readonly holdMs: number;
  /** Encoded. */
  readonly ranges: readonly KeyRange[];
}

interface RangeHold extends RangeHoldRequest {
  readonly delayed: Set<() => void>;
  readonly cancelTimer: () => void;
}

export class RangeHolds {
  /** By start_ts. */
  private readonly holds = new Map<bigint, RangeHold>();
  private rangeCount = 0;

  constructor(private readonly timers: Timers) {}

  get isEmpty(): boolean {
    return this.holds.size === 0;
  }

  /** Replaces the hold of a transaction. Without ranges, it only ends that hold. */
  set(request: RangeHoldRequest): void {
    const { holdMs, ranges, startTs } = request;
    this.end(startTs);
    if (ranges.length === 0 || this.rangeCount + ranges.length > RANGES_MAX) return;
    const cancelTimer = this.timers.after(Math.min(holdMs, RANGE_HOLD_MS_MAX), () => this.end(startTs));
    this.holds.set(startTs, { delayed: new Set(), cancelTimer, ...request });
    this.rangeCount += ranges.length;
  }

  /** Returns the hold to which a command on `keys` must yield. TiKV's clients never do, as on TiKV. */
  obstacle({ ctx, request }: Command, keys: readonly Uint8Array[]): Obstacle | undefined {
    const isPrewrite = request.kind === "prewrite";
    if (!ctx.isOwnClient || !(isPrewrite || request.kind === "acquirePessimisticLock")) return undefined;
    const hasLocks = isPrewrite ? request.forUpdateTs > 0n : !request.isFirstLock;
    for (const { delayed, ranges, sinceTs, startTs } of this.holds.values()) {
      if (hasLocks && request.startTs <= sinceTs) continue;
      // A lock promises that its key can be committed, and a scan passes over the keys of queues and locks.
      const isHeld = (key: Uint8Array, i: number): boolean =>
        ranges.some(({ end, start }) => keyInRange(key, start, end)) &&
        !(isPrewrite && hasLocks && request.mutations[i]?.pessimisticAction === "doPessimisticCheck") &&
        !mayBeInternalKey(keyToRaw(key));
      const key = keys.find(isHeld);
      if (key !== undefined) return { key, startTs, delayed };
    }
    return undefined;
  }

  close(): void {
    for (const startTs of this.holds.keys()) this.end(startTs);
  }

  private end(startTs: bigint): void {
    const hold = this.holds.get(startTs);
    if (hold === undefined) return;
    this.holds.delete(startTs);
    this.rangeCount -= hold.ranges.length;
    hold.cancelTimer();
    for (const answer of hold.delayed) answer();
  }
}
