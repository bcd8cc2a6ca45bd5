/**
 * Poll rounds of one lane: control, normal FSMs, light end, end. One call is one round, and
 * nothing but a round steps an FSM: fsync and network flush happen once a round, for all its FSMs.
 * Not here: when to run (system.ts). Hot path. Source: tikv components/batch-system/src/batch.rs.
 *
 * The batch survives from round to round: an FSM that keeps processing stays in it.
 */
import { assert, type Clock } from "../../base/index.js";
import type { BatchConfig } from "./config.js";
import type { Fsm, Priority } from "./fsm.js";
import type { Leave, Slot } from "./mailbox.js";
import type { BatchMetrics } from "./metrics.js";
import type { FsmScheduler } from "./scheduler.js";

/**
 * How an FSM's poll ended. keepProcessing: it has more to do and stays in the batch. stopAt: it
 * leaves with `progress` messages unread on purpose (0 unless it waits for an event), and comes
 * back when more arrive or it is resumed.
 */
export type HandleResult = { readonly kind: "keepProcessing" } | { readonly kind: "stopAt"; readonly progress: number };

export const KEEP_PROCESSING: HandleResult = { kind: "keepProcessing" };
const DONE: HandleResult = { kind: "stopAt", progress: 0 };

/** Returns the result of an FSM that leaves; see HandleResult. */
export function stopAt(progress: number): HandleResult {
  return progress === 0 ? DONE : { kind: "stopAt", progress };
}

/** The code that a batch system runs. Called in rounds only; it must not call `poll`. */
export interface PollHandler<N extends Fsm, M, C extends Fsm, K> {
  handleControl(slot: Slot<C, K>): HandleResult;
  handleNormal(slot: Slot<N, M>): HandleResult;
  /** All FSMs were handled: flush the transport. `batch` is the round's, not to be kept. */
  lightEnd(batch: readonly Slot<N, M>[]): void;
  /** Write what the round gathered, once. */
  end(batch: readonly Slot<N, M>[]): void;
}

/** Dependencies of a poller. */
export interface PollerParts<N extends Fsm, M, C extends Fsm, K> {
  readonly scheduler: FsmScheduler<N, M, C, K>;
  readonly handler: PollHandler<N, M, C, K>;
  readonly clock: Clock;
  readonly metrics: BatchMetrics;
}

/** A stopped FSM still answers what was accepted: releasing it fails until its mailbox is empty. */
const REMOVE: Leave = { policy: "release", progress: 0 };
const SCHEDULE: Leave = { policy: "schedule", progress: 0 };

/** One lane's poller. */
export class Poller<N extends Fsm, M, C extends Fsm, K> {
  private readonly priority: Priority;
  private readonly config: BatchConfig;
  private readonly parts: PollerParts<N, M, C, K>;
  private readonly batch: Slot<N, M>[] = [];
  private control: Slot<C, K> | undefined;
  /** Whether a round would find something to do. Whoever makes an FSM of this lane ready sets it. */
  hasWork = false;
  private hotSeen = 0;

  constructor(priority: Priority, config: BatchConfig, parts: PollerParts<N, M, C, K>) {
    this.priority = priority;
    this.config = config;
    this.parts = parts;
  }

  /** Runs one round. */
  poll(): void {
    assert(this.hasWork, "an idle poller is not asked");
    const { handler, clock, metrics, scheduler } = this.parts;
    const batch = this.batch;
    const startMs = clock.monotonicMs();
    if (this.priority === "normal") this.control ??= scheduler.nextControl();
    const batchMax = Math.max(this.config.maxBatchSize, batch.length);
    if (batch.length < batchMax && this.fetch(startMs)) {
      metrics.onFirstFetch(startMs - (batch[batch.length - 1] as Slot<N, M>).readyMs);
    }
    this.hotSeen = 0;
    if (this.control !== undefined) this.handleControl(this.control);
    for (let i = 0; i < batch.length || (i < batchMax && this.fetch(startMs)); i++) {
      this.handleNormal(batch[i] as Slot<N, M>, startMs);
    }
    const handled = batch.length;
    handler.lightEnd(batch);
    handler.end(batch);
    this.leaveAll();
    this.hasWork = batch.length > 0 || this.control !== undefined || scheduler.waiting(this.priority) > 0;
    metrics.onRound(clock.monotonicMs() - startMs, handled);
  }

  /** At shutdown: frees what rounds did not drain; every FSM here is closed by now. */
  abandon(): void {
    const { scheduler } = this.parts;
    for (let slot = scheduler.next(this.priority); slot; slot = scheduler.next(this.priority)) {
      slot.mailbox.abandon();
    }
    for (const slot of this.batch.splice(0)) slot.mailbox.abandon();
    this.hasWork = false;
    const control = this.priority === "normal" ? scheduler.nextControl() : undefined;
    (this.control ?? control)?.mailbox.abandon();
    this.control = undefined;
  }

  /** Moves one ready FSM into the batch; false when none is ready. */
  private fetch(nowMs: number): boolean {
    const slot = this.parts.scheduler.next(this.priority);
    if (slot === undefined) return false;
    assert(!slot.isInBatch, "an FSM is in a batch once");
    slot.enteredMs = nowMs;
    slot.isInBatch = true;
    this.batch.push(slot);
    return true;
  }

  private handleControl(slot: Slot<C, K>): void {
    slot.beginPoll(this.config.messagesPerTick);
    const result = this.parts.handler.handleControl(slot);
    slot.endPoll();
    const keeps = slot.fsm.stopped ? slot.pending > 0 : result.kind === "keepProcessing";
    if (keeps) return;
    const progress = result.kind === "stopAt" ? result.progress : 0;
    if (slot.mailbox.release(progress) !== "retaken") this.control = undefined;
  }

  private handleNormal(slot: Slot<N, M>, nowMs: number): void {
    slot.leave = undefined;
    slot.beginPoll(this.config.messagesPerTick);
    const result = this.parts.handler.handleNormal(slot);
    slot.endPoll();
    if (slot.fsm.stopped) slot.leave = REMOVE;
    else if (slot.fsm.priority !== this.priority) slot.leave = SCHEDULE;
    else if (this.isRescheduled(slot, nowMs)) slot.leave = SCHEDULE;
    else if (result.kind === "stopAt") {
      slot.leave = { policy: "release", progress: result.progress };
    }
  }

  /**
   * Whether a hot FSM must queue again. Every second one only, so that half of a hot batch gives
   * its places to FSMs that wait while the rest keeps the batch, and its writes, large.
   */
  private isRescheduled(slot: Slot<N, M>, nowMs: number): boolean {
    if (nowMs - slot.enteredMs < this.config.rescheduleDurationMs) return false;
    this.hotSeen++;
    if (this.hotSeen % 2 !== 0) return false;
    this.parts.metrics.rescheduled++;
    return true;
  }

  /** Applies the policies, from the highest index down. */
  private leaveAll(): void {
    for (let i = this.batch.length - 1; i >= 0; i--) {
      const slot = this.batch[i] as Slot<N, M>;
      if (slot.leave === undefined) continue;
      const left = this.leave(slot, slot.leave);
      slot.leave = undefined;
      if (!left) continue;
      slot.isInBatch = false;
      // The last one, which was judged already, takes the place.
      const last = this.batch.pop() as Slot<N, M>;
      if (last !== slot) this.batch[i] = last;
    }
  }

  /** Gives an FSM away; false when it must stay in the batch. */
  private leave(slot: Slot<N, M>, { policy, progress }: Leave): boolean {
    if (policy === "schedule") {
      this.parts.scheduler.schedule(slot);
      return true;
    }
    return slot.mailbox.release(progress) !== "retaken";
  }
}
