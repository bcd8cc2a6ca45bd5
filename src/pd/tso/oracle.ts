/**
 * Timestamp arithmetic: (physical ms, logical) pairs that only grow, and the window that is
 * persisted before any timestamp of it is given. PURE; time comes in as `nowMs`.
 * Source: pd pkg/tso/tso.go.
 *
 * Why the window: PD loses its memory. After a crash the next process starts above the persisted
 * end, so it can never give a timestamp twice, even if the clock went back meanwhile.
 *
 * Keys expire by timestamps, so that process first waits for the clock (server/tso.ts). If the wait would be too long,
 * it starts ahead. So that crashes do not add up, it then saves narrower windows, and widens them as the clock
 * catches up.
 */

import { assert, LIMITS } from "../../base/index.js";
import { composeTsUnchecked } from "../../format/codec/index.js";
import { PACE_AHEAD } from "./physical_clock.js";

/**
 * Default milliseconds of physical time that one save makes available (tso-save-interval). It equals the default lease,
 * so the window of a leader that has crashed ends about when its successor is elected.
 */
export const TSO_SAVE_INTERVAL_MS = 1500;
/** The distance that is kept from the end of a window (updateTimestampGuard). */
const GUARD_MS = 1;
/** A request asks for the next window when this share of one is left. Requests wait if the save takes longer. */
const RENEWAL_SHARE = 1 / 4;
/** After a slow save, a window is this many times as long as that save, so that the next save fits into its share. */
const WINDOW_SAVES = 5;
/** No window is stretched further, because a start after a crash waits for it. */
const STRETCHED_MAX_MS = 5000;
/** The narrowest window. A process takes longer to start, so the clock gains more than a crash skips. */
const WINDOW_MIN_MS = 50;

/** The largest timestamp of a block; the block is `logical - count + 1 .. logical`. */
export interface Timestamp {
  readonly physical: number;
  readonly logical: number;
}

/** Returns the 64-bit timestamp: physical << 18 | logical. */
export function timestampToU64(timestamp: Timestamp): bigint {
  return composeTsUnchecked(BigInt(timestamp.physical), BigInt(timestamp.logical));
}

export class TimestampOracle {
  /** Invariant: once synced, physical < savedMs: no timestamp at or above the persisted end. */
  private physical = 0;
  private logical = 0;
  private savedMs: number;
  private readonly saveIntervalMs: number;
  /** No timestamp is given below this millisecond. */
  private floorMs = 0;
  private synced = false;
  /** Where the first window begins, and how far that was ahead of the wall clock. */
  private first = { physical: 0, aheadMs: 0 };
  /** The width that the last save calls for. */
  private stretchedMs = 0;

  /** `savedMs` is the end of the window persisted last, 0 if none. */
  constructor(savedMs: number, saveIntervalMs: number) {
    this.savedMs = savedMs;
    this.saveIntervalMs = saveIntervalMs;
  }

  /** Whether timestamps can be given. */
  get ready(): boolean {
    return this.synced;
  }

  /** End of the window that is persisted. */
  get windowEndMs(): number {
    return this.savedMs;
  }

  /** Gives no timestamp below `ms` from now on; the caller's `nowMs` must have reached it too. */
  skipTo(ms: number): void {
    this.floorMs = Math.max(this.floorMs, ms);
  }

  /**
   * Starts above `usedMs`, beyond which earlier processes have given nothing; 0 if there were none. `wallMs` is the
   * wall clock, which may be behind `nowMs`. Returns the end of the window to persist.
   */
  sync(nowMs: number, wallMs: number, usedMs: number): number {
    assert(!this.synced, "an oracle is synced once");
    this.physical = Math.max(Math.floor(nowMs), usedMs === 0 ? 0 : usedMs + GUARD_MS);
    this.first = { physical: this.physical, aheadMs: this.physical - Math.floor(wallMs) };
    return this.windowFrom(this.physical);
  }

  private widthAt(ms: number): number {
    const caughtUpMs = Math.floor((ms - this.first.physical) * (1 - PACE_AHEAD));
    const fullMs = Math.max(this.saveIntervalMs, this.stretchedMs);
    return Math.min(fullMs, Math.max(WINDOW_MIN_MS, fullMs - this.first.aheadMs) + caughtUpMs);
  }

  /** The end always grows, even if the last process gave its window back: that voids its note. */
  private windowFrom(ms: number): number {
    return Math.max(ms + this.widthAt(ms), this.savedMs + 1);
  }

  /**
   * For a tick: moves forward to now, or one step when the logical part is half used. Returns the end of the next
   * window to persist, if this one is used up.
   */
  update(nowMs: number): number | undefined {
    const isHalfUsed = this.logical > LIMITS.tsoLogicalMax / 2;
    const ms = Math.max(Math.floor(nowMs), this.physical + (isHalfUsed ? 1 : 0));
    return this.moveTo(ms, GUARD_MS);
  }

  /** For a request: as `update`, but it never runs ahead of the clock, and asks for the next window early. */
  catchUp(nowMs: number): number | undefined {
    const ms = Math.max(Math.floor(nowMs), this.physical);
    return this.moveTo(ms, this.widthAt(ms) * RENEWAL_SHARE);
  }

  /** Moves as far towards `ms` as the persisted window reaches. */
  private moveTo(ms: number, leftMinMs: number): number | undefined {
    assert(this.synced, "an oracle is synced before it follows the clock");
    const physical = Math.min(ms, this.savedMs - 1);
    if (physical > this.physical) {
      this.physical = physical;
      this.logical = 0;
    }
    return this.savedMs - ms <= leftMinMs ? this.windowFrom(ms) : undefined;
  }

  /** Notes that the window up to `untilMs` is persisted, which took `tookMs`. */
  saved(untilMs: number, tookMs: number): void {
    assert(untilMs > this.savedMs, "the timestamp window only grows");
    assert(this.physical < untilMs, "the window is saved before it is used");
    this.savedMs = untilMs;
    this.stretchedMs = Math.min(STRETCHED_MAX_MS, Math.floor(tookMs * WINDOW_SAVES));
    this.synced = true;
  }

  /**
   * Takes a block of `count` (1 .. 262,143) that is not older than `leastMs`; undefined when this
   * millisecond cannot serve it.
   */
  generate(count: number, leastMs: number): Timestamp | undefined {
    assert(this.synced, "no timestamp before the window is saved");
    assert(count >= 1, "a block of timestamps is not empty, or two requests would get the same");
    if (this.physical < Math.max(this.floorMs, Math.floor(leastMs))) return undefined;
    if (this.logical + count >= LIMITS.tsoLogicalMax) return undefined;
    this.logical += count;
    return { physical: this.physical, logical: this.logical };
  }
}
