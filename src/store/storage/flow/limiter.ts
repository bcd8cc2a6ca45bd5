/**
 * Delays or refuses writes as the flow controller decides, and gives it the state of the engine
 * once a second. Deletes, and other writes that free something, always pass: locks that stay would
 * only cause more work.
 *
 * Bounds: a write waits at most 5 s and is then refused as busy; the write quota bounds how many
 * wait. A waiting write may be overtaken by one that frees something, or by one that arrives after
 * the limit has ended, unless both have places (../region/write_order.ts).
 */
import type { Clock, Timers } from "../../../base/index.js";
import type { EnginePressure } from "../../../engine/index.js";
import { busyFailure, closingFailure, type Failure } from "../errors.js";
import { type FlowAction, FlowController, type FlowControlOptions } from "./controller.js";

const TICK_MS = 1000;
const WAIT_MAX_MS = 5000;

export interface FlowLimiterDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly pressure: () => EnginePressure;
  /** Called for each write that must wait: for how long, milliseconds. */
  readonly onHeld: (waitedMs: number) => void;
}

/** The state for metrics. */
export interface FlowState {
  readonly pressure: EnginePressure;
  /** Bytes a second; undefined = no limit. */
  readonly rateLimit: number | undefined;
  readonly flow: number;
  readonly refusedShare: number;
  readonly actions: Readonly<Record<FlowAction, number>>;
}

export class FlowLimiter {
  private readonly controller: FlowController;
  /** Cancels the timer of each write that waits, and refuses the write. */
  private readonly held = new Set<() => void>();
  /** Undefined while nothing is written or held back. The next write starts the ticks again. */
  private cancelTick: (() => void) | undefined;
  private closed = false;

  constructor(
    private readonly options: FlowControlOptions,
    private readonly deps: FlowLimiterDeps,
  ) {
    this.controller = new FlowController(options);
  }

  /** Starts the ticks, if flow control is on. Call it again after the options have changed. */
  start(): void {
    if (this.options.enabled && this.cancelTick === undefined) this.tick(false);
  }

  /** Writes that wait. */
  get waiting(): number {
    return this.held.size;
  }

  state(): FlowState {
    const { actions, flow, rateLimit, refusedShare } = this.controller;
    return { pressure: this.deps.pressure(), actions, flow, rateLimit, refusedShare };
  }

  /**
   * Returns whether a write may go on now. If not, calls `decided` once: when it may, or with the
   * reason why it may not.
   */
  pass(bytes: number, frees: boolean, decided: (refused: Failure | undefined) => void): boolean {
    const waitMs = this.waitOf(bytes, frees);
    if (waitMs === undefined) {
      decided(busyFailure("flushes and compactions of the engine are behind"));
      return false;
    }
    if (waitMs <= 0) return true;
    this.deps.onHeld(waitMs);
    const refuse = (): void => {
      cancel();
      this.held.delete(refuse);
      decided(closingFailure());
    };
    const cancel = this.deps.timers.after(waitMs, () => {
      this.held.delete(refuse);
      decided(undefined);
    });
    this.held.add(refuse);
    return false;
  }

  /** Refuses the writes that wait, and stops the ticks. */
  close(): void {
    this.closed = true;
    this.cancelTick?.();
    for (const refuse of [...this.held]) refuse();
  }

  private waitOf(bytes: number, frees: boolean): number | undefined {
    if (frees || !this.options.enabled) return 0;
    if (this.cancelTick === undefined) this.tick(false);
    const { controller, deps } = this;
    if (controller.refuses()) return undefined;
    if (controller.rateLimit === undefined) {
      controller.count(bytes);
      return 0;
    }
    return controller.consume(bytes, deps.clock.monotonicMs(), WAIT_MAX_MS);
  }

  private tick(mayRest = true): void {
    this.cancelTick = undefined;
    if (this.closed) return;
    if (!this.options.enabled) {
      // A limit must not show in the metrics, nor come back with flow control, after its cause has gone.
      this.controller.lift();
      return;
    }
    const { clock, pressure, timers } = this.deps;
    this.controller.tick(pressure(), clock.monotonicMs());
    const { flow, rateLimit, refusedShare } = this.controller;
    if (mayRest && flow === 0 && rateLimit === undefined && refusedShare === 0) return;
    this.cancelTick = timers.after(TICK_MS, () => this.tick());
  }
}
