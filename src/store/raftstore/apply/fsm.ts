/**
 * Apply delegates as FSMs of their own batch system: each poll round handles their messages and
 * ends with one engine write. Not here: what an entry does (apply/delegate.ts), what happens after
 * the write (apply/writer.ts).
 * Source: tikv raftstore/store/fsm/apply.rs ApplyFsm, ApplyPoller.
 *
 * A delegate that must take a snapshot leaves the batch until what it has applied is written. Then
 * the engine holds exactly its state. A delegate that must merge another region into its own leaves
 * it until that region's delegate has stopped.
 */

import { assert, type Clock, err } from "../../../base/index.js";
import { regionStateKey } from "../../../format/codec/index.js";
import { type Region, undetermined } from "../../../format/region/index.js";
import {
  type BatchConfig,
  type BatchMetrics,
  BatchSystem,
  type Fsm,
  type HandleResult,
  KEEP_PROCESSING,
  type PollHandler,
  type Priority,
  type Runner,
  type Slot,
  stopAt,
} from "../../batch/index.js";
import type { Entry } from "../../raft/index.js";
import type { RoundBatch } from "../log/round_batch.js";
import { confStateOf } from "../region/conf_state.js";
import type { PendingCreates } from "../shared/pending_create.js";
import type { WriteMemory } from "../shared/write_memory.js";
import { takeSnapshot } from "../snapshot/delete_range.js";
import type { EnginePort } from "../types/engine_port.js";
import { PEER_STATE, readRegionLocalState } from "../types/local_state.js";
import type { ApplyMsg, ApplyRegistration, CatchUp, Notify, OnMark } from "../types/messages.js";
import type { GeneratedSnapshot, SnapshotManager, SnapshotTask } from "../types/snapshot.js";
import { APPLY_BATCH_BYTES_MAX, ApplyContext } from "./context.js";
import { ApplyDelegate } from "./delegate.js";
import type { DelegateDeps } from "./exec.js";
import type { ApplyMetrics } from "./metrics.js";
import { ApplyWriter } from "./writer.js";

export interface ApplySystemDeps {
  readonly storeId: number;
  /** For reads; writes go to `round`. */
  readonly port: EnginePort;
  readonly round: RoundBatch;
  readonly creates: PendingCreates;
  readonly writeMemory: WriteMemory;
  /** See DelegateDeps. */
  readonly isBeforeMerge: (region: Region) => boolean;
  /** Requests to the sources of merges, by source. */
  readonly catchUps: Map<number, CatchUp>;
  readonly snapshots: Pick<SnapshotManager, "generate">;
  readonly notify: Notify;
  readonly onMark: OnMark;
  readonly clock: Clock;
  readonly runner: Runner;
  readonly metrics: ApplyMetrics;
  readonly batchMetrics: BatchMetrics;
}

export interface ApplySystemOptions {
  readonly batch: BatchConfig;
  /** Bytes after which a region yields to others (apply-yield-write-size). */
  readonly yieldWriteSizeBytes: number;
}

/**
 * Tasks of this many bytes or more are applied in the low-priority lane, so that small ones need
 * not wait.
 */
const LARGE_TASK_BYTES = 4 << 20;

/**
 * The reason given to proposals whose entries are not applied here; the store may be stopping too.
 */
const PEER_LEAVES = "the peer ends";

/** One region's delegate behind its mailbox. */
class ApplyFsm implements Fsm {
  delegate: ApplyDelegate;
  stopped = false;
  priority: Priority = "normal";
  /** Whether the delegate waits: for a write in order to take a snapshot, or for a merge's source. */
  waiting = false;

  constructor(registration: ApplyRegistration, deps: DelegateDeps) {
    this.delegate = new ApplyDelegate(registration, deps);
  }
}

/** The batch system requires a control FSM; this one gets no messages. */
const CONTROL: Fsm = { stopped: false, priority: "normal" };

/** One lane's rounds. */
class ApplyPoller implements PollHandler<ApplyFsm, ApplyMsg, Fsm, never> {
  private readonly system: ApplySystem;
  private readonly ctx: ApplyContext;
  private readonly lane: Priority;

  constructor(system: ApplySystem, lane: Priority) {
    this.system = system;
    this.ctx = new ApplyContext(system.writer, system.deps.round, system.deps.metrics);
    this.lane = lane;
  }

  handleControl(): HandleResult {
    return stopAt(0);
  }

  handleNormal(slot: Slot<ApplyFsm, ApplyMsg>): HandleResult {
    const { fsm } = slot;
    const { writer, options, deps } = this.system;
    for (;;) {
      if (fsm.waiting) return stopAt(slot.pending);
      if (fsm.priority !== this.lane) return KEEP_PROCESSING;
      if (fsm.delegate.hasEntries) {
        if (writer.isFull) {
          this.ctx.flush();
          writer.waitForRoom(fsm.delegate.regionId);
          return stopAt(slot.pending);
        }
        const drained = fsm.delegate.run(this.ctx, options.yieldWriteSizeBytes);
        if (this.ctx.sizeBytes >= APPLY_BATCH_BYTES_MAX) this.ctx.flush();
        if (fsm.delegate.awaitedMerge !== undefined) {
          this.system.awaitSource(fsm);
          return stopAt(slot.pending);
        }
        if (fsm.delegate.mark !== undefined) this.showMark(fsm, fsm.delegate.mark);
        if (!drained) {
          deps.metrics.yields.value++;
          return KEEP_PROCESSING;
        }
        fsm.priority = "normal";
        continue;
      }
      const message = slot.receive();
      if (message === undefined) return stopAt(0);
      this.handle(fsm, message);
    }
  }

  lightEnd(): void {}

  end(): void {
    this.ctx.flush();
  }

  private handle(fsm: ApplyFsm, message: ApplyMsg): void {
    switch (message.kind) {
      case "registration":
        this.register(fsm, message.registration);
        break;
      case "apply":
        this.take(fsm, message);
        break;
      case "snapshot":
        this.snapshot(fsm, message.task);
        break;
      case "tap":
        fsm.delegate.tap = message.tap;
        this.ctx.afterWritten(message.done);
        break;
      case "destroy":
        this.destroy(fsm);
        break;
    }
  }

  /**
   * Starts the delegate from new state. Proposals that wait belong to a log that no longer exists.
   */
  private register(fsm: ApplyFsm, registration: ApplyRegistration): void {
    const answers = fsm.delegate.stop("a snapshot came in place of the log");
    for (const { done, result } of answers) this.ctx.answer(done, result);
    this.ctx.flush();
    fsm.delegate = new ApplyDelegate(registration, this.system.delegateDeps);
  }

  private take(fsm: ApplyFsm, { task }: Extract<ApplyMsg, { readonly kind: "apply" }>): void {
    if (fsm.delegate.removed) {
      const answers = fsm.delegate.abandon(task.proposals, PEER_LEAVES);
      for (const { done, result } of answers) this.ctx.answer(done, result);
      return;
    }
    fsm.delegate.take(task);
    if (task.compacts === true) return;
    let bytes = 0;
    for (const entry of task.entries) bytes += entry.data.length;
    if (bytes >= LARGE_TASK_BYTES) fsm.priority = "low";
  }

  private snapshot(fsm: ApplyFsm, { toPeerId }: SnapshotTask): void {
    const { delegate } = fsm;
    const { snapshots, notify, port } = this.system.deps;
    const { appliedIndex } = delegate.applyState;
    fsm.waiting = true;
    this.ctx.afterWritten(() => {
      fsm.waiting = false;
      const { regionId, region, applyState, appliedTerm } = delegate;
      assert(applyState.appliedIndex === appliedIndex, "a delegate rests until its snapshot is taken");
      const done = (result: GeneratedSnapshot): void => {
        notify(regionId, { kind: "snapshotGenerated", result });
      };
      const key = { regionId, term: appliedTerm, index: applyState.appliedIndex };
      const confState = confStateOf(region);
      // The receiver would not know of the merge. Its peers have all that they need in their logs.
      const engineSnapshot = delegate.isMerging ? undefined : takeSnapshot(port);
      if (engineSnapshot === undefined) done({ toPeerId, snapshot: undefined });
      else snapshots.generate({ key, toPeerId, region, confState, engineSnapshot }, done);
      this.system.resume(regionId);
    });
  }

  private showMark(fsm: ApplyFsm, { context, index }: Entry): void {
    const { regionId } = fsm.delegate;
    fsm.delegate.mark = undefined;
    fsm.waiting = true;
    this.ctx.afterWritten(() => {
      fsm.waiting = false;
      this.system.deps.onMark(regionId, index, context.subarray(1));
      this.system.resume(regionId);
    });
  }

  private destroy(fsm: ApplyFsm): void {
    const { regionId } = fsm.delegate;
    const answers = fsm.delegate.stop(PEER_LEAVES);
    for (const { done, result } of answers) this.ctx.answer(done, result);
    fsm.stopped = true;
    this.ctx.afterWritten(() => this.system.deps.notify(regionId, { kind: "applyDestroyed" }));
    this.system.close(regionId);
  }
}

/** All delegates of a store. */
export class ApplySystem {
  readonly deps: ApplySystemDeps;
  readonly options: ApplySystemOptions;
  readonly writer: ApplyWriter;
  readonly delegateDeps: DelegateDeps;
  private readonly system: BatchSystem<number, ApplyFsm, ApplyMsg, Fsm, never>;

  constructor(options: ApplySystemOptions, deps: ApplySystemDeps) {
    this.options = options;
    this.deps = deps;
    const { storeId, creates, port, round, notify, clock, metrics } = deps;
    this.delegateDeps = {
      storeId,
      creates,
      writeMemory: deps.writeMemory,
      isBeforeMerge: deps.isBeforeMerge,
      haveRegionStates: (ids) =>
        port.engine.multiGet("raft", ids.map(regionStateKey)).map((state) => state !== undefined),
    };
    const resume = (regionId: number): void => this.resume(regionId);
    this.writer = new ApplyWriter({ round, notify, resume, clock, metrics });
    this.system = new BatchSystem(options.batch, {
      control: CONTROL,
      normal: new ApplyPoller(this, "normal"),
      low: new ApplyPoller(this, "low"),
      drops: {
        onDrop: (fsm, undelivered) => this.onDrop(fsm, undelivered),
        onDropControl: () => {},
      },
      clock: deps.clock,
      runner: deps.runner,
      metrics: deps.batchMetrics,
    });
  }

  /** Number of delegates with a mailbox. */
  get size(): number {
    return this.system.router.size;
  }

  /**
   * Sends to the delegate of a region; a registration creates it. Without a delegate, proposals are
   * answered at once and "destroy" is confirmed. Ignores the mailbox's bound, because Raft already
   * limits the entries that it hands out before they are applied.
   */
  send(regionId: number, message: ApplyMsg): void {
    if (this.system.router.forceSend(regionId, message) === "sent") return;
    if (message.kind !== "registration") {
      this.undelivered(regionId, message);
      return;
    }
    this.system.router.register(regionId, new ApplyFsm(message.registration, this.delegateDeps));
  }

  /** Wakes the delegate of a region, if there is one. */
  resume(regionId: number): void {
    this.system.router.resume(regionId);
  }

  /** Closes the mailbox of a delegate that has stopped. */
  close(regionId: number): void {
    this.system.router.close(regionId);
  }

  /** Asks the source of the merge that a delegate has stopped at to apply its log and to stop. */
  awaitSource(fsm: ApplyFsm): void {
    const { delegate } = fsm;
    const { awaitedMerge: merge, regionId: targetId } = delegate;
    assert(merge !== undefined, "a delegate waits for the source of a merge");
    const { commit, entries, source } = merge;
    const { catchUps, notify, port } = this.deps;
    const state = readRegionLocalState(port.engine, source.id)?.state ?? PEER_STATE.Tombstone;
    const what = `region ${source.id}, the source of a merge into ${targetId}, is here until then`;
    assert(state !== PEER_STATE.Tombstone, what);
    fsm.waiting = true;
    const done = (): void => {
      fsm.waiting = false;
      delegate.onSourceReady(source.id);
      this.resume(targetId);
    };
    catchUps.set(source.id, { sourceId: source.id, targetId, commit, entries, done });
    notify(source.id, { kind: "catchUp" });
  }

  get hasWork(): boolean {
    return this.system.hasWork;
  }

  /** Runs one poll round now, without waiting for the runner. */
  poll(): boolean {
    return this.system.poll();
  }

  /** As `poll`; returns the truncated indexes that the round has submitted, by region. */
  pollAhead(): ReadonlyMap<number, number> {
    const truncated = new Map<number, number>();
    this.writer.truncated = truncated;
    this.poll();
    this.writer.truncated = undefined;
    return truncated;
  }

  /**
   * Applies what is ready, then answers everything that still waits. Must not be called inside a
   * poll round.
   */
  shutdown(): void {
    this.system.shutdown();
  }

  /** After `shutdown`: answers the proposals that wait for the engine. */
  abandonWrites(): void {
    this.writer.abandon(PEER_LEAVES);
  }

  private onDrop(fsm: ApplyFsm, undelivered: readonly ApplyMsg[]): void {
    const { regionId } = fsm.delegate;
    for (const { done, result } of fsm.delegate.stop(PEER_LEAVES)) done(result);
    for (const message of undelivered) this.undelivered(regionId, message);
  }

  private undelivered(regionId: number, message: ApplyMsg): void {
    if (message.kind === "destroy") this.deps.notify(regionId, { kind: "applyDestroyed" });
    if (message.kind !== "apply") return;
    for (const { done } of message.task.proposals) done(err(undetermined(PEER_LEAVES)));
  }
}
