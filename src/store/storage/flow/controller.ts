/**
 * Slows writes down when the engine falls behind. Memtables that wait for a flush and files in
 * level 0 limit the rate; bytes that wait for compaction cause a share of the writes to be refused.
 * The engine itself would stall all writes, including Raft's log and the deletes that would help.
 * Pure: the driver (limiter.ts) ticks it once a second.
 * Source: tikv src/storage/txn/flow_controller/singleton_flow_controller.rs; the steps are ours.
 */
import { assert, GIB } from "../../../base/index.js";
import type { EnginePressure } from "../../../engine/index.js";

export interface FlowControlOptions {
  /** storage.flow-control.enable */
  readonly enabled: boolean;
  /** storage.flow-control.memtables-threshold: memtables that wait to be flushed. */
  readonly memtablesMax: number;
  /** storage.flow-control.l0-files-threshold */
  readonly level0FilesMax: number;
  /**
   * storage.flow-control.soft-pending-compaction-bytes-limit: from here on some writes are refused.
   */
  readonly pendingCompactionSoftBytes: number;
  /**
   * storage.flow-control.hard-pending-compaction-bytes-limit: from here on all writes are refused.
   */
  readonly pendingCompactionHardBytes: number;
}

/** What a tick did; labels of tikv_scheduler_throttle_action_total. */
export type FlowAction = "init" | "down" | "keep" | "up" | "end" | "none";

const TICK_MS = 1000;
/** Ticks whose flow is remembered; the first limit is computed from them. */
const HISTORY_TICKS = 30;
const HISTORY_PERCENTILE = 0.9;
const RATE_MIN = 64 * 1024;
const RATE_MAX = GIB;
const STEP_DOWN = 0.8;
const STEP_UP = 1.1;
/** Ticks without excess after which the limit ends, whatever the flow. */
const CALM_TICKS_MAX = 60;
/** Weight of the old share of refused writes at each tick. */
const REFUSED_SMOOTHING = 0.5;

/** Rates in bytes a second, times in monotonic milliseconds. */
export class FlowController {
  /** Share of the writes that are refused, 0 to 1. */
  refusedShare = 0;
  /** Bytes a second at the last tick. */
  flow = 0;
  readonly actions: Record<FlowAction, number> = {
    init: 0,
    down: 0,
    keep: 0,
    up: 0,
    end: 0,
    none: 0,
  };
  private limit: number | undefined;
  private passedBytes = 0;
  private tickedMs: number | undefined;
  private readonly history: number[] = [];
  private calmTicks = 0;
  private excessBefore = 0;
  /** When the bytes admitted so far will have been written, at the limit's rate. */
  private freeMs = 0;
  /** Sums up `refusedShare`; each time it reaches 1, a write is refused. Needs no random source. */
  private owed = 0;

  constructor(private readonly options: FlowControlOptions) {
    const { pendingCompactionHardBytes, pendingCompactionSoftBytes } = options;
    assert(pendingCompactionHardBytes >= pendingCompactionSoftBytes, "the soft limit comes first");
  }

  /** Bytes a second; undefined = writes are not slowed down. */
  get rateLimit(): number | undefined {
    return this.limit;
  }

  /** Adapts rate and share to the state of the engine; called once a second. */
  tick(pressure: EnginePressure, nowMs: number): FlowAction {
    const elapsedMs = this.tickedMs === undefined ? TICK_MS : Math.max(1, nowMs - this.tickedMs);
    this.tickedMs = nowMs;
    this.flow = (this.passedBytes * 1000) / elapsedMs;
    this.passedBytes = 0;
    if (this.flow > 0) {
      this.history.push(this.flow);
      if (this.history.length > HISTORY_TICKS) this.history.shift();
    }
    this.refusedShare = this.shareOf(pressure.pendingCompactionBytes);
    const action = this.adjust(this.excessOf(pressure), nowMs);
    this.actions[action]++;
    return action;
  }

  /** Ends the limit and the refusals, as when flow control is switched off. */
  lift(): void {
    this.limit = undefined;
    this.refusedShare = 0;
  }

  /** Counts bytes that are written while there is no limit. */
  count(bytes: number): void {
    assert(this.limit === undefined, "with a limit, bytes are consumed");
    this.passedBytes += bytes;
  }

  /**
   * Takes `bytes` from the limit. Returns for how many milliseconds the write must wait; undefined:
   * for longer than `waitMaxMs`, and nothing was taken.
   */
  consume(bytes: number, nowMs: number, waitMaxMs: number): number | undefined {
    assert(this.limit !== undefined, "without a limit bytes are counted");
    const startMs = Math.max(this.freeMs, nowMs);
    if (startMs - nowMs > waitMaxMs) return undefined;
    this.freeMs = startMs + (bytes * 1000) / this.limit;
    this.passedBytes += bytes;
    return startMs - nowMs;
  }

  /** Whether to refuse the current write; of many writes, `refusedShare` are refused. */
  refuses(): boolean {
    this.owed += this.refusedShare;
    if (this.owed < 1) return false;
    this.owed -= 1;
    return true;
  }

  /** Logarithmic, as in TiKV: the two limits lie far apart, and the share must matter early. */
  private shareOf(pendingBytes: number): number {
    const { pendingCompactionHardBytes: hard, pendingCompactionSoftBytes: soft } = this.options;
    if (pendingBytes < soft || pendingBytes === 0) return 0;
    if (pendingBytes >= hard) return 1;
    const share = Math.log2(pendingBytes / soft) / Math.log2(hard / soft);
    if (this.refusedShare === 0) return share;
    return REFUSED_SMOOTHING * this.refusedShare + (1 - REFUSED_SMOOTHING) * share;
  }

  /** Returns how far the worse of the two is above its threshold; 0 = none is. */
  private excessOf({ immutableMemtables, level0Files }: EnginePressure): number {
    const { level0FilesMax, memtablesMax } = this.options;
    return Math.max(0, immutableMemtables / memtablesMax - 1, level0Files / level0FilesMax - 1);
  }

  private adjust(excess: number, nowMs: number): FlowAction {
    const { limit } = this;
    const before = this.excessBefore;
    this.excessBefore = excess;
    this.calmTicks = excess > 0 ? 0 : this.calmTicks + 1;
    if (limit === undefined) {
      if (excess === 0) return "none";
      this.limit = clampRate(this.usualFlow());
      this.freeMs = nowMs;
      return "init";
    }
    if (excess > 0) {
      // The excess is already falling: a lower limit would only slow writes down.
      if (excess < before) return "keep";
      this.limit = clampRate(limit * STEP_DOWN);
      return "down";
    }
    const isFarAbove = limit >= RATE_MAX || limit > 2 * Math.max(0, ...this.history);
    if (isFarAbove || this.calmTicks >= CALM_TICKS_MAX) {
      this.limit = undefined;
      return "end";
    }
    this.limit = clampRate(limit * STEP_UP);
    return "up";
  }

  /** Returns a high percentile of the recent flow. */
  private usualFlow(): number {
    if (this.history.length === 0) return RATE_MAX;
    const sorted = [...this.history].sort((a, b) => a - b);
    return sorted[Math.floor((sorted.length - 1) * HISTORY_PERCENTILE)] as number;
  }
}

function clampRate(rate: number): number {
  return Math.min(RATE_MAX, Math.max(RATE_MIN, rate));
}
