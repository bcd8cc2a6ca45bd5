/**
 * Keeps writers out of what a serializable retry reads. No lock on keys can do that, because a write may add a key, and
 * a range may have millions. Without it, a report on a table under traffic would never commit.
 *
 * - A hold only refuses commands before their snapshot. Isolation does not depend on it, so it lives in memory, and a
 *   new leader does not know it.
 * - To a writer it is like a pessimistic lock: a commit fails with a conflict, and a lock request waits.
 * - A lock request may ask to learn of a long hold at once, so that it can give up its other locks.
 * - The holder names the transactions that pass: those that had a lock in its ranges, and for whose end it waits.
 * - Holds that follow or overlap each other must give their writers a turn.
 * - It ends before a key expires at which it has refused a writer, because a delayed renewal would lose its value.
 * - Once it has refused a pessimistic function, it ends by the age of HOLD_PATIENCE_MS, which is below lockWaitMs.
 * - The deadlock detector does not see these waits. A hold ends with the lease of its retry at the latest.
 */
import {
  type Clock,
  compareBytes,
  type KeyRange,
  keyInRange,
  latin1,
  lowerBound,
  MIB,
  RecentMap,
  type Timers,
} from "../../../base/index.js";
import { keyToRaw, mayBeInternalKey, tsPhysical } from "../../../format/codec/index.js";
import { HOLD_PATIENCE_MS, RANGE_HOLD_MS_MAX, type RangeHold } from "../../../rpc/link/index.js";
import type { Command, Obstacle } from "./key_holds.js";

/** Each write is looked up in every hold. Beyond these bounds, no further hold is taken. */
const HOLDS_MAX = 256;
const BYTES_MAX = 16 * MIB;
const REFUSED_MAX = 256;
/** About the memory of a range without its keys, and of a transaction that passes. */
const ENTRY_BYTES = 256;
/** The keys whose expiry one refusal looks up, and one hold remembers. */
const LOOKUPS = { atOnce: 64, inAll: 4096 };
/** Allows for the writer's next request, and for a clock that differs from PD's. It is at most half the key's life. */
const EXPIRY_MARGIN_MS = 1000;
/**
 * Once holds have delayed writers for `afterMs`, the time of a further one there counts from the start of that delay.
 * If too little is left, it ends with one of them, or must wait. After them, none begins for `ms`.
 */
const TURN = { afterMs: 1000, ms: 100 };

/** A refused prewrite does not wait here. */
const PREWRITE_WAITS = { longHoldMs: Infinity, patienceMs: Infinity };

/** Its ranges are encoded. */
export type RangeHoldRequest = Omit<RangeHold, "context">;

/** A hold ends with `joined`, a start_ts, or at `endMs` at the latest. */
interface Limit {
  readonly joined?: bigint;
  readonly endMs?: number;
}

interface Hold {
  readonly ranges: readonly KeyRange[];
  readonly passing: ReadonlySet<bigint>;
  readonly bytes: number;
  readonly delayed: Set<() => void>;
  readonly beganMs: number;
  readonly expectedEndMs: number;
  /** When its timer ends it. */
  endMs: number;
  /** The encoded keys whose expiry it has looked up. */
  readonly known: Set<string>;
  limit: Limit;
  /** When it first refused a writer, or one of the holds that it has followed did. */
  delayingSinceMs: number;
  lastRefusalMs: number;
  /** The start_ts of the lock requests that it has refused. Their turn ends early once all have asked again. */
  readonly refused: Set<bigint>;
  /** An ended hold stays for the writers' turn. */
  readonly isEnded: boolean;
  cancelTimer: () => void;
}

interface RangeHoldsDeps<Context> {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Returns when the value of an encoded key expires; 0n if it does not, and undefined if the read has failed. */
  readonly expiryOf: (ctx: Context, key: Uint8Array) => Promise<bigint | undefined>;
}

/** Returns the first of the sorted `ranges` that ends after `key`. */
function rangeFrom(ranges: readonly KeyRange[], key: Uint8Array): KeyRange | undefined {
  return ranges[lowerBound(ranges, ({ end }) => end.length > 0 && compareBytes(end, key) <= 0)];
}

export class RangeHolds<Context extends Command["ctx"]> {
  /** By start_ts. */
  private readonly holds = new Map<bigint, Hold>();
  /** For the holds whose time has run out, how many transactions passed. Their clients still renew them. */
  private readonly ended = new RecentMap<bigint, number>(HOLDS_MAX);

  constructor(private readonly deps: RangeHoldsDeps<Context>) {}

  get isEmpty(): boolean {
    return this.holds.size === 0;
  }

  /**
   * Replaces the hold of a transaction. Without ranges, it only ends that hold. Returns false if it is the turn of the
   * writers, so that the transaction should ask again.
   */
  set(request: RangeHoldRequest): boolean {
    const { expectedMs, holdMs, passing, ranges, startTs } = request;
    const old = this.holds.get(startTs);
    if (ranges.length === 0) {
      if (old !== undefined) this.end(startTs, old);
      return true;
    }
    // A hold that names a further writer may have been ended by that one, and so begins again.
    if (this.ended.get(startTs) === passing.length + 1) return true;
    const isRenewal = old !== undefined && !old.isEnded;
    const { clock } = this.deps;
    const others = isRenewal ? [] : this.delaying(ranges);
    const delayingSinceMs = Math.min(
      isRenewal ? old.delayingSinceMs : Infinity,
      ...others.map(([, it]) => it.delayingSinceMs),
    );
    const limit = isRenewal ? old.limit : this.limitOf(request, others, delayingSinceMs);
    if (limit === undefined) return false;
    this.remove(startTs);
    const keyBytes = ranges.reduce((sum, { end, start }) => sum + start.length + end.length, 0);
    const bytes = keyBytes + ENTRY_BYTES * (ranges.length + passing.length);
    const allBytes = [...this.holds.values()].reduce((sum, other) => sum + other.bytes, bytes);
    if (this.holds.size >= HOLDS_MAX || allBytes > BYTES_MAX) return true;
    const leftMs = Math.max(0, Math.min(holdMs, RANGE_HOLD_MS_MAX, (limit.endMs ?? Infinity) - clock.monotonicMs()));
    const cancelTimer = this.deps.timers.after(leftMs, () => this.expire(startTs, hold));
    const hold: Hold = {
      ranges,
      passing: new Set([startTs, ...passing]),
      bytes,
      delayed: new Set(),
      beganMs: isRenewal ? old.beganMs : clock.monotonicMs(),
      expectedEndMs: clock.monotonicMs() + expectedMs,
      endMs: clock.monotonicMs() + leftMs,
      known: new Set(),
      limit,
      delayingSinceMs,
      lastRefusalMs: isRenewal ? old.lastRefusalMs : -Infinity,
      refused: isRenewal ? old.refused : new Set(),
      isEnded: false,
      cancelTimer,
    };
    this.holds.set(startTs, hold);
    return true;
  }

  /** Returns the hold to which a command on `keys` must yield. TiKV's clients never do, as on TiKV. */
  obstacle({ ctx, request }: Command & { readonly ctx: Context }, keys: readonly Uint8Array[]): Obstacle | undefined {
    const isPrewrite = request.kind === "prewrite";
    if (!ctx.isOwnClient || !(isPrewrite || request.kind === "acquirePessimisticLock")) return undefined;
    // A lock promises that its key can be committed.
    const isLocked = (i: number): boolean =>
      isPrewrite && request.forUpdateTs > 0n && request.mutations[i]?.pessimisticAction === "doPessimisticCheck";
    let first: Obstacle | undefined;
    // Each hold in its way must learn how long the writer can wait.
    for (const [startTs, hold] of this.holds) {
      if (hold.isEnded && hold.refused.delete(request.startTs) && hold.refused.size === 0) this.remove(startTs);
      if (hold.isEnded || hold.passing.has(request.startTs)) continue;
      const held = keys.filter((it, i) => {
        const range = rangeFrom(hold.ranges, it);
        // A scan passes over the keys of queues and locks.
        return range && keyInRange(it, range.start, range.end) && !isLocked(i) && !mayBeInternalKey(keyToRaw(it));
      });
      const [key] = held;
      if (key === undefined) continue;
      const unknown = held.filter((it) => !hold.known.has(latin1(it)));
      for (const it of unknown.slice(0, LOOKUPS.atOnce)) void this.lookUp(startTs, hold.known, ctx, it);
      if (!isPrewrite && hold.refused.size < REFUSED_MAX) hold.refused.add(request.startTs);
      const nowMs = this.deps.clock.monotonicMs();
      hold.lastRefusalMs = nowMs;
      hold.delayingSinceMs = Math.min(hold.delayingSinceMs, nowMs);
      const { longHoldMs = Infinity, patienceMs = HOLD_PATIENCE_MS } = isPrewrite ? PREWRITE_WAITS : request;
      // Others may have waited for that writer's locks since the hold began.
      const allowedMs = patienceMs > HOLD_PATIENCE_MS ? Infinity : hold.beganMs + HOLD_PATIENCE_MS - nowMs;
      this.endWithin(startTs, hold, Math.min(patienceMs, allowedMs));
      const rangeWaitMs = hold.expectedEndMs - nowMs > longHoldMs ? 0 : longHoldMs;
      first ??= { key, startTs, delayed: hold.delayed, rangeWaitMs };
    }
    return first;
  }

  close(): void {
    for (const startTs of this.holds.keys()) this.remove(startTs);
  }

  /** Ends the hold in time for the renewal of a key. */
  private async lookUp(startTs: bigint, known: Set<string>, ctx: Context, key: Uint8Array): Promise<void> {
    const [{ clock, expiryOf }, name] = [this.deps, latin1(key)];
    if (known.size >= LOOKUPS.inAll) known.clear();
    known.add(name);
    const expiresTs = await expiryOf(ctx, new Uint8Array(key));
    if (expiresTs === undefined) known.delete(name);
    const lifeMs = Number(tsPhysical(expiresTs ?? 0n)) - clock.nowMs();
    const hold = this.holds.get(startTs);
    if (hold === undefined || hold.isEnded || lifeMs <= 0) return;
    this.endWithin(startTs, hold, lifeMs - Math.min(EXPIRY_MARGIN_MS, lifeMs / 2));
  }

  /** If the holder expects to need more than `ms`, it would lose anyway, so its hold ends now. */
  private endWithin(startTs: bigint, hold: Hold, ms: number): void {
    const { clock, timers } = this.deps;
    const nowMs = clock.monotonicMs();
    const endMs = Math.min(
      hold.limit.endMs ?? Infinity,
      nowMs + ms > Math.max(nowMs, hold.expectedEndMs) ? nowMs + ms : nowMs,
    );
    hold.limit = { ...hold.limit, endMs };
    if (endMs >= hold.endMs) return;
    hold.endMs = endMs;
    hold.cancelTimer();
    hold.cancelTimer = timers.after(endMs - nowMs, () => this.expire(startTs, hold));
  }

  private expire(startTs: bigint, hold: Hold): void {
    this.ended.set(startTs, hold.passing.size);
    this.end(startTs, hold);
  }

  /** Returns undefined if the hold must wait for the turn of the writers, whom `others` have delayed. */
  private limitOf(request: RangeHoldRequest, others: readonly [bigint, Hold][], sinceMs: number): Limit | undefined {
    const [{ clock }, { expectedMs, holdMs }] = [this.deps, request];
    const delayMs = clock.monotonicMs() - sinceMs;
    if (delayMs <= TURN.afterMs) return {};
    if (delayMs + expectedMs < holdMs && others.some(([, it]) => !it.isEnded)) return { endMs: sinceMs + holdMs };
    const lasts = (it: Hold): boolean => expectedMs <= Math.max(TURN.afterMs, it.expectedEndMs - clock.monotonicMs());
    const joined = others.find(([, it]) => !it.isEnded && lasts(it))?.[0];
    return joined === undefined ? undefined : { joined };
  }

  /** Returns the holds that overlap `ranges` and have delayed writers. */
  private delaying(ranges: readonly KeyRange[]): [bigint, Hold][] {
    const overlaps = (hold: Hold, { end, start }: KeyRange): boolean => {
      const held = rangeFrom(hold.ranges, start);
      return held !== undefined && (end.length === 0 || compareBytes(held.start, end) < 0);
    };
    return [...this.holds].filter(
      ([, it]) => it.delayingSinceMs < Infinity && ranges.some((range) => overlaps(it, range)),
    );
  }

  private end(startTs: bigint, hold: Hold): void {
    if (hold.isEnded) return;
    const hasWriters = hold.delayed.size > 0 || this.deps.clock.monotonicMs() - hold.lastRefusalMs < TURN.ms;
    this.remove(startTs);
    for (const [otherTs, other] of [...this.holds]) if (other.limit.joined === startTs) this.expire(otherTs, other);
    if (!hasWriters) return;
    const cancelTimer = this.deps.timers.after(TURN.ms, () => this.remove(startTs));
    this.holds.set(startTs, { ...hold, isEnded: true, cancelTimer });
  }

  private remove(startTs: bigint): void {
    const hold = this.holds.get(startTs);
    if (hold === undefined) return;
    this.holds.delete(startTs);
    hold.cancelTimer();
    for (const answer of hold.delayed) answer();
  }
}
