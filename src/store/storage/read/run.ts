/** One read of a transaction from its start to its answer: times, counters, the slow log. */

import { ok } from "../../../base/index.js";
import type { Miss } from "../../../engine/index.js";
import { userKeyFrom } from "../../../format/codec/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import { isGet, LOOKUP } from "../flow/load_watch.js";
import type { DiskFailure, DiskWait } from "../region/disk_waits.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import { deadlineOf, type TxnDeps } from "../txn/deps.js";
import { logIfSlow } from "../txn/slow_log.js";
import { attemptCounted } from "../txn/snapshot.js";
import type { ExecDetails, TxnContext, TxnReply } from "../txn/types.js";

const TAKEN = ok(undefined);

export class ReadRun {
  private readonly startedMs: number;
  private readonly deadlineMs: number;
  private snapshotMs: number | undefined;
  private peer: ReadDelegate | undefined;

  constructor(
    private readonly deps: TxnDeps,
    /** TiKV's name of the command: "get", "batch_get", "scan", "scan_lock". */
    readonly tag: string,
    readonly ctx: TxnContext,
    /** Keys that the request names; a range's start. */
    readonly keys: readonly Uint8Array[],
    readonly details: ExecDetails,
  ) {
    this.startedMs = deps.clock.turnMs();
    this.deadlineMs = deadlineOf(ctx, this.startedMs);
    deps.onCommand(tag);
  }

  /** Whether the deadline of the request has passed. */
  get isLate(): boolean {
    return this.deps.clock.monotonicMs() >= this.deadlineMs;
  }

  /** Runs `read` once, without the disk. */
  attempt<T>(snapshot: RegionSnapshot, read: () => T, ahead?: number): T | Miss {
    return attemptCounted(snapshot, this.details.statistics, read, ahead);
  }

  wait(miss: Miss): DiskWait {
    return this.deps.kv.waits.wait(miss, this.deadlineMs);
  }

  /** Attempts `read` until it misses nothing, then closes the snapshot. */
  read<T>(snapshot: RegionSnapshot, read: () => T): T | Promise<T | DiskFailure> {
    return this.deps.kv.waits.repeat(snapshot, this.deadlineMs, () => this.attempt(snapshot, read));
  }

  /** The read has its snapshot; the time until now counts as waiting. */
  onSnapshot(peer: ReadDelegate): void {
    this.snapshotMs = this.deps.clock.monotonicMs();
    const waitedMs = this.snapshotMs - this.startedMs;
    this.details.waitMs += waitedMs;
    this.deps.txnMetrics.onEngine("snapshot", waitedMs, TAKEN);
    this.peer = peer;
  }

  /**
   * Ends the read and returns its answer. `keys` replaces the keys that were given at the start, and
   * `keyAt` returns each of them where `keys` holds only the first.
   */
  end<T>(
    reply: TxnReply<T>,
    keys: ArrayLike<Uint8Array> = this.keys,
    keyAt?: (index: number) => Uint8Array,
  ): TxnReply<T> {
    const { clock, metrics, txnMetrics } = this.deps;
    const { details, tag } = this;
    const nowMs = clock.monotonicMs();
    if (this.snapshotMs !== undefined) {
      const processMs = nowMs - this.snapshotMs;
      details.processMs += processMs;
      txnMetrics.observeProcess(tag, processMs);
    } else if (!reply.ok && reply.error.type === "region") {
      txnMetrics.onEngine("snapshot", nowMs - this.startedMs, reply);
    }
    const { statistics } = details;
    const { processedKeys } = statistics.write;
    // A get of an absent key is load too.
    const count = reply.ok && isGet(tag) ? keys.length : processedKeys;
    this.countFlow(count, statistics.processedSize);
    this.sample(count, statistics.processedSize, keyAt);
    metrics.onKeysRead(tag, processedKeys);
    txnMetrics.onScanned(tag, statistics);
    metrics.observeDuration(tag, nowMs - this.startedMs);
    if (!reply.ok) metrics.onRefused(tag, reply.error);
    this.logIfSlow(keys, nowMs);
    return reply;
  }

  /** The Regions of a span get equal shares. */
  private countFlow(keys: number, bytes: number): void {
    const { span } = this.ctx;
    if (span === undefined) this.peer?.onRead(keys, bytes);
    else for (const { peer } of span) peer.onRead(Math.round(keys / span.length), Math.round(bytes / span.length));
  }

  /** Tells the heat map where `count` keys were read. */
  private sample(count: number, bytes: number, keyAt?: (index: number) => Uint8Array): void {
    if (this.ctx.isOfDashboard === true) return;
    const command = this.ctx.isLookup === true ? LOOKUP : this.tag;
    this.deps.metrics.keyLoad?.onRead(command, count, bytes, keyAt ?? ((index) => this.userKeyAt(index)));
  }

  /** Only the coprocessor names its keys without their encoding. */
  private userKeyAt(index: number): Uint8Array | undefined {
    const key = this.keys[index % this.keys.length];
    return key === undefined || this.tag === "coprocessor" ? key : userKeyFrom(key);
  }

  logIfSlow(keys: ArrayLike<Uint8Array> = this.keys, nowMs = this.deps.clock.monotonicMs()): void {
    const { ctx, details, tag } = this;
    logIfSlow(this.deps, { ctx, command: { tag }, keys, details }, nowMs - this.startedMs);
  }
}
