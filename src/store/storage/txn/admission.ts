/**
 * Admits transactional commands: checks their form, takes their share of the quotas, and knows all
 * commands under way. Not here: running them (scheduler.ts).
 */
import { assert } from "../../../base/index.js";
import { raisedMaxTs, type TxnBlock, type TxnCommand, type TxnCommandKind, type TxnRequest } from "../../txn/index.js";
import { busyFailure } from "../errors.js";
import { WriteQuota } from "../flow/write_quota.js";
import { beginsTxn, checkPrimarySize, checkTxnKeySize, checkTxnVersion, requestBytes } from "./check.js";
import { deadlineOf } from "./deps.js";
import { fromFailure, type TxnFailure } from "./errors.js";
import { logIfSlow } from "./slow_log.js";
import type { BlockedRequest, SchedulerDeps, Task } from "./task.js";
import type { GroupedCommand, TxnContext } from "./types.js";

/** What is known of a command under way, whatever its kind. */
export type Running = Pick<Task<TxnCommandKind>, "ctx" | "keys" | "startedMs"> & {
  readonly command: { readonly tag: string };
};

function blockOf(request: TxnRequest): TxnBlock | undefined {
  return request.kind === "prewrite" || request.kind === "commit" ? request.block : undefined;
}

export class TxnAdmission {
  private readonly memory: WriteQuota;
  /** In the order of their admission. */
  private readonly admitted = new Set<Running>();

  constructor(private readonly deps: SchedulerDeps) {
    this.memory = new WriteQuota(deps.options.txn.memoryQuotaBytes);
  }

  /** Commands that hold or wait for something; those that wait for a lock do not count. */
  get running(): number {
    return this.admitted.size;
  }

  /** The oldest of those commands, at most `max`. */
  oldest(max: number): Running[] {
    const found: Running[] = [];
    for (const task of this.admitted) {
      if (found.length === max) break;
      found.push(task);
    }
    return found;
  }

  /** Approximate bytes of those commands. */
  get memoryBytes(): number {
    return this.memory.usedBytes;
  }

  /**
   * Admits a command. Returns undefined, after answering it, if the request is invalid or the store
   * is too busy.
   */
  admit<K extends TxnCommandKind>(ctx: TxnContext, command: GroupedCommand<K>): Task<K> | undefined {
    const { request } = command;
    const { commandOf, options } = this.deps;
    const rules = commandOf(request.kind as K);
    this.deps.onCommand(rules.tag);
    const keys = rules.latchKeys({ request });
    const limit = options.maxKeySizeBytes;
    const check = { storage: options.apiVersion, request: ctx.apiVersion, command: rules.tag };
    const refused =
      checkTxnVersion(check, beginsTxn(request) ? keys : []) ??
      checkTxnKeySize(keys, limit) ??
      checkPrimarySize(request, limit);
    if (refused === undefined) return this.open(ctx, command, rules, keys, undefined);
    command.answer(refused);
    return undefined;
  }

  /** As `admit`, for a lock request that was admitted before, has waited and was woken. */
  readmit(blocked: BlockedRequest, lockDeadlineMs: number): Task<"acquirePessimisticLock"> | undefined {
    const { ctx, request } = blocked;
    const rules = this.deps.commandOf(request.kind);
    return this.open(ctx, blocked, rules, rules.latchKeys({ request }), lockDeadlineMs);
  }

  /**
   * Ends a command that holds nothing more but latches: gives back its share of the quotas, and
   * records what it cost.
   */
  finish<K extends TxnCommandKind>(task: Task<K>): void {
    const { clock, metrics, quota, txnMetrics } = this.deps;
    const { bytes, command, details } = task;
    assert(this.admitted.delete(task), "a command that was admitted ends once");
    this.memory.release(bytes);
    quota.release(bytes);
    txnMetrics.onScanned(command.tag, details.statistics);
    const totalMs = clock.turnMs() - task.startedMs;
    metrics.observeDuration(command.tag, totalMs);
    logIfSlow(this.deps, task, totalMs);
  }

  private open<K extends TxnCommandKind>(
    ctx: TxnContext,
    { answer, check, details, fail, request }: GroupedCommand<K>,
    command: TxnCommand<K>,
    keys: readonly Uint8Array[],
    lockDeadlineMs: number | undefined,
  ): Task<K> | undefined {
    const bytes = requestBytes(request, keys);
    const busy = this.take(command.tag, bytes);
    if (busy !== undefined) {
      answer(busy);
      return undefined;
    }
    this.deps.txnMetrics.onStage(command.tag, "new");
    if (request.kind === "prewrite") this.deps.metrics.keyLoad?.watch?.onCommit(keys, bytes, check?.reads);
    const startedMs = this.deps.clock.turnMs();
    // Fields are listed: spread copies show in profiles.
    const task: Task<K> = {
      ctx,
      command,
      request,
      keys,
      bytes,
      startedMs,
      deadlineMs: deadlineOf(ctx, startedMs),
      raisedTs: raisedMaxTs(request),
      lockDeadlineMs,
      details,
      answer,
      fail,
      check,
      isAnswered: false,
      misses: 0,
      block: blockOf(request),
    };
    this.admitted.add(task);
    return task;
  }

  /** Takes a command's share of the quotas, of both or of none. */
  private take(tag: string, bytes: number): TxnFailure | undefined {
    const { metrics, quota } = this.deps;
    let cause = "commands hold too much memory";
    if (this.memory.tryAcquire(bytes)) {
      if (quota.tryAcquire(bytes)) return undefined;
      this.memory.release(bytes);
      cause = "too many bytes of writes are in flight";
    }
    const refused = fromFailure(busyFailure(cause));
    metrics.onRefused(tag, refused.error);
    return refused;
  }
}
