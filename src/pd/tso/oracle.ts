/**
 * Timestamp arithmetic: (physical ms, logical) pairs that only grow, and the window that is
 * persisted before any timestamp of it is given. PURE; time comes in as `nowMs`.
 * Source: pd pkg/tso/tso.go.
 *
 * Why the window: PD loses its memory. After a crash the next process starts above the persisted
 * end, so it can never give a timestamp twice, even if the clock went back meanwhile.
 *
 * That puts the next process ahead of the clock, and keys expire by timestamps. So that crashes do not
 * add up, a process that starts ahead saves narrower windows, and widens them as the clock catches up.
 */

import { assert, LIMITS } from "../../base/index.js";
import { composeTsUnchecked } from "../../format/codec/index.js";
import { PACE_AHEAD } from "./physical_clock.js";

/** Default milliseconds of physical time that one save makes available (tso-save-interval). */
export const TSO_SAVE_INTERVAL_MS = 5000;
/** Differences up to this are not worth an update (updateTimestampGuard). */
const GUARD_MS = 1;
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

/** What a move of the clock needs: nothing, or a persisted window first. */
export type OracleStep = { readonly kind: "done" } | { readonly kind: "save"; readonly untilMs: number };

export class TimestampOracle {
  /** Invariant: once synced, physical < savedMs: no timestamp at or above the persisted end. */
  private physical = 0;
  private logical = 0;
  private savedMs: number;
  private readonly saveIntervalMs: number;
  private nextPhysical = 0;
  /** No timestamp is given below this millisecond. */
  private floorMs = 0;
  private synced = false;
  /** Where the first window begins, and its width. */
  private first = { physical: 0, widthMs: 0 };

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
   * Starts above `usedMs`, beyond which earlier processes have given nothing. `wallMs` is the wall
   * clock, which may be behind `nowMs`.
   */
  sync(nowMs: number, wallMs: number, usedMs: number): OracleStep {
    assert(!this.synced, "an oracle is synced once");
    this.nextPhysical = Math.max(Math.floor(nowMs), usedMs + GUARD_MS);
    const aheadMs = this.nextPhysical - Math.floor(wallMs);
    const widthMs = Math.max(WINDOW_MIN_MS, this.saveIntervalMs - aheadMs);
    this.first = { physical: this.nextPhysical, widthMs };
    return this.nextWindow();
  }

  /** The end always grows, even if the last process gave its window back: that voids its note. */
  private nextWindow(): OracleStep {
    const caughtUpMs = Math.floor((this.nextPhysical - this.first.physical) * (1 - PACE_AHEAD));
    const widthMs = Math.min(this.saveIntervalMs, this.first.widthMs + caughtUpMs);
    return { kind: "save", untilMs: Math.max(this.nextPhysical + widthMs, this.savedMs + 1) };
  }

  /** Follows the clock: forward to now, or one step when the logical part is half used. */
  update(nowMs: number): OracleStep {
    const now = Math.floor(nowMs);
    if (now - this.physical > GUARD_MS) return this.moveTo(now);
    const halfUsed = this.logical > LIMITS.tsoLogicalMax / 2;
    return halfUsed ? this.moveTo(this.physical + 1) : { kind: "done" };
  }

  /**
   * Moves to the clock's millisecond if that is a later one. Unlike `update` it never runs ahead of
   * the clock, so it may be called for every request that finds no timestamps left.
   */
  catchUp(nowMs: number): OracleStep {
    const now = Math.floor(nowMs);
    return now > this.physical ? this.moveTo(now) : { kind: "done" };
  }

  private moveTo(physical: number): OracleStep {
    assert(this.synced, "an oracle is synced before it follows the clock");
    this.nextPhysical = physical;
    if (this.savedMs - this.nextPhysical <= GUARD_MS) return this.nextWindow();
    this.publish();
    return { kind: "done" };
  }

  /** Notes that the window up to `untilMs` is persisted; the move that asked for it takes place. */
  saved(untilMs: number): void {
    assert(untilMs > this.savedMs, "the timestamp window only grows");
    this.savedMs = untilMs;
    this.publish();
    this.synced = true;
  }

  /** Takes a block of `count` (1 .. 262,143); undefined when this millisecond cannot serve it. */
  generate(count: number): Timestamp | undefined {
    assert(this.synced, "no timestamp before the window is saved");
    assert(count >= 1, "a block of timestamps is not empty, or two requests would get the same");
    if (this.physical < this.floorMs) return undefined;
    if (this.logical + count >= LIMITS.tsoLogicalMax) return undefined;
    this.logical += count;
    return { physical: this.physical, logical: this.logical };
  }

  private publish(): void {
    assert(this.nextPhysical > this.physical, "physical time never goes back");
    assert(this.nextPhysical < this.savedMs, "the window is saved before it is used");
    this.physical = this.nextPhysical;
    this.logical = 0;
  }
}
