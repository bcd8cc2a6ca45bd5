/**
 * The state and the rules of one transaction, behind the public class in transaction.ts. Keys are in request form, and
 * arguments are already checked.
 *
 * Invariant: calls take effect in call order, whether or not the caller awaits them. Each call enters the latch queue
 * before its first await.
 */

import { assert, compareBytes, equalBytes, rethrowAssertion, TikvError, withDefaults } from "../../base/index.js";
import { offAbort, onAbort } from "../../base/timers/index.js";
import { type Addition, COUNTER_BYTES_MAX, quoteKey } from "../../format/codec/index.js";
import { ADMISSION, type Admission } from "../admission.js";
import { mapKey } from "../arguments.js";
import { addRemedy, ClientError, readOnlyError, withCaller, withLongKey } from "../errors.js";
import { fixedAs, type OptionRule } from "../options/rules.js";
import type { BeginOptions, CommitOptions, IsolationName, LockKeysOptions, LockOptions } from "../options/txn.js";
import { type Backoffer, beforeEnd } from "../region/backoff.js";
import type { OperationOptions } from "../types.js";
import { CommitWithAdds } from "./add/commit.js";
import { PendingAdds } from "./add/pending.js";
import { type CommitMutation, choosePrimary, fitsAsyncCommit, leavesLock, toMutations } from "./commit/plan.js";
import type { CommitInput } from "./commit/prewrite.js";
import { commitTwoPhase, inWindows } from "./commit/two_phase.js";
import type { LatchedCall } from "./compound_writes.js";
import type { TxnClientContext } from "./context.js";
import { CommitUndeterminedError, KeyExistsError, TxnTooLargeError, WriteConflictError } from "./errors.js";
import type { Entry, Expiry } from "./expiry.js";
import type { Guard } from "./isolation/guard.js";
import { Horizon } from "./isolation/horizon.js";
import { ReadSet, type UnlockedReads } from "./isolation/read_set.js";
import { SerialCheck } from "./isolation/serial_check.js";
import type { LockResolver } from "./lock/resolver.js";
import { LockedKeys } from "./locked_keys.js";
import { KeyLatches, type KeySpan } from "./order/latches.js";
import { type ReadView, readMany, readOne } from "./own_reads.js";
import { PessimisticLocks } from "./pessimistic.js";
import type { LockedStart } from "./retry/locked_start.js";
import { checkNoQueue, reconcileLocks } from "./retry/locked_start.js";
import { type KnownValues, SnapshotReader } from "./snapshot_reader.js";
import { UnionStore } from "./union_store.js";

/**
 * - active: accepts reads and writes.
 * - committing: commit() is running.
 * - committed, rolledBack: ended.
 * - undetermined: ended; whether it was committed is unknown.
 */
export type TxnState = "active" | "committing" | "committed" | "rolledBack" | "undetermined";

/** A getForUpdate also locks the keys of up to this many calls that are queued behind it. */
const LOCKS_AHEAD_MAX = 255;

/** The internal options with which a transaction begins. */
export interface Opening {
  readonly guard?: Guard | undefined;
  /** Bounds its waiting calls. The default is the bound that the whole thread shares. */
  readonly admission?: Admission | undefined;
  /** Whether it comes from begin(), so that the program must commit or roll it back. */
  readonly isManual?: boolean;
  /** Whether a conflict is followed by another attempt, which waits for the locks of its keys. */
  readonly mayRetry?: boolean;
  /** Only for a retry: the locks that it took in advance. The transaction reads at their for_update_ts. */
  readonly start?: LockedStart | undefined;
  /** Only for a retry: how far its horizon (isolation/horizon.ts) lies ahead of its snapshot. */
  readonly horizonMs?: number | undefined;
}

export class OpenTransaction {
  /** The timestamp of its snapshot. */
  readonly startTs: bigint;
  /** The start_ts in its locks and records. It is earlier than `startTs` only for a retry that began with locks. */
  readonly lockTs: bigint;
  readonly isPessimistic: boolean;
  readonly mayRetry: boolean;
  readonly isManual: boolean;
  readonly admission: Admission;
  /** Refuses options of a call that ask for another way to read or lock. */
  readonly rule: OptionRule;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #options: BeginOptions;
  readonly #isolation: IsolationName;
  #guard: Guard | undefined;
  readonly #horizon: Horizon | undefined;
  readonly #own = new UnionStore();
  readonly #adds = new PendingAdds();
  readonly #snapshot: SnapshotReader;
  /** Returns the time since `lockTs`. */
  readonly #elapsedMs: () => number;
  /** Only for a pessimistic transaction or a retry. */
  readonly #locks: PessimisticLocks | undefined;
  /** Only for a pessimistic transaction. */
  readonly #locked: LockedKeys | undefined;
  /** Whether endLease() has begun to release the locks. */
  #hasUnlocked = false;
  #leaseError: WriteConflictError | undefined;
  /** Stops holding GC back. */
  readonly #releaseGc: () => void;
  #state: TxnState = "active";
  #isStartRecent = false;
  #committed: Promise<bigint | undefined> | undefined;
  readonly #latches: KeyLatches;
  /** Undefined if the prewrite's conflict check is all that the isolation level requires. */
  readonly #reads: ReadSet | undefined;
  /** The same, at every level: an add to a key that was read must conflict. */
  readonly #seen: ReadSet;
  /** The end of the latest lock call; lock calls run one at a time. */
  #lastLocking: Promise<unknown> = Promise.resolve();
  /** The keys of the latest consecutive getForUpdate calls without options. Such calls share their requests. */
  #lockGroup: Uint8Array[] | undefined;
  /** The writes and lock calls in flight. */
  readonly #changes = new Set<Promise<unknown>>();
  /** The keys of checkAtCommit(), unless the transaction is serializable and checks all its reads. */
  #checked: ReadSet | undefined;
  #atCommit: ((nowTs: bigint) => void)[] | undefined;

  /** `startTs` must be a timestamp that PD has just issued. */
  constructor(
    startTs: bigint,
    options: BeginOptions,
    context: TxnClientContext,
    resolver: LockResolver,
    { admission = ADMISSION, guard, horizonMs, isManual = false, mayRetry = false, start }: Opening = {},
  ) {
    assert(start === undefined || start.locks.forUpdateTs === startTs, "a retry reads after its locks");
    this.startTs = startTs;
    this.lockTs = start?.locks.startTs ?? startTs;
    this.isPessimistic = options.pessimistic ?? false;
    this.#isolation = options.isolation ?? context.options.isolation;
    this.rule = fixedAs(this.#isolation, this.isPessimistic);
    const isSerializable = this.#isolation === "serializable";
    const checksReads = isSerializable || (this.isPessimistic && this.#isolation === "snapshot");
    this.#reads = checksReads ? new ReadSet() : undefined;
    this.#seen = this.#reads ?? new ReadSet();
    this.mayRetry = mayRetry;
    this.isManual = isManual;
    this.admission = admission;
    this.#guard = guard;
    this.#horizon = horizonMs === undefined ? undefined : new Horizon(startTs, horizonMs);
    // A copy: the caller may change its object for the next transaction.
    this.#options = { ...options };
    this.#context = context;
    this.#resolver = resolver;
    this.#snapshot = this.#readerAt(startTs, start?.known);
    this.#releaseGc = context.gcHold.add(this.#snapshot, startTs);
    this.#latches = new KeyLatches(context.options.pendingMax);
    const { managedTtlMs } = context.options;
    const locks =
      start?.locks ?? (this.isPessimistic ? new PessimisticLocks(startTs, context, resolver, managedTtlMs) : undefined);
    const beganMs = context.parts.time.nowMs();
    this.#elapsedMs = locks?.elapsedMs ?? (() => context.parts.time.nowMs() - beganMs);
    this.#locks = locks;
    if (locks === undefined) return;
    context.holders.add(locks);
    if (start !== undefined && options.signal) onAbort(options.signal, this.#onAbort);
    if (!this.isPessimistic) return;
    this.#locked = new LockedKeys(locks, {
      context,
      own: this.#own,
      reads: this.#reads,
      startTs,
      readerAt: (ts) => this.#readerAt(ts),
      isSerializable,
      lockWaitMs: options.lockWaitMs ?? context.options.lockWaitMs,
    });
  }

  get state(): TxnState {
    return this.#state;
  }

  get firstReads(): readonly Uint8Array[] {
    return this.#snapshot.firstReads;
  }

  get isSerializable(): boolean {
    return this.#isolation === "serializable";
  }

  /**
   * Returns the keys that the transaction has written or locked, and its other reads if the isolation level tracks
   * them.
   */
  usedKeys(): { readonly written: readonly Uint8Array[]; readonly reads: UnlockedReads | undefined } {
    const written = this.#own.writes().map(({ key }) => key);
    return { written, reads: this.#reads?.without(written) };
  }

  /** Returns the keys that the transaction has written or locked, and then those to which it only adds. */
  changedKeys(): Uint8Array[] {
    return [...this.#own.writes(), ...this.#adds.mutations()].map(({ key }) => key);
  }

  /** Whether it has begun with locks, for which the program has not asked. */
  get hasLockedInAdvance(): boolean {
    return this.lockTs !== this.startTs;
  }

  /** Set once endLease() has released the locks of a pessimistic retry. Its lock calls and its commit throw this. */
  get leaseError(): WriteConflictError | undefined {
    return this.#leaseError;
  }

  /** Set if the function has missed a key that has not expired yet. Unless it commits, its outcome does not count. */
  get horizonError(): WriteConflictError | undefined {
    return this.#horizon?.conflict(this.#context.parts.mode);
  }

  /**
   * Gives up the locks that a retry has taken in advance. An optimistic retry can still commit, because the stores
   * check unlocked keys for conflicts. A pessimistic retry keeps its locks if its function has asked for all of them by
   * now. Otherwise it fails, because its other locks depend on its primary.
   */
  endLease(): void {
    const locks = this.#locks;
    if (locks === undefined || this.#state !== "active") return;
    if (this.isPessimistic) {
      if (locks.holdsOnly(this.usedKeys().written)) return;
      const key = this.#context.parts.mode.fromWire(locks.primary as Uint8Array);
      this.#leaseError = new WriteConflictError(key, 0n, 0n, "the retry has outlasted the lease of its locks");
    }
    this.#hasUnlocked = true;
    void locks.unlock();
  }

  /** The commit will throw anyway, so the locks need not stay until a function that ignores the signal returns. */
  readonly #onAbort = (): void => {
    if (this.#state === "active") void this.#locks?.release();
  };

  /** Direct access to the write buffer. Writes made here skip the size checks, the latches and the locks. */
  get own(): UnionStore {
    return this.#own;
  }

  /**
   * Declares that everything that the commit must follow had ended before start_ts was requested, as for a single
   * write. That saves the round trip for a second timestamp.
   */
  followOnlyStart(): void {
    this.#isStartRecent = true;
  }

  /** Makes the commit fail if a key has changed since the snapshot, at every isolation level. It takes no lock. */
  checkAtCommit(key: Uint8Array): void {
    if (!this.isSerializable) this.#checked ??= new ReadSet();
    (this.#checked ?? this.#reads)?.add(key);
  }

  /** Makes the commit fail unless a key has a certain value then. The transaction need not have read the key. */
  guardBy(guard: Guard): void {
    assert(this.#guard === undefined, "a transaction has one guard");
    this.#guard = guard;
  }

  /** Registers `step`, which runs at the start of the commit and may change the writes, using a new timestamp. */
  atCommit(step: (nowTs: bigint) => void): void {
    this.#atCommit ??= [];
    this.#atCommit.push(step);
  }

  /**
   * Runs a write or a lock call. If commit() is called while it is in flight, the commit waits for it, and fails if it
   * fails.
   */
  async change<T>(run: () => Promise<T>): Promise<T> {
    if (this.#context.options.isReadOnly) throw readOnlyError();
    const running = run();
    this.#changes.add(running);
    try {
      return await running;
    } catch (error) {
      throw withCaller(error);
    } finally {
      this.#changes.delete(running);
    }
  }

  /** Runs a write of several steps under the latches of `span`; see compound_writes.ts. */
  latched<T>(span: KeySpan, given: LockOptions, write: (call: LatchedCall) => Promise<T>): Promise<T> {
    const options = { ...given };
    const run = (op: Backoffer): Promise<T> => write(this.#latchedCall(options, op));
    if (this.#locked !== undefined) return this.#locking(span, options, run);
    const op = this.#beginCall(options);
    this.#applyAdds(span);
    return this.#latches.run(span, () => run(op), op.join.bind(op));
  }

  #latchedCall(options: LockOptions, op: Backoffer): LatchedCall {
    this.#adds.checkNotLost();
    const own = this.#own;
    const view: ReadView = { ...this.#view(options), own: (_, _op, look) => look(own), newOp: () => op.fork() };
    return { view, own, locked: this.#locked, options, checkSize: this.#checkSize.bind(this) };
  }

  /** A pessimistic transaction locks the key now, as for any write. */
  add(key: Uint8Array, addition: Addition, options: LockOptions): void | Promise<void> {
    if (this.isPessimistic)
      return this.latched([key], options, (call) => this.#adds.apply(call, [{ key, additions: [addition] }]));
    this.#beginCall(options);
    this.#checkSize(key, COUNTER_BYTES_MAX);
    this.#adds.push(key, addition);
  }

  /** Call it before a call enters the latches of `span`. The pending adds to those keys then precede it. */
  #applyAdds(span: KeySpan): void {
    const taken = this.#adds.take(span);
    if (taken.length === 0) return;
    const keys = taken.map(({ key }) => key);
    const apply = async (): Promise<void> => this.#adds.apply(this.#latchedCall({}, this.#newOp({})), taken);
    // Assertions: `lose` rethrows them.
    this.#latches.run(keys, () => apply().catch(this.#adds.lose)).catch(this.#adds.lose);
  }

  /**
   * Keeps other transactions from changing keys until the commit; see getForUpdate. Returns one
   * value for each key with `returnValues`, otherwise none. Throws LockTimeout, Deadlock,
   * TxnAborted.
   */
  async lockKeys(wires: readonly Uint8Array[], options: LockKeysOptions): Promise<(Uint8Array | undefined)[]> {
    const returnValues = options.returnValues ?? false;
    const locked = this.#locked;
    if (locked === undefined) {
      this.#beginCall(options);
      for (const key of wires) this.#own.lock(key);
      return returnValues ? readMany(this.readView(options), wires) : [];
    }
    const isPlain = returnValues && wires.length === 1 && Object.keys(options).length === 1;
    const group = (isPlain && this.#lockGroup) || [];
    const place = isPlain ? group.push(wires[0] as Uint8Array) : 0;
    // The calls of a group wait together, so each call's timeout and lock wait count from when it was made.
    const calledMs = this.#elapsedMs();
    const earlyOp = place > 1 ? this.#beginCall(options) : undefined;
    const locking = this.#locking(wires, options, async (turnOp) => {
      const op = earlyOp ?? turnOp;
      const ahead = group.slice(place, place + LOCKS_AHEAD_MAX);
      const waitedMs = place > 1 ? this.#elapsedMs() - calledMs : 0;
      const values = await locked.lock(wires, { ...options, returnValues, ahead, waitedMs }, op);
      if (returnValues) this.#reads?.refresh(wires);
      return values;
    });
    this.#lockGroup = isPlain ? group : undefined;
    return locking;
  }

  /**
   * Returns what a write of `key` would replace, with its expiry. The transaction must not have written
   * the key, and a pessimistic one must have locked it.
   */
  entryForUpdate(key: Uint8Array): Promise<Entry | undefined> {
    const reader = this.#locked ? this.#readerAt(this.#locked.locks.forUpdateTs) : this.#snapshot;
    return reader.getEntry(key, this.#beginCall({}));
  }

  /** Writes a pair. Pessimistic: throws what lockKeys throws, and WriteConflict. */
  async put(key: Uint8Array, value: Uint8Array, options: LockOptions, expiry?: Expiry): Promise<void> {
    return this.#write(key, value.length, options, () => this.#own.put(key, value, expiry));
  }

  /**
   * Writes the value of a key again with another expiry. Returns false, and changes nothing, if the key
   * has no value. It reads as getForUpdate does, and throws what that throws.
   */
  async expire(key: Uint8Array, expiry: Expiry, options: LockOptions): Promise<boolean> {
    const rewrite = (value: Uint8Array | undefined): boolean => {
      this.#own.lock(key);
      if (value === undefined) return false;
      if (this.#own.get(key) === undefined) this.#checkSize(key, value.length);
      this.#own.put(key, value, expiry);
      return true;
    };
    const locked = this.#locked;
    if (locked === undefined)
      return this.latched([key], options, async ({ view }) => rewrite(await readOne(view, key)));
    return this.#locking([key], options, async (op) => {
      const [value] = await locked.lock([key], { ...options, returnValues: true }, op);
      await locked.checkNotStale(key, op);
      return rewrite(value);
    });
  }

  /** Deletes a key; a missing key is not an error. Throws what put throws. */
  async delete(key: Uint8Array, options: LockOptions): Promise<void> {
    return this.#write(key, 0, options, () => this.#own.delete(key));
  }

  /**
   * Writes a pair whose key must have no value. Throws KeyExists immediately if the transaction is
   * pessimistic or has put the key itself; otherwise commit throws it.
   */
  async insert(key: Uint8Array, value: Uint8Array, options: LockOptions, expiry?: Expiry): Promise<void> {
    // An insert tells whether the key exists, even if it leaves no lock in the end.
    if (this.#isolation === "serializable") this.#reads?.add(key);
    const insert = (): void => {
      if (this.#own.insert(key, value, this.isPessimistic, expiry)) return;
      throw new KeyExistsError(this.#context.parts.mode.fromWire(key));
    };
    return this.#write(key, value.length, options, insert, true);
  }

  /**
   * Makes all writes visible at once; returns commit_ts, undefined if there was nothing to write.
   * Keys that were only locked, or inserted and deleted again, are still checked. After
   * WriteConflict, KeyExists, TxnAborted or AssertionFailed the transaction is rolled back; after
   * CommitUndetermined it is unknown whether it was committed. `isSingleCall`: the transaction began
   * within the call that commits it, so start_ts is above every timestamp that the caller can know.
   */
  async commit(options: CommitOptions, isSingleCall = false): Promise<bigint | undefined> {
    const op = this.#beginCall(options);
    this.#context.commits.begin();
    this.#state = "committing";
    this.#committed = this.#commit(options, isSingleCall, op);
    return this.#committed;
  }

  /** If a commit is in flight, waits for it and throws its error. */
  async awaitCommit(): Promise<void> {
    if (this.#state === "committing") await this.#committed;
  }

  /** Extends the remedy of an error that the program will get, if only the check of reads has failed the commit. */
  suggestSnapshot(error: unknown): void {
    if (!(error instanceof WriteConflictError && this.isSerializable && this.#committed !== undefined)) return;
    const wire = this.#context.parts.mode.toWire(error.key);
    if (this.#own.writes().some(({ key }) => equalBytes(key, wire))) return;
    addRemedy(
      error,
      'If the transaction may commit although what it has only read changes, pass isolation: "snapshot".',
    );
  }

  async #commit(options: CommitOptions, isSingleCall: boolean, op: Backoffer): Promise<bigint | undefined> {
    let hasBegun = false;
    let committed: readonly CommitMutation[] = [];
    try {
      if (this.#changes.size > 0 || this.#atCommit || !this.#latches.isIdle) await this.#completeWrites(op);
      if (!this.#adds.isEmpty) await this.#applyUsedAdds(op);
      this.#adds.checkCommit();
      const hasAdds = !this.#adds.isEmpty;
      const advanceLocks = this.hasLockedInAdvance && (hasAdds || !this.#own.isEmpty) ? this.#locks : undefined;
      if (advanceLocks && this.#leaseError) throw this.#leaseError;
      // While other locks name the primary, it is part of the commit even if this attempt has not written it.
      if (advanceLocks && !this.#hasUnlocked) this.#own.lock(advanceLocks.primary as Uint8Array);
      const inserted = advanceLocks && !this.isPessimistic ? await reconcileLocks(advanceLocks, this.#own, op) : [];
      // Its prewrite may be a pessimistic one; see reconcileLocks().
      if (hasAdds) for (const { key, mustBeAbsent } of this.#own.writes()) if (mustBeAbsent) this.#own.lock(key);
      const absent = [...inserted, ...this.#own.keepLocksOfUndoneInserts()];
      if (absent.length > 0) await this.#checkAbsent(absent, op);
      const input = this.#commitInput(options, isSingleCall);
      if (this.#horizon?.hasHidden && !input?.mutations.some(leavesLock)) throw this.horizonError;
      if (input === undefined) {
        this.#guard?.check();
        this.#state = "committed";
        return undefined;
      }
      // change() has not checked the writes that were made to `own` directly.
      if (this.#context.options.isReadOnly) throw readOnlyError();
      if (this.mayRetry && this.#locks === undefined && !this.#context.retrying.isEmpty) {
        const keys = this.#own.writes().map(({ key }) => key);
        checkNoQueue(keys, this.#context);
      }
      const [context, resolver] = [this.#context, this.#resolver];
      const commit = (): Promise<bigint | undefined> => {
        hasBegun = true;
        if (!hasAdds) return commitTwoPhase(input, context, resolver, op);
        const held = this.#hasUnlocked ? undefined : this.#locks;
        const unchecked = this.isSerializable ? undefined : this.#seen;
        return new CommitWithAdds(input, { context, resolver, snapshotTs: this.startTs, held, unchecked }, op).run();
      };
      // A single write has already entered the limits on calls and bytes in flight. Adds wait for locks outside them.
      const holdsLocks = this.#locks !== undefined;
      const commitTs = await (isSingleCall || hasAdds ? commit() : inWindows(input, holdsLocks, context, op, commit));
      committed = input.mutations;
      this.#state = "committed";
      return this.#own.isReadOnly && !hasAdds ? undefined : commitTs;
    } catch (error) {
      // After an unexpected error in the middle of the protocol, the outcome is unknown.
      const isOpen = error instanceof CommitUndeterminedError || (hasBegun && !(error instanceof TikvError));
      this.#state = isOpen ? "undetermined" : "rolledBack";
      if (this.isManual) this.suggestSnapshot(error);
      throw this.#withLongKey(error, () => this.changedKeys());
    } finally {
      this.#end();
      // This is safe even if the outcome is unknown. It removes no prewritten lock, and a delayed prewrite takes a
      // missing lock again only if nothing was written to the key since.
      if (this.#locks !== undefined) await this.#locks.release(committed);
      this.#context.commits.end();
    }
  }

  /** Applies the adds to keys that the transaction has used in any other way. Those keys conflict as usual. */
  #applyUsedAdds(op: Backoffer): Promise<void> | undefined {
    const locks = this.#locks;
    const isUsed = (key: Uint8Array): boolean =>
      this.#own.has(key) ||
      this.#seen.mayBeStale(key) ||
      (locks !== undefined && (locks.has(key) || locks.shares(key)));
    const taken = this.#adds.takeIf(isUsed);
    return taken.length === 0 ? undefined : this.#adds.apply(this.#latchedCall({}, op), taken);
  }

  /** Discards all writes and releases all locks. Has no effect on a transaction that has ended. */
  async rollback(): Promise<void> {
    if (this.#state !== "active") return;
    this.#state = "rolledBack";
    this.#end();
    await this.#locks?.release();
  }

  /**
   * Waits for the calls that the program has not awaited. Throws if one fails, because the program may rely on its
   * write.
   */
  async #completeWrites(op: Backoffer): Promise<void> {
    await beforeEnd(op, this.#context.parts.time, Promise.all([...this.#changes, this.#latches.idle()]));
    if (this.#atCommit === undefined) return;
    const nowTs = await this.#context.timestamp(op);
    for (const step of this.#atCommit) step(nowTs);
  }

  /** Throws KeyExists if a read finds one of the keys. */
  async #checkAbsent(keys: readonly Uint8Array[], op: Backoffer): Promise<void> {
    const taken = await (await this.#reader(op)).firstPresent(keys, op);
    if (taken !== undefined) throw new KeyExistsError(this.#context.parts.mode.fromWire(taken));
  }

  #end(): void {
    this.#releaseGc();
    if (this.#locks === undefined) return;
    this.#context.holders.remove(this.#locks);
    if (this.#options.signal) offAbort(this.#options.signal, this.#onAbort);
  }

  #commitInput(options: CommitOptions, isSingleCall: boolean): CommitInput | undefined {
    const own = withDefaults(this.#options, options);
    const { asyncCommit, assertions, onePc } = withDefaults(this.#context.options, own);
    const locks = this.#locks;
    const mutations = toMutations(this.#own.writes(), locks?.keys ?? new Set());
    if (!this.#adds.isEmpty) {
      for (const add of this.#adds.mutations()) mutations.push(add);
      mutations.sort((a, b) => compareBytes(a.key, b.key));
    }
    const primary = primaryOf(mutations, locks?.primary);
    if (primary === undefined) return undefined;
    const horizon = this.#horizon?.hasHidden ? this.#horizon : undefined;
    const serialCheck = this.#serialCheck(mutations, horizon);
    return {
      serialCheck,
      onCommitTs: locks?.endHold,
      startTs: this.lockTs,
      mayRetry: this.mayRetry,
      nowTs: isSingleCall || this.#isStartRecent ? this.startTs : undefined,
      mutations,
      primary,
      isPessimistic: this.isPessimistic,
      // The store checks unlocked keys for versions above this timestamp, so for them it must be the snapshot's.
      forUpdateTs: this.#locked?.locks.forUpdateTs ?? (locks ? this.startTs : 0n),
      expectedLocks: locks?.expected,
      maxCommitTs: serialCheck?.maxCommitTs,
      hiddenExpireTs: horizon?.leastCommitTs,
      sizeBytes: this.#own.sizeBytes + this.#adds.sizeBytes,
      elapsedMs: this.#elapsedMs,
      assertions,
      modes: {
        onePc: onePc && !horizon && mutations.some(leavesLock),
        async: serialCheck?.hasReads !== true && asyncCommit && !horizon && fitsAsyncCommit(mutations),
      },
    };
  }

  #serialCheck(mutations: readonly CommitMutation[], horizon: Horizon | undefined): SerialCheck | undefined {
    const reads = this.#isolation === "serializable" ? this.#reads : (this.#checked ?? (this.#guard && new ReadSet()));
    if (reads === undefined) return undefined;
    // An optimistic prewrite checks each key that it locks.
    const open = reads.without(this.#locked?.unchanged ?? mutations.filter(leavesLock).map(({ key }) => key));
    return new SerialCheck(open, this.startTs, this.#context, this.#resolver, { guard: this.#guard, horizon });
  }

  /** Performs a write under the latch of its key. A pessimistic transaction locks the key first. */
  #write(
    key: Uint8Array,
    valueBytes: number,
    options: LockOptions,
    write: () => void,
    isInsert = false,
  ): void | Promise<void> {
    const locked = this.#locked;
    if (locked === undefined) {
      return this.#step([key], this.#beginCall(options), () => {
        this.#checkSize(key, valueBytes);
        write();
      });
    }
    return this.#locking([key], options, async (op) => {
      this.#checkSize(key, valueBytes);
      await (isInsert ? locked.lockAbsent(key, options, op) : locked.lock([key], options, op));
      await locked.checkNotStale(key, op);
      write();
    });
  }

  /** Returns the snapshot of a read that begins now. */
  async #reader(op: Backoffer): Promise<SnapshotReader> {
    if (this.#isolation !== "readCommitted") return this.#snapshot;
    return this.#readerAt(await this.#context.timestamp(op));
  }

  #readerAt(ts: bigint, known?: KnownValues): SnapshotReader {
    const onExpiry = this.#isolation === "serializable" ? this.#reads?.onExpiry : undefined;
    return new SnapshotReader(ts, this.#context, this.#resolver, { onExpiry, known, horizon: this.#horizon });
  }

  /** Runs `work` under the latches of `keys`, after all earlier lock calls have ended. */
  #locking<T>(keys: KeySpan, options: OperationOptions, work: (op: Backoffer) => Promise<T>): Promise<T> {
    this.#checkActive();
    const before = this.#lastLocking;
    this.#lockGroup = undefined;
    const locking = this.#latches.run(keys, async () => {
      await before;
      if (this.#state !== "committing") this.#checkActive();
      // A call that failed because endLease() released the locks reports that reason instead.
      return work(this.#newOp(options)).catch((error: unknown) => {
        rethrowAssertion(error);
        throw this.#leaseError ?? this.#withLongKey(error, () => ("start" in keys ? [] : keys));
      });
    });
    // Assertions: the caller gets the error through `locking`.
    this.#lastLocking = locking.catch(() => before);
    return locking;
  }

  /** Reads or changes the own writes under the latches of `span`. */
  #step<T>(span: KeySpan, op: Backoffer, step: () => T): T | Promise<T> {
    this.#applyAdds(span);
    const run = (): T => {
      this.#adds.checkNotLost();
      return step();
    };
    if (this.#latches.isIdle) return run();
    return this.#latches.run(span, run, (ready) => beforeEnd(op, this.#context.parts.time, ready));
  }

  /** Returns the view for one read. A read that has begun continues even after the transaction ends. */
  readView(options: OperationOptions): ReadView {
    this.#checkActive();
    return this.#view(options);
  }

  #view(options: OperationOptions): ReadView {
    return {
      admission: this.admission,
      mode: this.#context.parts.mode,
      own: (span, op, look) => this.#step(span, op, () => look(this.#own)),
      reads: this.#seen,
      checksReads: this.#reads !== undefined,
      reader: (op) => this.#reader(op),
      newOp: () => this.#newOp(options),
    };
  }

  /** Returns a view of the own writes on top of the latest committed state. Its reads are not checked at the commit. */
  async presentView(options: OperationOptions): Promise<ReadView> {
    const view = this.readView(options);
    const reader = new SnapshotReader(await this.#context.timestamp(view.newOp()), this.#context, this.#resolver);
    return { ...view, reads: undefined, checksReads: false, reader: async () => reader };
  }

  #withLongKey(error: unknown, wires: () => readonly Uint8Array[]): unknown {
    return withLongKey(error, () => wires().map((key) => this.#context.parts.mode.fromWire(key)));
  }

  #checkActive(): void {
    if (this.#state === "active") return;
    throw new ClientError("RUTILE:Client:TxnFinished", `the transaction is ${this.#state}`);
  }

  #beginCall(options: OperationOptions): Backoffer {
    this.#checkActive();
    return this.#newOp(options);
  }

  #newOp(options: OperationOptions): Backoffer {
    const own = this.#options.signal;
    const timeoutMs = options.timeoutMs ?? this.#options.timeoutMs ?? this.#context.options.timeoutMs;
    if (!own) return this.#context.newOp({ timeoutMs, ...(options.signal && { signal: options.signal }) });
    const signal = options.signal ? AbortSignal.any([own, options.signal]) : own;
    return this.#context.newOp({ timeoutMs, signal });
  }

  #checkSize(key: Uint8Array, valueBytes: number, earlierBytes = 0): number {
    const { entryBytesMax, txnBytesMax } = this.#context.options;
    const entry = key.length + valueBytes;
    if (entry > entryBytesMax) {
      const what = `key ${quoteKey(this.#context.parts.mode.fromWire(key))}: a pair`;
      throw new TxnTooLargeError(what, entry, entryBytesMax, "entryBytesMax");
    }
    const all = this.#own.sizeBytes + this.#adds.sizeBytes + earlierBytes + entry;
    if (all > txnBytesMax) throw new TxnTooLargeError("the transaction", all, txnBytesMax);
    return earlierBytes + entry;
  }
}

/** Returns the primary's key as it is in `mutations`: the first locked key, if that is part of the commit. */
function primaryOf(mutations: readonly CommitMutation[], locked: Uint8Array | undefined): Uint8Array | undefined {
  if (locked === undefined) return choosePrimary(mutations);
  return mutations.find(({ key }) => mapKey(key) === mapKey(locked))?.key ?? choosePrimary(mutations);
}
