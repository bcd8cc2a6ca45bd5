/**
 * Decides when a watch asks its stores to advance. A store that has no writes stops sending resolved timestamps, so an
 * expiry would go unnoticed, and the checkpoint would fall behind GC. Pure; times are lease times (../lease_time.ts).
 *
 * So an idle watch reports an expiry within about a tick, or within `cdc.min-ts-interval` if that is longer. After the
 * machine was suspended it can take 10 s, and the time of the suspension adds to the checkpoint's age.
 */
import { TS_MAX, tsPhysical } from "../../format/codec/index.js";
import { DUE_LOOK_MS } from "../lease_time.js";

export const TICK_MS = 1000;
/**
 * A watch does not ask if its position has moved within this time. It is just below a tick, so that every tick can ask.
 */
const STILL_MIN_MS = 0.9 * TICK_MS;
/**
 * For this long after the program has received a change or read the checkpoint, the checkpoint advances at each tick.
 */
const EAGER_MS = 10_000;
/**
 * The longest that an unused checkpoint stands still. It is long, because each advance makes an idle PD write, but well
 * below the default GC life time.
 */
const CHECKPOINT_AGE_MAX_MS = 60_000;

export class AdvancePace {
  readonly #keepsCheckpoint: boolean;
  #movedMs: number;
  #usedMs: number;
  /** An upper bound for how far PD's time was ahead of lease time when the watch last took a timestamp. */
  #pdLeadMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: number, keepsCheckpoint: boolean) {
    this.#keepsCheckpoint = keepsCheckpoint;
    this.#movedMs = nowMs;
    this.#usedMs = nowMs;
  }

  onMoved(nowMs: number): void {
    this.#movedMs = nowMs;
  }

  /** Records a timestamp from PD that was requested at `askedMs`. */
  onTimestamp(ts: bigint, askedMs: number): void {
    this.#pdLeadMs = Number(tsPhysical(ts)) - askedMs;
  }

  /** Records that the program has received a change, or has read the checkpoint. */
  onUsed(nowMs: number): void {
    this.#usedMs = nowMs;
  }

  /** Returns the time until the next check, or 0 if the watch should ask now. For `dueTs` see Timeline. */
  waitMs(nowMs: number, position: bigint, dueTs: bigint): number {
    const ageMaxMs = nowMs - this.#usedMs < EAGER_MS ? 0 : CHECKPOINT_AGE_MAX_MS;
    // The position alone would underestimate PD's time if it has arrived late, as in a program that blocks its thread.
    const movedAtPdMs = Math.max(Number(tsPhysical(position)), this.#movedMs + this.#pdLeadMs);
    const dueMs = dueTs === TS_MAX ? Infinity : Number(tsPhysical(dueTs)) - movedAtPdMs + 1;
    const stillMaxMs = Math.max(STILL_MIN_MS, Math.min(dueMs, this.#keepsCheckpoint ? ageMaxMs : Infinity));
    const leftMs = Math.max(0, this.#movedMs + stillMaxMs - nowMs);
    return dueMs === Infinity ? leftMs : Math.min(leftMs, DUE_LOOK_MS);
  }
}
