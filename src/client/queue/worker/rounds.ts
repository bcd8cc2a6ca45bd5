/**
 * The transactions of one worker, called *rounds*. A round stores the outcomes of attempts, claims further jobs and
 * renews the lease, all in one commit. One round runs at a time. A round never waits for a lock: the job on which it
 * conflicts goes to a side task.
 *
 * Invariant: a round that claims, or resolves an unknown commit outcome, writes the lease. So it conflicts with whoever
 * ends that lease, and once it has committed, no earlier round with an unknown outcome can still commit.
 */

import { assert, type Defined, equalBytes, MIB, rethrowAssertion } from "../../../base/index.js";
import { leaseTimeOf } from "../../lease_time.js";
import { CLIENT_DEFAULTS } from "../../options/client.js";
import { isGone } from "../../records/presence.js";
import { isQueuePair, JOB_ID } from "../../records/recognize.js";
import { AssertionFailedError, CommitUndeterminedError, WriteConflictError } from "../../txn/errors.js";
import { innerOf, type Transaction } from "../../txn/transaction.js";
import type { KvPair } from "../../types.js";
import { BATCH_MAX, isReplaced, type Jobs, LOOK_PAUSE_MIN_MS } from "../jobs.js";
import {
  ABANDONED,
  addedMsOf,
  decodeJob,
  encodeJob,
  encodeLease,
  type Failure,
  isPausedAt,
  type Lease,
  lastPartOf,
  msOf,
  NO_JOB,
  type StoredJob,
  stampOf,
} from "../layout.js";
import { RoundWrites } from "../round_writes.js";
import { leasesAndTimersIn, leasesIn } from "../sections.js";
import type { WorkOptions } from "../types.js";
import { ContendedJobs } from "./contended_jobs.js";
import { JobSelector } from "./job_selector.js";
import { Promoter } from "./promoter.js";
import { SideTasks } from "./side_tasks.js";

export type WorkPlan = Defined<Omit<WorkOptions, "signal">>;

/** A job is handed back if it was interrupted, rather than failed. */
export type Outcome = "done" | "handedBack" | { readonly failure: Failure; readonly isFinal: boolean };

/** A job that this worker has taken. Its key is never used again. */
export interface Claim {
  readonly number: number;
  readonly key: Uint8Array;
  /** The key under which the job has waited. */
  readonly waiting: Uint8Array;
  readonly job: StoredJob;
  /** When it was due, and the delay or backoff that led up to that. */
  readonly dueMs: number;
  readonly delayMs: number;
  /** Undefined until its attempt has ended. */
  outcome: Outcome | undefined;
}

type State =
  /** The worker has no job and no lease. */
  | { readonly kind: "idle" }
  /** Its lease is stored. A round renews it, or deletes it once no job is held. */
  | { readonly kind: "leased" }
  /**
   * A round has failed. The next one claims nothing, so that conflicts cannot delay the outcomes and the lease. It also
   * finds out whether the `doubtful` claims, whose commit had an unknown outcome, were stored.
   */
  | { readonly kind: "settling"; readonly doubtful: readonly Claim[] };

/** A round claims no further job once its jobs have this many bytes. */
const CLAIM_BYTES_MAX = 4 * MIB;
const RENEWALS_PER_LEASE = 3;

export class Rounds {
  readonly selector: JobSelector;
  /** In the order of their numbers; at most `concurrency`, plus those whose outcomes went to side tasks. */
  held: readonly Claim[] = [];
  /** By the local clock (the client's lease time), as is #lookAtMs. */
  renewedAtMs = 0;
  /** In each state, a worker that closes claims nothing. */
  isClosing = false;
  readonly #jobs: Jobs;
  readonly #plan: WorkPlan;
  readonly #signal: AbortSignal;
  /** The side tasks that store the outcome of a claim, or recover it from another worker, by the claim's key. */
  readonly #sideTasks: SideTasks;
  readonly #contended: ContendedJobs;
  readonly #promoter: Promoter;
  /** The claims of a dead worker that the current round recovers. */
  #abandoned: { readonly worker: string; readonly claims: readonly KvPair[] } | undefined;
  #lookAtMs = 0;
  #worker = "";
  /** The leases of the other workers at the last scan. */
  #others: readonly Lease[] = [];
  #nextClaim = 0;
  #state: State = { kind: "idle" };
  /**
   * The timeout of a round. It grows while rounds fail, so that a round that needs longer than the client's timeoutMs
   * can still finish.
   */
  #timeoutMs = 0;

  /** `wake` is called when nextAtMs may have changed. */
  constructor(jobs: Jobs, plan: WorkPlan, signal: AbortSignal, wake: () => void) {
    this.selector = new JobSelector(jobs.layout);
    this.#jobs = jobs;
    this.#plan = plan;
    this.#signal = signal;
    this.#contended = new ContendedJobs(jobs, this.selector, signal, wake);
    this.#promoter = new Promoter(jobs, this.selector, signal, wake);
    this.#sideTasks = new SideTasks(jobs.context, signal, () => {
      // This requests a scan of the leases, even from within a round, and leaves the floor where it is.
      this.selector.notify(jobs.layout.waiting.end);
      wake();
    });
  }

  /** When the next round is needed, by the local clock. */
  get nextAtMs(): number {
    const { held } = this;
    const { kind } = this.#state;
    if (kind === "settling" || this.#ended().length > 0 || this.#contended.turns.length > 0) return 0;
    if ((kind === "leased" && held.length === 0) || this.#mustPromote) return 0;
    const renewAtMs = kind === "leased" ? this.renewedAtMs + this.#plan.leaseMs / RENEWALS_PER_LEASE : Infinity;
    if (this.#roomBeside(held) === 0) return renewAtMs;
    return this.selector.isNotified ? 0 : Math.min(renewAtMs, this.#lookAtMs);
  }

  get #mustPromote(): boolean {
    return this.#promoter.isNeeded && !this.isClosing && this.#state.kind !== "settling";
  }

  /** Whether this worker can detect the death of another before that one's lease expires. */
  get hasNeighbours(): boolean {
    return this.#others.length > 0 && this.#jobs.presence.hasEnded !== undefined;
  }

  /** Requests a scan if the process of another worker has exited. */
  lookAtNeighbours(): void {
    if (this.#lookAtMs > 0 && this.#others.some((lease) => this.#isDead(lease))) this.#lookAtMs = 0;
  }

  /** Runs a round, and returns the new claims. After an error, the next round redoes its work. */
  async run(): Promise<readonly Claim[]> {
    if (this.#mustPromote) await this.#promoter.run();
    const beganMs = this.#nowMs();
    const state = this.#state;
    assert(state.kind !== "idle" || this.held.length === 0, "a worker holds jobs under a lease");
    if (this.selector.isNotified) this.#lookAtMs = 0;
    this.selector.lowerFloor();
    const turns = state.kind === "settling" ? [] : this.#contended.turns;
    // The jobs that were chosen before a pointer was locked may have been replaced.
    if (turns.length > 0) this.selector.forget();
    const endedEarly = this.#ended().length;
    let taken: readonly Claim[] = [];
    const round = async (txn: Transaction) => {
      this.#worker ||= stampOf(txn.startTs);
      const writes = new RoundWrites(txn, this.#jobs.layout, this.#jobs.context);
      const ended = this.#ended();
      // Committing on start_ts alone is safe only if no handler has ended since the round began. Otherwise a snapshot
      // could lack both the job and what its handler wrote after start_ts.
      if (ended.length === endedEarly) innerOf(txn).followOnlyStart();
      const kept = await this.#storeOutcomes(txn, writes, ended.slice(0, BATCH_MAX));
      taken = await (state.kind === "settling"
        ? this.#stillHeld(txn, state.doubtful)
        : this.#claim(txn, writes, this.#roomBeside(kept)));
      const held = [...kept, ...taken];
      const isRenewed = this.#writeLease(writes, held, taken.length > 0);
      this.#signal.throwIfAborted();
      return { held, isRenewed };
    };
    const timeoutMs = Math.max(this.#timeoutMs, this.#jobs.context.options.timeoutMs);
    try {
      const { held, isRenewed } = await this.#jobs.transact(round, { retry: 0, timeoutMs });
      if (state.kind !== "settling") this.#timeoutMs /= 2;
      if (isRenewed) this.renewedAtMs = beganMs;
      this.selector.onCommit();
      this.held = held;
      this.#state = { kind: held.length > 0 || state.kind === "settling" ? "leased" : "idle" };
      return taken;
    } catch (error) {
      rethrowAssertion(error);
      if (this.#nowMs() - beganMs > timeoutMs / 2) this.#timeoutMs = Math.min(4 * timeoutMs, CLIENT_DEFAULTS.timeoutMs);
      const doubtful = error instanceof CommitUndeterminedError ? taken : [];
      const isAtStake = this.held.length + doubtful.length + this.selector.chosen.length > 0;
      if (state.kind !== "settling" && isAtStake) this.#state = { kind: "settling", doubtful };
      this.#lookAtMs = 0;
      this.selector.forget();
      if (this.#setAside(error, taken)) return [];
      throw error;
    } finally {
      this.#abandoned = undefined;
      for (const turn of turns) turn.abort();
    }
  }

  /**
   * Gives the job on which a round has conflicted to a side task, and returns whether it has. A claim of this worker
   * stays held, and so under the lease, until a later round finds that it is gone.
   */
  #setAside(error: unknown, taken: readonly Claim[]): boolean {
    if (!(error instanceof WriteConflictError || error instanceof AssertionFailedError)) return false;
    const jobs = this.#jobs;
    const lost = taken.find(({ waiting }) => equalBytes(waiting, error.key));
    if (lost !== undefined) {
      const isLocked = error instanceof WriteConflictError && error.conflictCommitTs === 0n;
      return this.#contended.onLostClaim(lost, taken, isLocked ? error.conflictTs : 0n);
    }
    const isCause = (key: Uint8Array, job: StoredJob): boolean =>
      [key, jobs.pointerKeyOf(job)].some((written) => written && equalBytes(written, error.key));
    const start = (key: Uint8Array, move: (txn: Transaction, writes: RoundWrites) => Promise<unknown>): boolean =>
      this.#sideTasks.start(key, (options) =>
        jobs.transact((txn) => move(txn, new RoundWrites(txn, jobs.layout, jobs.context)), options),
      );
    // A replaced job and its successor have the same pointer, so there may be several causes.
    const own = this.#ended()
      .filter(({ job, key }) => isCause(key, job))
      .map((claim) => start(claim.key, (txn, writes) => this.#storeOutcomes(txn, writes, [claim])));
    const { claims = [], worker = "" } = this.#abandoned ?? {};
    const others = claims
      .filter(({ key, value }) =>
        isCause(
          key,
          decodeJob(value, () => ""),
        ),
      )
      .map(({ key }) => start(key, (txn, writes) => this.#recoverOne(txn, writes, worker, key)));
    return [...own, ...others].includes(true);
  }

  #nowMs(): number {
    return leaseTimeOf(this.#jobs.context.parts.time);
  }

  #isDead({ process }: Lease): boolean {
    return isGone(this.#jobs.presence, process);
  }

  #isOver(lease: Lease, txn: Transaction): boolean {
    return lease.untilMs <= msOf(txn.startTs) || this.#isDead(lease);
  }

  #ended(): Claim[] {
    return this.held.filter(({ key, outcome }) => outcome !== undefined && !this.#sideTasks.has(key));
  }

  /**
   * A possible poison job: it killed its worker, or ran alongside a job that did. Its last attempt runs alone, to find
   * out which.
   */
  #isSuspect({ attempts, error }: StoredJob): boolean {
    return error === ABANDONED && attempts >= this.#plan.attempts;
  }

  #roomBeside(claims: readonly Claim[]): number {
    const held = this.#sideTasks.size === 0 ? claims : claims.filter(({ key }) => !this.#sideTasks.has(key));
    if (this.isClosing || held.some(({ job }) => this.#isSuspect(job))) return 0;
    return Math.max(0, Math.min(this.#plan.concurrency - held.length, BATCH_MAX));
  }

  async #stillHeld(txn: Transaction, claims: readonly Claim[]): Promise<Claim[]> {
    if (claims.length === 0) return [];
    const values = await txn.batchGet(claims.map(({ key }) => key));
    return claims.filter((_, i) => values[i] !== undefined);
  }

  /** Returns the claims that remain. */
  async #storeOutcomes(txn: Transaction, writes: RoundWrites, ended: readonly Claim[]): Promise<Claim[]> {
    // A handler may end after it has called finish(), or has lost its job. That must be checked, unless the only write
    // is the deletion of its claim.
    const open = ended.filter(({ job, outcome }) => outcome !== "done" || job.key !== undefined);
    const unfinished = await this.#stillHeld(txn, open);
    const jobs = await this.#jobs.withOwnKeys(
      txn,
      unfinished.map(({ job }) => job),
    );
    const kept = new Set(this.held);
    for (const claim of ended) {
      const job = jobs[unfinished.indexOf(claim)];
      if (!(job ? await this.#conclude(writes, job, claim) : writes.admits())) break;
      writes.delete(claim.key);
      kept.delete(claim);
    }
    return [...kept];
  }

  /** Moves a claimed job to its next state. Returns false if the round has no room for that. */
  async #conclude(writes: RoundWrites, ran: StoredJob, claim: Claim): Promise<boolean> {
    const outcome = claim.outcome as Outcome;
    const { attempts, backoffMaxMs, backoffMs } = this.#plan;
    const job = typeof outcome === "object" ? { ...ran, ...outcome.failure } : ran;
    if (!writes.admits(job)) return false;
    const waitMs = Math.min(backoffMs * 2 ** Math.min(job.attempts - 1, 64), backoffMaxMs);
    if (typeof outcome === "object" && (outcome.isFinal || job.attempts >= attempts)) this.#jobs.fail(writes, job);
    else if (outcome === "done" || isReplaced(claim.job, job)) await this.#jobs.freeKey(writes, job);
    else if (outcome === "handedBack") await this.#jobs.putBack(writes, { ...job, attempts: job.attempts - 1 });
    else await this.#jobs.enqueue(writes, job, this.#jobs.dueAfter(writes, waitMs));
    return true;
  }

  async #claim(txn: Transaction, writes: RoundWrites, room: number): Promise<Claim[]> {
    if (room === 0 || writes.isFull || this.#lookAtMs > this.#nowMs()) return [];
    const { selector } = this;
    selector.advanceTo(msOf(txn.startTs));
    const lookAtMs = selector.chosen.length === 0 ? await this.#look(txn, writes, room) : 0;
    const keys = selector.chosen.slice(0, room);
    const values = await selector.values(txn, room);
    const taken: Claim[] = [];
    let bytes = 0;
    for (const [i, stored] of values.entries()) {
      const waiting = keys[i] as Uint8Array;
      const found = stored && isQueuePair(waiting, stored) ? this.#jobs.decode(txn, stored) : undefined;
      if (stored && !found) selector.ignore(waiting);
      if (stored && found && !this.#contended.skips({ waiting, job: found })) {
        const job = { ...found, attempts: found.attempts + 1 };
        // A possible poison job fills a round by itself.
        bytes += this.#isSuspect(job) ? Infinity : stored.length;
        if (bytes > CLAIM_BYTES_MAX && taken.length > 0) break;
        if (!writes.admits(job)) break;
        writes.take(waiting);
        if (job.error === NO_JOB) this.#jobs.fail(writes, found);
        else taken.push(this.#hold(writes, job, waiting));
      }
      selector.pass();
    }
    this.#lookAtMs = selector.chosen.length === 0 ? lookAtMs : 0;
    // Another worker is ahead on these keys, or the jobs of a dead one have filled the round.
    if (taken.length === 0 && keys.length > 0) selector.forget();
    return taken;
  }

  #hold(writes: RoundWrites, job: StoredJob, waiting: Uint8Array): Claim {
    const number = this.#nextClaim++;
    const key = this.#jobs.layout.key("active", this.#worker, number);
    writes.put(key, encodeJob(job));
    const dueMs = this.#jobs.layout.dueMsOf(waiting);
    const place = lastPartOf(waiting);
    const delayMs = JOB_ID.test(place) ? Math.max(0, dueMs - addedMsOf(place)) : 0;
    return { number, key, waiting, job, dueMs, delayMs, outcome: undefined };
  }

  /**
   * Scans for work. Returns when to scan again, by the local clock, if this round takes all chosen jobs. Leases and
   * waiting jobs come from one snapshot, so a worker that goes to sleep has a timer for every job, and a worker that
   * sees a job of an undo or import also sees its pause.
   */
  async #look(txn: Transaction, writes: RoundWrites, room: number): Promise<number> {
    const nowMs = msOf(txn.startTs);
    let others: Lease[] = [];
    const scan = leasesAndTimersIn(txn, this.#jobs.layout, nowMs, this.#promoter.timersToRead);
    const share = scan.then(({ leases }) => {
      others = leases.filter(({ worker }) => worker !== this.#worker);
      const rank = others.filter(({ worker }) => worker < this.#worker).length;
      return { rank, busy: others.length + 1 };
    });
    const dueMs = await this.selector.look(txn, nowMs, share, room);
    const isPaused = isPausedAt(others, nowMs);
    if (isPaused) this.selector.rewind();
    const defers = this.#promoter.onScan(isPaused ? [] : (await scan).timers);
    if (defers) this.selector.forget();
    const ended = others.filter((lease) => this.#isOver(lease, txn));
    this.#others = others;
    for (const lease of ended) if (await this.#recover(txn, writes, lease)) return 0;
    if (defers) return 0;
    const living = others.filter((lease) => !ended.includes(lease));
    const waitMs = Math.min(isPaused ? Infinity : dueMs, ...living.map(({ untilMs }) => untilMs)) - nowMs;
    return waitMs > 0 ? this.#nowMs() + Math.max(waitMs, LOOK_PAUSE_MIN_MS) : 0;
  }

  /** Requeues the jobs of an expired lease. Returns false if side tasks have all that are left. */
  async #recover(txn: Transaction, writes: RoundWrites, lease: Lease): Promise<boolean> {
    const { layout } = this.#jobs;
    const all = await txn.scan(layout.claimsOf(lease), { limit: BATCH_MAX + this.#sideTasks.size }).toArray();
    const claims = all.filter(({ key }) => !this.#sideTasks.has(key)).slice(0, BATCH_MAX);
    if (claims.length === 0 && all.length > 0) return false;
    this.#abandoned = { worker: lease.worker, claims };
    await this.#jobs.recover(txn, writes, claims, this.#plan.attempts);
    const isEmptied = all.length < BATCH_MAX && claims.length === all.length && !writes.isFull;
    if (isEmptied) writes.delete(layout.key("lease", lease.worker));
    return true;
  }

  /** While the side task waited for its key, the other worker may have renewed its lease or ended the job. */
  async #recoverOne(txn: Transaction, writes: RoundWrites, worker: string, key: Uint8Array): Promise<void> {
    const [leases, value] = await Promise.all([leasesIn(txn, this.#jobs.layout), txn.get(key)]);
    if (value !== undefined && leases.some((lease) => lease.worker === worker && this.#isOver(lease, txn)))
      await this.#jobs.recover(txn, writes, [{ key, value }], this.#plan.attempts);
  }

  /**
   * Returns whether it has renewed the lease. After a conflict, a worker writes a lease even without jobs, so that it
   * is given a share.
   */
  #writeLease(writes: RoundWrites, held: readonly Claim[], hasTaken: boolean): boolean {
    const { leaseMs } = this.#plan;
    const worker = this.#worker;
    const key = this.#jobs.layout.key("lease", worker);
    if (this.#state.kind !== "settling") {
      if (held.length === 0 && this.#state.kind === "leased") writes.delete(key);
      const isFresh = this.#nowMs() < this.renewedAtMs + leaseMs / RENEWALS_PER_LEASE;
      if (held.length === 0 || (isFresh && !hasTaken)) return false;
    }
    const firstClaim = held[0]?.number ?? this.#nextClaim;
    const [untilMs, process] = [this.#jobs.dueAfter(writes, leaseMs), this.#jobs.presence.mark()];
    writes.put(key, encodeLease({ worker, untilMs, firstClaim, process }));
    return true;
  }
}
