/**
 * Runs transactional commands. All take the same steps, in the order of this file:
 *
 *     admission → latches → snapshot → rules → write → answer
 *
 * From the snapshot on, the steps are made for a group: prewrites or commits that arrived together,
 * have one context and found their latches free share one check of the context, one snapshot and one
 * write (or few, by size). A command alone is a group of one, and so is each command that first has to
 * wait: for PD's clock, for latches, for the lock of another transaction, for its next batch of keys.
 *
 * Not here: admission (admission.ts), the rules (txn/commands) and their kernels (txn/kernel), how changes become one
 * write (write_data.ts), reads for a whole group (prefetch.ts), reads without a write (storage/read/points.ts), waiting
 * for locks (storage/txn/lock_waits.ts).
 * Hot path. Source: tikv src/storage/txn/scheduler.rs.
 *
 * Each command is an atomic read-modify-write: no other command changes its keys between its snapshot and its write.
 * For a command that scans a whole Region for its keys, that holds for each batch. The rules change, and depend on,
 * only the keys that the command has named (`task.keys`) or found (`scannedKeys`).
 * - Latches (a mutex for each key) exclude the commands of this store. They are held from before the snapshot until the
 *   outcome of the write is known. Otherwise two prewrites of one key could both find it unlocked, and both succeed.
 *   All commands take them in one order, so none deadlock.
 * - The term excludes the commands of other stores: a write carries the term of its snapshot (see `write`).
 * - Reads take no latches. An async commit or 1PC fixes its least commit timestamp before it writes, so it also holds
 *   memory locks (guards), which reads check, until the outcome is known. Otherwise a read above that timestamp would
 *   miss the write, and see it when repeated. A reader raises max_ts, the highest timestamp read here, then checks
 *   the guards, and then takes its snapshot. A writer takes its guard and then commits above max_ts. Both run on one
 *   thread, so whichever comes second sees the other. A follower's read has the leader make those first two steps,
 *   and its stale read stays below all guards (storage/resolved_ts).
 * - A round of adds takes its latches and guards, and then its timestamps, before it comes here (add_rounds.ts).
 * - A serializable 1PC has its reads checked between its rules and its write (storage/read/commit_reads.ts).
 * - The keys of a direct call may lie in a span: several Regions that this store leads. It has one snapshot, and a
 *   write for each Region with that Region's term. A 1PC needs Regions with a single replica, whose entries are then
 *   proposed all or none and stored in one engine write (raftstore/fsm/joint_write.ts).
 *
 * This assumes that a snapshot on the leader contains all completed writes, and that raftstore reports a write only
 * when it is applied or never will be. The exception is an undetermined result, as from a leader that is cut off. That
 * peer serves again only in a new term, after it has applied whichever of those writes were committed.
 *
 * - A client may be answered before the write is applied (write_data.ts). Latches and guards are still held then.
 *   An async commit or 1PC may be answered once its entry is committed, and so durable. A pessimistic lock may be
 *   answered once it is proposed, or be kept in memory only, so a change of leader can lose it. That costs no
 *   isolation: a prewrite that finds its lock missing fails if the key has another lock, or a record since start_ts.
 * - Before a split, merge or leader transfer, a handover writes the locks in memory without their latches
 *   (lock_keeper.ts). It leaves out those that a proposed write replaces, and precedes later writes in the log. So it
 *   overwrites nothing and revives nothing. A command that runs meanwhile may overlook such a lock. That is then lost,
 *   or outlives its transaction until the next writer resolves it.
 * - What happens to one command (refusal, conflict, a throw in its rules) does not concern the others;
 *   commands of one write share its outcome. Rules that fail, miss or throw release their guards themselves. A throw
 *   outside the rules is a bug, which this argument does not cover.
 */

import { assert, ok } from "../../../base/index.js";
import { Miss } from "../../../engine/index.js";
import { keyFromRaw, parseLock } from "../../../format/codec/index.js";
import { KEY_IS_HELD } from "../../../format/region/index.js";
import type { KeyedLock } from "../../mvcc/index.js";
import type {
  CommandState,
  ProcessContext,
  RequestOf,
  ResultOf,
  TxnCommandKind,
  TxnRequest,
  WaitOutcome,
  WriteResult,
} from "../../txn/index.js";
import { placeFailure } from "../region/key_check.js";
import type { Reply } from "../request.js";
import { type Running, TxnAdmission } from "./admission.js";
import { attemptKernels, type Round } from "./attempt_kernels.js";
import { attemptRules } from "./attempt_rules.js";
import { type LeaderSnapshot, openOnLeader } from "./deps.js";
import {
  deadlineFailure,
  fromFailure,
  invalidRequest,
  type TxnFailure,
  txnFailure,
  txnRegionFailure,
} from "./errors.js";
import { LatchQueue } from "./latches.js";
import { Prefetch } from "./prefetch.js";
import { attemptCounted, TxnSnapshot } from "./snapshot.js";
import { TxnStatusCache } from "./status_cache.js";
import {
  answerOnce,
  type BlockedRequest,
  type Decided,
  failOnce,
  type Member,
  type SchedulerDeps,
  type Task,
} from "./task.js";
import type { CommitCheck, ExecDetails, GroupedCommand, TxnContext, TxnReply, TxnStatusReport } from "./types.js";
import { changesOf, type WriteData, writeAcross, writeKindOf, writesOf } from "./write_data.js";

/** Commands that share a snapshot; further commands form the next group. */
const GROUP_COMMANDS_MAX = 256;

const UNCHANGED: Reply<void> = ok(undefined);
const LOCKS_HANDED_OVER = invalidRequest("the Region has stored its locks during the check of reads");
const noLatches = (): void => {};

export class TxnScheduler {
  readonly latches = new LatchQueue();
  private readonly admission: TxnAdmission;
  private readonly statusCache: TxnStatusCache;
  private readonly committedTs: ProcessContext["committedTs"];
  private readonly prefetch: Prefetch;

  constructor(private readonly deps: SchedulerDeps) {
    this.admission = new TxnAdmission(deps);
    this.prefetch = new Prefetch(deps.kernels);
    this.statusCache = new TxnStatusCache(deps.options.txn.statusCacheMax);
    this.committedTs = (startTs) => this.statusCache.committedTs(startTs);
  }

  /** Runs a command; `details` is filled until the promise settles. */
  run<K extends TxnCommandKind>(
    ctx: TxnContext,
    request: RequestOf<K>,
    details: ExecDetails,
  ): Promise<TxnReply<ResultOf<K>>> {
    return new Promise((answer, fail) => {
      this.runGroup<K>(ctx, [{ request, details, answer, fail }]);
    });
  }

  /**
   * Runs commands that arrived together, each as `run` would. Those that need not wait form a
   * group; each of the others continues by itself.
   */
  runGroup<K extends TxnCommandKind>(ctx: TxnContext, commands: readonly GroupedCommand<K>[]): void {
    const { commitDelay, maxTs, metrics } = this.deps;
    if (commands[0]?.request.kind !== "commit") commitDelay.onCommand();
    const latched: Member<K>[] = [];
    for (const command of commands) {
      const task = this.admission.admit<K>(ctx, command);
      if (task === undefined) continue;
      const state: CommandState<K> = { request: task.request };
      // A command that also reads, such as an insert, raises max_ts before its snapshot. Otherwise a later async commit
      // could get a timestamp below that of the read, and change what the read should have returned.
      const isRaised = task.raisedTs === 0n || maxTs.tryRaise(task.raisedTs);
      const isReady = isRaised && !mustScan(task, state);
      // A group never waits for a latch: the holder could be an earlier member, which cannot finish before the group
      // runs. So members have disjoint keys, and none needs to see the changes of another.
      const release = isReady ? this.latches.tryTake(task.keys) : undefined;
      if (isReady && release === undefined) commitDelay.onContention();
      if (release === undefined) this.start(task, state);
      else latched.push({ task, state, release });
    }
    if (latched.length === 0) return;
    metrics.observeLatchWait(tagOf(latched), 0, latched.length);
    for (let from = 0; from < latched.length; from += GROUP_COMMANDS_MAX) {
      this.confirmMaxTs(latched.slice(from, from + GROUP_COMMANDS_MAX));
    }
  }

  /** As `run`, for a caller that holds the latches of the command's keys. `release` is called once. */
  runLatched<K extends TxnCommandKind>(
    ctx: TxnContext,
    request: RequestOf<K>,
    details: ExecDetails,
    release: () => void,
  ): Promise<TxnReply<ResultOf<K>>> {
    return new Promise((answer, fail) => {
      const task = this.admission.admit<K>(ctx, { request, details, answer, fail });
      if (task === undefined) release();
      else this.takeSnapshot([{ task, state: { request }, release }]);
    });
  }

  /** Runs a pessimistic lock again that has waited for another one. */
  resume(blocked: BlockedRequest, lockDeadlineMs: number): void {
    const task = this.admission.readmit(blocked, lockDeadlineMs);
    if (task !== undefined) this.start(task, { request: task.request });
    // In a later turn: a busy store may refuse the whole queue, which must not recurse.
    else this.deps.nextTurn(() => this.deps.lockWaits.wakeNext(blocked.wait.key));
  }

  /**
   * Call it when a command ends without a new lock, before its latches are released. If it had been woken, the rest of
   * its queue would otherwise sleep on a free key. If the key is locked after all, the next request only waits again.
   */
  private passWakeUp<K extends TxnCommandKind>({ keys, lockDeadlineMs }: Task<K>): void {
    if (lockDeadlineMs !== undefined) for (const key of keys) this.deps.lockWaits.wakeNext(key);
  }

  /**
   * Begins a command that may have to wait. It is refused if it would raise max_ts ahead of
   * PD's clock.
   */
  private start<K extends TxnCommandKind>(task: Task<K>, state: CommandState<K>): void {
    const raising = task.raisedTs === 0n ? undefined : this.deps.maxTs.raise(task.raisedTs);
    if (raising === undefined) {
      this.takeLatches(task, state);
      return;
    }
    const onAsked = (refused: TxnFailure | undefined): void => {
      if (refused === undefined) this.takeLatches(task, state);
      else this.end(task, refused);
    };
    raising.then(onAsked, (error: unknown) => this.fail({ task, release: noLatches }, error));
  }

  /**
   * Waits for the latches of a command's next keys: all its keys, or one batch of a region's keys.
   */
  private takeLatches<K extends TxnCommandKind>(task: Task<K>, state: CommandState<K>): void {
    if (mustScan(task, state)) {
      this.takeSnapshot([{ task, state, release: noLatches }]);
      return;
    }
    const { clock, metrics } = this.deps;
    const keys = state.scannedKeys ?? task.keys;
    const queuedMs = clock.turnMs();
    const onHeld = (release: () => void): void => {
      const waitedMs = clock.turnMs() - queuedMs;
      task.details.latchWaitMs += waitedMs;
      metrics.observeLatchWait(task.command.tag, waitedMs);
      this.confirmMaxTs([{ task, state, release }]);
    };
    const [key] = keys;
    // A request that resumes after a lock wait goes to the front of the latch's queue. At the back, it could lose the
    // lock to a newer request each time that it is woken. With one key it holds no other latch, so it cannot deadlock.
    if (task.lockDeadlineMs !== undefined && key !== undefined && keys.length === 1) {
      this.latches.takeNext(key, onHeld);
    } else {
      this.latches.take(keys, onHeld);
    }
  }

  /**
   * Asks PD first if a member would commit above a max_ts that is unconfirmed. Usually PD's clock has just made a step,
   * and the answer saves a second phase. The rules check again, so nothing depends on the answer.
   */
  private confirmMaxTs<K extends TxnCommandKind>(group: readonly Member<K>[]): void {
    const { concurrencyManager, maxTs } = this.deps;
    const mustAsk = (request: TxnRequest): boolean =>
      request.kind === "prewrite" &&
      (request.tryOnePc || request.useAsyncCommit) &&
      concurrencyManager.isUnconfirmed(request);
    if (group.some(({ task }) => mustAsk(task.request))) void maxTs.confirm().then(() => this.takeSnapshot(group));
    else this.takeSnapshot(group);
  }

  /**
   * Takes a snapshot on the leader for a group whose latches are held, or for a command that must find
   * its keys. Ends the members whose deadline has passed.
   */
  private takeSnapshot<K extends TxnCommandKind>(group: readonly Member<K>[]): void {
    const { clock, holds, kv, txnMetrics } = this.deps;
    const askedMs = clock.turnMs();
    const free = holds.isEmpty ? group : group.filter((member) => this.passesHolds(member));
    const asking = this.refuseSome(free, ({ deadlineMs }) => (askedMs < deadlineMs ? undefined : deadlineFailure()));
    const [first] = asking;
    if (first === undefined) return;
    txnMetrics.onStage(tagOf(asking), "snapshot", asking.length);
    const opened = openOnLeader(kv, first.task.ctx);
    if (!(opened instanceof Promise)) {
      this.process(asking, askedMs, opened);
      return;
    }
    // Without a lease, the snapshot is taken when a quorum has confirmed the leader, and `process` follows in that same
    // turn. The latches cover the wait.
    opened.then(
      (reply) => this.process(asking, askedMs, reply),
      (error: unknown) => {
        for (const member of asking) this.fail(member, error);
      },
    );
  }

  /**
   * Sets a lock request aside, without its latches, while one of its keys is held for another client. A prewrite must
   * wait in its client instead: here its lifetimes would run down, and a caller that gives up could not learn its
   * outcome.
   */
  private passesHolds<K extends TxnCommandKind>({ release, task }: Member<K>): boolean {
    const { holds } = this.deps;
    const { ctx, keys, lockDeadlineMs } = task;
    const request: TxnRequest = task.request;
    const hold = holds.obstacle(task, keys);
    if (hold === undefined) return true;
    if (request.kind === "acquirePessimisticLock") {
      holds.delay(hold, request, lockDeadlineMs, (error) => this.answer(task, txnFailure(error, ctx.regionId)));
      this.passWakeUp(task);
    } else this.end(task, txnRegionFailure(KEY_IS_HELD));
    release();
    return false;
  }

  /**
   * Runs the rules of each member on the snapshot, which it closes, then writes what they change.
   */
  private process<K extends TxnCommandKind>(
    asking: readonly Member<K>[],
    askedMs: number,
    opened: Reply<LeaderSnapshot>,
  ): void {
    const members = this.accept(asking, askedMs, opened);
    const [first] = members;
    if (!opened.ok || first === undefined) return;
    if (mustScan(first.task, first.state)) {
      assert(members.length === 1, "a command that scans for its keys is not part of a group");
      this.scan(opened.value, first);
      return;
    }
    this.deps.txnMetrics.onStage(tagOf(members), "process", members.length);
    this.runRules(opened.value, members);
  }

  private runRules<K extends TxnCommandKind>(leader: LeaderSnapshot, members: readonly Member<K>[]): void {
    const { committedTs } = this;
    const { concurrencyManager, hasWaitingWriter, kernels, kv, maxTs } = this.deps;
    const ends: (() => void)[] = [];
    const round: Round<K> = {
      changing: [],
      cold: [],
      miss: undefined,
      onThrown: (member, error) => void ends.push(() => this.fail(member, error)),
    };
    const { changing, cold } = round;
    const miss = this.readOver(leader, members, cold, (snapshot) => {
      const leaders = leader.span ?? [leader];
      // A new leader does not know the reads that its predecessor served, and could commit below one of them. The same
      // holds for keys that a merge has brought. So in each term and version, the rules refuse async commit and 1PC
      // until max_ts is synced with PD. `isSynced` also starts that request, so it is called for all Regions.
      const maxTsSynced = !leaders.map((each) => maxTs.isSynced(each)).includes(false);
      // A conflict check may skip its seek if the key has no record at or above `ts`. `below` returns a test of keys
      // for that. It knows only what this store has proposed, so `ts` must be above all that others can have written.
      const below: ProcessContext["writtenBelow"] = (ts) =>
        leaders.every(({ peer }) => maxTs.leadsSince(peer) < ts) ? kv.written.below(ts) : undefined;
      const contextOf = ({ task }: Member<K>): ProcessContext => {
        const { statistics } = task.details;
        // `leadsSince` is the end of the millisecond of that sync, which followed the election. An earlier leader has
        // committed only in milliseconds that PD had reached, so never above it. This assumes, as the manual's
        // guarantees do, that no writer of these keys uses a timestamp that PD has yet to issue. If one does, a
        // conflict with an earlier leader's record can be missed. Only our own client gets the shortcut, so a cluster
        // that has only other clients does not depend on this.
        const writtenBelow = maxTsSynced && task.ctx.isOwnClient ? below : undefined;
        return {
          concurrencyManager,
          snapshot,
          statistics,
          maxTsSynced,
          committedTs,
          hasWaitingWriter,
          writtenBelow,
        };
      };
      const rest = attemptKernels(kernels, members, contextOf, round);
      const unread = this.prefetch.read(snapshot, rest);
      // A read of what is not in memory is a miss: its members are cold, and run again once the disk has answered.
      // On a slow disk the rules still run, so that the members whose records are in memory do not wait.
      if (unread !== undefined && (rest.length === 1 || !kv.waits.isSlow)) {
        cold.push(...rest);
        return unread;
      }
      for (const member of rest) {
        // The prefetch itself has missed, so a miss of the rules is expected. Do not count it as a sign that they read
        // more than was prefetched.
        if (unread !== undefined) member.task.misses = 0;
        const decided = this.decide(leader, member, contextOf(member));
        if (typeof decided === "function") ends.push(decided);
        else if (decided instanceof Miss) {
          round.miss = decided;
          cold.push(member);
        } else changing.push(decided);
      }
      return round.miss;
    });
    if (miss !== undefined) this.setAside(leader, cold, miss, () => this.runRules(leader, cold));
    const passed = changing.filter((member) => this.passesCheck(leader, member, ends));
    for (const data of writesOf(this.deps, leader, passed)) this.write(leader, data);
    // Ending a member releases its latches, which can run a waiting command synchronously. Doing that last keeps other
    // commands from running between this group's rules and the submission of its writes.
    for (const end of ends) end();
  }

  /**
   * Returns whether a member may be written now. If its check has to wait, it keeps its guards and latches, and is
   * written alone. A check that fails releases the guards at once, so that they do not fail the next member too.
   */
  private passesCheck<K extends TxnCommandKind>(
    leader: LeaderSnapshot,
    member: Decided<K>,
    ends: (() => void)[],
  ): boolean {
    const { check, keys } = member.task;
    const commitTs = check && member.outcome.knownStatus[0]?.commitTs;
    if (check === undefined || commitTs === undefined) return true;
    const { commitWaits, contention, memoryLocks } = this.deps;
    const abandon = (end: () => void): (() => void) => {
      releaseGuards(member);
      return () => {
        commitWaits.onWritten(keys);
        end();
      };
    };
    const refuse = (failure: TxnFailure): (() => void) => {
      const { error } = failure.error;
      if (error.kind === "writeConflict") contention.note(error.key, "conflicts");
      return abandon(() => this.refuse(member, failure));
    };
    const fail = (error: unknown): (() => void) => abandon(() => this.fail(member, error));
    let verdict: ReturnType<CommitCheck["at"]>;
    try {
      verdict = check.at(commitTs);
    } catch (error) {
      ends.push(fail(error));
      return false;
    }
    if (!(verdict instanceof Promise)) {
      if (verdict !== undefined) ends.push(refuse(verdict));
      return verdict === undefined;
    }
    const { handovers } = memoryLocks;
    const onVerdict = (found: TxnFailure | undefined): void => {
      // A handover has stored the locks that the rules found in memory, and this write would not remove them.
      const failure = found ?? (memoryLocks.handovers === handovers ? undefined : LOCKS_HANDED_OVER);
      if (failure !== undefined) refuse(failure)();
      else for (const data of writesOf(this.deps, leader, [member])) this.write(leader, data);
    };
    verdict.then(onVerdict, (error: unknown) => fail(error)());
    return false;
  }

  /**
   * Waits for the disk, then calls `again` for the same snapshot if that is still current, or else starts over with a
   * new one. The members keep their latches: otherwise another command could write their keys during the wait, and the
   * rules would not see that in the old snapshot.
   */
  private setAside<K extends TxnCommandKind>(
    leader: LeaderSnapshot,
    members: readonly Member<K>[],
    miss: Miss,
    again: () => void,
  ): void {
    const { kv, memoryLocks } = this.deps;
    const { handovers } = memoryLocks;
    const deadlineMs = Math.max(...members.map(({ task }) => task.deadlineMs));
    leader.snapshot.cold?.keepFetched();
    void kv.waits.wait(miss, deadlineMs).then((failure) => {
      const now = kv.check((members[0] as Member<K>).task.ctx);
      const isLeading =
        now.ok &&
        now.value === leader.peer &&
        now.value.term === leader.term &&
        !(leader.span && kv.spanFailure(leader.span));
      // A leader that is deposed and does not know it may go on: its write fails, and an answer without a write was
      // true at the snapshot, which followed the request. But two changes call for a new snapshot despite the latches:
      // - A new term or version. The locks in memory belong to one of each, and no longer fit the snapshot.
      // - A handover. Its locks are neither in memory nor in the old snapshot, so the rules could grant one to a second
      //   transaction, and the first would have to abort.
      if (failure === undefined && isLeading && memoryLocks.handovers === handovers) return again();
      leader.snapshot.close();
      this.takeSnapshot(this.refuseSome(members, () => failure));
    });
  }

  /**
   * Ends the members that the region refuses, or whose keys it does not hold. Returns the others; if
   * there are none, the snapshot is closed.
   */
  private accept<K extends TxnCommandKind>(
    asking: readonly Member<K>[],
    askedMs: number,
    opened: Reply<LeaderSnapshot>,
  ): readonly Member<K>[] {
    const { clock, txnMetrics } = this.deps;
    const tag = tagOf(asking);
    const waitedMs = clock.monotonicMs() - askedMs;
    const members = this.refuseSome(asking, ({ details, keys }) => {
      details.waitMs += waitedMs;
      const refused = opened.ok ? placeFailure(this.deps.kv, keys, opened.value.peer, opened.value.span) : opened;
      if (refused === undefined) return undefined;
      txnMetrics.onEngine("snapshot", waitedMs, refused);
      txnMetrics.onStage(tag, "snapshot_err");
      return fromFailure(refused);
    });
    if (!opened.ok) return members;
    if (members.length === 0) {
      opened.value.snapshot.close();
      return members;
    }
    txnMetrics.onEngine("snapshot", waitedMs, opened, members.length);
    txnMetrics.onStage(tag, "snapshot_ok", members.length);
    return members;
  }

  /**
   * Finds the next batch of keys for a command on a whole region. The scan holds no latches, so it only yields
   * candidates: the rules run on a second snapshot, which is taken under their latches. A lock that is applied after
   * the scan is missed, even if its prewrite was answered early. It stays until its next reader resolves it, or GC,
   * whose ScanLock also sees the guards. A flashback misses none, because it has closed the Region to writes before.
   */
  private scan<K extends TxnCommandKind>(leader: LeaderSnapshot, member: Member<K>): void {
    const { state, task } = member;
    const { concurrencyManager } = this.deps;
    const { statistics } = task.details;
    let found: ReturnType<NonNullable<typeof task.command.scan>> | Miss | undefined;
    try {
      found = this.readOver(leader, [member], [member], (snapshot) =>
        attemptCounted(snapshot, statistics, () =>
          task.command.scan?.(state, { snapshot, statistics, concurrencyManager }),
        ),
      );
    } catch (error) {
      this.fail(member, error);
      return;
    }
    if (found instanceof Miss) this.setAside(leader, [member], found, () => this.scan(leader, member));
    else if (found?.ok === false) this.end(task, txnFailure(found.error, task.ctx.regionId));
    else if (found?.value !== undefined) this.takeLatches(task, found.value);
    else this.end(task, ok(undefined as ResultOf<K>));
  }

  /**
   * Calls `read` with the snapshot, closes it unless `read` misses, and adds the time to the details.
   * After a miss, the `cold` members count in the metrics when they run again.
   */
  private readOver<K extends TxnCommandKind, R>(
    leader: LeaderSnapshot,
    members: readonly Member<K>[],
    cold: readonly Member<K>[],
    read: (snapshot: TxnSnapshot) => R,
  ): R {
    const { clock, memoryLocks, txnMetrics } = this.deps;
    const startedMs = clock.turnMs();
    let result: R | undefined;
    try {
      result = read(new TxnSnapshot(leader.snapshot, true, memoryLocks.viewOf(leader)));
      return result;
    } finally {
      if (!(result instanceof Miss)) leader.snapshot.close();
      const tookMs = (clock.monotonicMs() - startedMs) / members.length;
      for (const { task } of members) task.details.processMs += tookMs;
      const ended = members.length - (result instanceof Miss ? cold.length : 0);
      if (ended > 0) txnMetrics.observeProcess(tagOf(members), tookMs, ended);
    }
  }

  /**
   * Runs the rules of a command. Returns what it writes, or the function that ends it if it writes
   * nothing.
   */
  private decide<K extends TxnCommandKind>(
    leader: LeaderSnapshot,
    member: Member<K>,
    context: ProcessContext,
  ): Decided<K> | Miss | (() => void) {
    const { release, state, task } = member;
    const { concurrencyManager, memoryLocks, txnMetrics } = this.deps;
    try {
      const heldBefore = concurrencyManager.size;
      const result = attemptRules(member, context);
      if (result instanceof Miss) return result;
      const guards = result.ok && result.value.type === "write" ? result.value.guards.length : 0;
      // Only the guards of a write are released later. Any other would block the reads of its key for ever.
      assert(concurrencyManager.size === heldBefore + guards, "only a write holds memory locks");
      if (!result.ok) {
        const { error } = result;
        txnMetrics.onRefused(task.command.tag, error);
        const failure = txnFailure(error, task.ctx.regionId);
        if (error.kind === "writeConflict") {
          this.deps.contention.note(error.key, "conflicts");
          this.deps.holds.onConflict(task, keyFromRaw(error.key));
        }
        return () => this.refuse(member, failure);
      }
      const { value } = result;
      if (value.type === "wait") return () => this.wait(member, value);
      // By its type, only commands of kind K go on with a state of K.
      const outcome = value as Decided<K>["outcome"];
      const isInMemory = memoryLocks.tryKeep(leader, task.command.kind, outcome.modifies);
      const modifies = isInMemory ? [] : outcome.modifies;
      const decided: Decided<K> = { task, state, release, outcome, modifies };
      return modifies.length > 0 ? decided : () => this.conclude(decided, UNCHANGED);
    } catch (error) {
      return () => this.fail(member, error);
    }
  }

  /** Proposes changes; the commands go on when their outcome is known. */
  private write<K extends TxnCommandKind>(leader: LeaderSnapshot, data: WriteData<K>): void {
    const { clock, kv, options, txnMetrics } = this.deps;
    const { replaced, members } = data;
    const [first] = members;
    assert(first !== undefined, "a write has a command");
    const tag = tagOf(members);
    const startedMs = clock.turnMs();
    txnMetrics.onStage(tag, "write", members.length);
    const onWritten = (written: Reply<void>): void => {
      const tookMs = clock.turnMs() - startedMs;
      txnMetrics.onEngine("write", tookMs, written, members.length);
      txnMetrics.onStage(tag, "write_finish", members.length);
      // Before the latches are released: the next command must not find a pessimistic lock in memory that this write
      // has replaced or removed in the engine.
      for (const locks of replaced) locks.onDone(written.ok);
      for (const member of members) {
        member.task.details.writeMs += tookMs;
        if (written.ok) txnMetrics.onWritten(tag, member.outcome.records?.count ?? member.modifies.length);
        this.conclude(member, written);
      }
    };
    // Every outcome of raftstore is a reply, also an unknown one. So a rejection is a fault of this program, for which
    // the argument at the top does not hold. It fails the commands, and does not block their keys.
    const onThrown = (error: unknown): void => {
      for (const member of members) {
        releaseGuards(member);
        this.fail(member, error);
      }
    };
    // Each part of a span carries its own term and epoch, as below, and the reply comes when all parts have theirs.
    // Only a 1PC needs them to be atomic: a client may send the other commands Region by Region anyway. Those are
    // reported as undetermined if only some parts succeed.
    if (leader.span !== undefined) {
      writeAcross(this.deps, leader.span, data).then(onWritten, onThrown);
      return;
    }
    const { regionId, confVer, version, peerId, storeId, inFlashback } = first.task.ctx;
    assert(leader.term > 0n && leader.peer.regionId === regionId, "a write has the term of its region");
    // Suppose that this peer loses its leadership after the snapshot, another leader writes these keys, and this peer
    // is elected again. That takes at least two terms, and raftstore refuses a write that is two terms behind. If this
    // peer leads the very next term, nobody else has led, and the latches have protected the keys.
    const plain = { regionId, confVer, version, peerId, storeId, term: leader.term };
    const header = inFlashback === undefined ? plain : { ...plain, inFlashback };
    const kind = writeKindOf(options.txn, data);
    kv.write(leader.peer, header, changesOf(data), kind).then(onWritten, onThrown);
  }

  /**
   * Ends a command, or a batch of it, when the outcome of its write is known: releases what it
   * held, in this order.
   */
  private conclude<K extends TxnCommandKind>(member: Decided<K>, written: Reply<void>): void {
    const { outcome, release, task } = member;
    const { commitWaits, lockWaits, nextTurn, txnMetrics } = this.deps;
    // Guards go before latches: a key has at most one guard, and the next holder of the latch may take its own.
    releaseGuards(member);
    // Reads and prewrites that have met the lock of a commit in progress wait in `commitWaits`. Wake them, unless
    // nothing has changed. Otherwise two prewrites that are blocked by one lock would wake each other with each retry.
    if (written !== UNCHANGED || outcome.released.length > 0)
      commitWaits.onWritten(member.state.scannedKeys ?? task.keys);
    if (!written.ok) {
      this.refuse(member, fromFailure(written));
      return;
    }
    for (const status of outcome.knownStatus) this.statusCache.note(status);
    if (outcome.type === "write") this.end(task, ok(outcome.response));
    if (outcome.type === "write" && outcome.pessimisticLocks?.length === 0) this.passWakeUp(task);
    // Before the latches are released, so that a waiter that resumes is next in the latch's queue. Otherwise a newer
    // request in that queue would run first and take the lock.
    if (lockWaits.hasWaiters) lockWaits.onReleased(outcome.records?.released() ?? outcome.released);
    release();
    if (outcome.type === "continue") {
      txnMetrics.onStage(task.command.tag, "next_cmd");
      // The next batch starts in a later turn, so that a long command does not block the event loop.
      nextTurn(() => this.takeLatches(task, outcome.next));
    }
    if (lockWaits.hasWaiters) lockWaits.onAcquired(outcome.records?.acquired() ?? locksOf(outcome));
  }

  /** Lets a command wait for a pessimistic lock that another transaction holds. */
  private wait<K extends TxnCommandKind>({ release, task }: Member<K>, wait: WaitOutcome): void {
    const { command, ctx, details, fail, lockDeadlineMs, request } = task;
    assert(request.kind === "acquirePessimisticLock", "only pessimistic locks are waited for");
    this.deps.txnMetrics.onStage(command.tag, "lock_wait");
    this.admission.finish(task);
    const answer = task.answer as BlockedRequest["answer"];
    // Register before the latches are released. Otherwise the lock's owner could take them, remove its lock and find no
    // waiter, and this request would sleep on a free key until its timeout.
    this.deps.lockWaits.wait({ ctx, request, wait, lockDeadlineMs, details, answer, fail });
    release();
    this.deps.contention.note(wait.lock.key, "waits");
    this.deps.commitDelay.onContention();
  }

  /** Ends the members for which `failureOf` returns a reason. Returns the others. */
  private refuseSome<K extends TxnCommandKind>(
    members: readonly Member<K>[],
    failureOf: (task: Task<K>) => TxnFailure | undefined,
  ): readonly Member<K>[] {
    return members.filter((member) => {
      const failure = failureOf(member.task);
      if (failure !== undefined) this.refuse(member, failure);
      return failure === undefined;
    });
  }

  private refuse<K extends TxnCommandKind>(
    { release, task }: Pick<Member<K>, "release" | "task">,
    failure: TxnFailure,
  ): void {
    this.end(task, failure);
    release();
  }

  /** Fails a command after a bug or damaged data, and releases its latches. */
  private fail<K extends TxnCommandKind>({ release, task }: Pick<Member<K>, "release" | "task">, error: unknown): void {
    this.admission.finish(task);
    failOnce(task, error);
    this.passWakeUp(task);
    release();
  }

  /** Answers a command that holds nothing more except its latches. */
  private end<K extends TxnCommandKind>(task: Task<K>, reply: TxnReply<ResultOf<K>>): void {
    this.answer(task, reply);
    if (!reply.ok) this.passWakeUp(task);
  }

  private answer<K extends TxnCommandKind>(task: Task<K>, reply: TxnReply<ResultOf<K>>): void {
    const { metrics, txnMetrics } = this.deps;
    if (!reply.ok) {
      txnMetrics.onStage(task.command.tag, "error");
      metrics.onRefused(task.command.tag, reply.error);
    }
    this.admission.finish(task);
    answerOnce(task, reply);
  }

  /**
   * Remembers transactions that clients report as committed; a commit_ts must be above the start_ts. The cache only
   * makes a late prewrite of such a transaction take the stricter checks of a retry, so a false report does no harm.
   */
  noteTxnStatus(news: readonly TxnStatusReport[]): void {
    for (const txn of news) if (txn.commitTs > txn.startTs) this.statusCache.note(txn);
  }

  /** Commands that hold or wait for something; those that wait for a lock do not count. */
  get running(): number {
    return this.admission.running;
  }

  /** The oldest of those commands, at most `max`. */
  oldest(max: number): Running[] {
    return this.admission.oldest(max);
  }

  /** The approximate bytes of those commands, and the limit. */
  get memoryUse(): { readonly usedBytes: number; readonly maxBytes: number } {
    const maxBytes = this.deps.options.txn.memoryQuotaBytes;
    return { usedBytes: this.admission.memoryBytes, maxBytes };
  }

  /** The number of committed transactions that are remembered, and the limit. */
  get rememberedTxns(): { readonly used: number; readonly max: number } {
    const { size } = this.statusCache;
    return { used: size, max: this.deps.options.txn.statusCacheMax };
  }
}

/** Whether a command concerns a whole region, and must find its next keys before it can latch them. */
function mustScan<K extends TxnCommandKind>({ command, keys }: Task<K>, { scannedKeys }: CommandState<K>): boolean {
  return scannedKeys === undefined && keys.length === 0 && command.scan !== undefined;
}

/** Returns the name, for metrics, of a group's commands: they are of one kind. */
function tagOf<K extends TxnCommandKind>(members: readonly Member<K>[]): string {
  const [first] = members;
  assert(first !== undefined, "a group has a member");
  return first.task.command.tag;
}

function releaseGuards<K extends TxnCommandKind>({ outcome }: Decided<K>): void {
  // Many keys ascend, and the table gives up its last key at the least cost.
  if (outcome.type === "write") for (const guard of outcome.guards.toReversed()) guard.release();
}

/** Returns the locks that a write left, new or changed. */
function locksOf({
  modifies,
  pessimisticLocks,
}: Pick<WriteResult<unknown>, "modifies" | "pessimisticLocks">): readonly KeyedLock[] {
  if (pessimisticLocks !== undefined) return pessimisticLocks;
  return modifies.flatMap(({ cf, key, value }) =>
    cf === "lock" && value !== undefined ? [{ key, lock: parseLock(value) }] : [],
  );
}
