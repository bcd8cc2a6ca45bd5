/**
 * Serves timestamp requests in order from an oracle: a step machine. In: requests, ticks, "saved".
 * Out: answers, and at most one window to persist at a time. PURE; the driver is server/tso.ts.
 */
import { assert, LIMITS } from "../../base/index.js";
import { type Timestamp, TimestampOracle } from "./oracle.js";

/** Default milliseconds of a step of physical time, and between ticks (tso-update-physical-interval). */
export const TSO_UPDATE_INTERVAL_MS = 50;
/**
 * Ticks after which a request that could not be served is refused. Source: pd maxRetryCount. Ticks during a save do
 * not count: each idle period ends with a save, and clients do not retry a refusal.
 */
const RETRY_TICKS_MAX = 10;

export type TsoAnswer =
  { readonly kind: "ok"; readonly timestamp: Timestamp } | { readonly kind: "refused"; readonly message: string };

/** `T` is the caller's token of a request; answers come in the order of requests. */
export interface TsoEffects<T> {
  readonly answers: { readonly token: T; readonly answer: TsoAnswer }[];
  /** End of the window to persist; then call `saved` with it. */
  save: number | undefined;
}

export interface TsoAllocatorMetrics {
  requests: number;
  timestamps: number;
  waits: number;
  refused: number;
  saves: number;
}

export interface TsoAllocatorOptions {
  /** Requests that may wait; more are refused. */
  readonly pendingMax: number;
  /** Milliseconds of physical time that one save makes available. */
  readonly saveIntervalMs: number;
}

interface Waiting<T> {
  readonly token: T;
  readonly count: number;
  /**
   * Its timestamps are not older: the time of its arrival, or a step before. The time of the answer would not do,
   * because each save may take longer than its window.
   */
  readonly leastMs: number;
  ticks: number;
}

export class TsoAllocator<T> {
  readonly metrics: TsoAllocatorMetrics = {
    requests: 0,
    timestamps: 0,
    waits: 0,
    refused: 0,
    saves: 0,
  };
  private readonly oracle: TimestampOracle;
  private readonly pendingMax: number;
  /** Invariant: served strictly first to last. Bounded by pendingMax; more are refused. */
  private readonly waiting: Waiting<T>[] = [];
  private last: Timestamp = { physical: 0, logical: 0 };
  private saving = false;
  private hasSaveFailed = false;
  private isClosed = false;

  /** `savedMs` is the end of the window persisted last, 0 if none. */
  constructor(savedMs: number, options: TsoAllocatorOptions) {
    this.oracle = new TimestampOracle(savedMs, options.saveIntervalMs);
    this.pendingMax = options.pendingMax;
  }

  /** End of the window that is persisted. */
  get windowEndMs(): number {
    return this.oracle.windowEndMs;
  }

  get hasWaiting(): boolean {
    return this.waiting.length > 0;
  }

  /** The largest timestamp that it has given. */
  get newest(): Timestamp {
    return this.last;
  }

  /** Whether a window has been asked for, and is not persisted yet. */
  get isSaving(): boolean {
    return this.saving;
  }

  /** Gives no timestamp below `ms` from now on; requests wait for a window beyond it. */
  skipTo(ms: number): void {
    this.oracle.skipTo(ms);
  }

  /** Asks for the first window. Requests wait until it is saved. See `TimestampOracle.sync`. */
  start(nowMs: number, wallMs = nowMs, usedMs = this.windowEndMs): TsoEffects<T> {
    const effects = noEffects<T>();
    this.perform(this.oracle.sync(nowMs, wallMs, usedMs), effects);
    return effects;
  }

  /** Gives no more timestamps. Returns a millisecond above all that it has given. */
  close(nowMs: number): number {
    this.isClosed = true;
    return Math.max(this.last.physical, Math.floor(nowMs)) + 1;
  }

  /** Takes a request for `count` timestamps. The time moves on to `nowMs` only if it is before `leastMs`. */
  request(token: T, count: number, nowMs: number, leastMs: number): TsoEffects<T> {
    const effects = noEffects<T>();
    this.metrics.requests++;
    if (count <= 0) {
      this.refuse(token, "tso count should be positive", effects);
    } else if (count >= LIMITS.tsoLogicalMax) {
      this.refuse(token, `tso count ${count} exceeds ${LIMITS.tsoLogicalMax - 1}`, effects);
    } else if (this.waiting.length >= this.pendingMax) {
      this.refuse(token, "too many timestamp requests wait", effects);
    } else {
      this.waiting.push({ token, count, leastMs, ticks: 0 });
      this.serve(nowMs, effects);
    }
    return effects;
  }

  /** Follows the clock; call it every TSO_UPDATE_INTERVAL_MS while requests wait. */
  tick(nowMs: number): TsoEffects<T> {
    const effects = noEffects<T>();
    if (!this.saving || this.hasSaveFailed) for (const request of this.waiting) request.ticks++;
    if (this.oracle.ready) this.perform(this.oracle.update(nowMs), effects);
    this.serve(nowMs, effects);
    while ((this.waiting[0]?.ticks ?? 0) > RETRY_TICKS_MAX) {
      const request = this.waiting.shift() as Waiting<T>;
      this.refuse(request.token, "maximum number of retries exceeded", effects);
    }
    return effects;
  }

  /** The window that was asked for last is persisted, which took `tookMs`. */
  saved(untilMs: number, nowMs: number, tookMs = 0): TsoEffects<T> {
    assert(this.saving, "only a window that was asked for is saved");
    const effects = noEffects<T>();
    this.saving = false;
    this.oracle.saved(untilMs, tookMs);
    // The time has moved only to the end of the last window. Only a request or a tick asks for a further save.
    this.oracle.catchUp(nowMs);
    this.serve(nowMs, effects);
    return effects;
  }

  /** The window that was asked for last will never be persisted, and no other is asked for. */
  saveFailed(): void {
    this.hasSaveFailed = true;
  }

  private serve(nowMs: number, effects: TsoEffects<T>): void {
    if (this.isClosed || !this.oracle.ready) return;
    for (let next = this.waiting[0]; next !== undefined; next = this.waiting[0]) {
      let timestamp = this.oracle.generate(next.count, next.leastMs);
      if (timestamp === undefined) {
        this.perform(this.oracle.catchUp(nowMs), effects);
        timestamp = this.oracle.generate(next.count, next.leastMs);
      }
      if (timestamp === undefined) {
        this.metrics.waits++;
        return;
      }
      this.follow(timestamp, next.count);
      this.waiting.shift();
      this.metrics.timestamps += next.count;
      effects.answers.push({ token: next.token, answer: { kind: "ok", timestamp } });
    }
  }

  private follow(timestamp: Timestamp, count: number): void {
    const { logical, physical } = this.last;
    const isLater =
      timestamp.physical > physical || (timestamp.physical === physical && timestamp.logical - count >= logical);
    assert(isLater, "each block of timestamps lies after the one before");
    assert(timestamp.physical < this.windowEndMs, "a timestamp lies inside the saved window");
    this.last = timestamp;
  }

  private perform(untilMs: number | undefined, effects: TsoEffects<T>): void {
    // One window is saved at a time, so that its end never goes back on disk.
    if (untilMs === undefined || this.saving) return;
    assert(untilMs > this.windowEndMs, "no window is written that ends before the one on disk");
    this.saving = true;
    this.metrics.saves++;
    effects.save = untilMs;
  }

  private refuse(token: T, reason: string, effects: TsoEffects<T>): void {
    this.metrics.refused++;
    const message = `generate timestamp failed, ${reason}`;
    effects.answers.push({ token, answer: { kind: "refused", message } });
  }
}

function noEffects<T>(): TsoEffects<T> {
  return { answers: [], save: undefined };
}
