/**
 * The state of one transaction and the order of its calls, behind the public class in transaction.ts. Keys are in
 * request form, and arguments are already checked.
 *
 * Invariant: calls take effect in call order, whether or not the caller awaits them. Each call enters the latch queue
 * before its first await.
 */

import { assert, equalBytes, rethrowAssertion, TikvError } from "../../base/index.js";
import { offAbort, onAbort } from "../../base/timers/index.js";
import { type Addition, COUNTER_BYTES_MAX } from "../../format/codec/index.js";
import { ADMISSION, type Admission } from "../admission.js";
import { ClientError, readOnlyError, withCaller, withLongKey } from "../errors.js";
import { fixedAs, type OptionRule } from "../options/rules.js";
import type { BeginOptions, CommitOptions, LockKeysOptions, LockOptions } from "../options/txn.js";
import { type Backoffer, beforeEnd } from "../region/backoff.js";
import type { OperationOptions } from "../types.js";
import { PendingAdds } from "./add/pending.js";
import type { LatchedCall } from "./compound_writes.js";
import type { TxnClientContext } from "./context.js";
import { CommitUndeterminedError, KeyExistsError, type WriteConflictError } from "./errors.js";
import type { Entry, Expiry } from "./expiry.js";
import type { Guard } from "./isolation/guard.js";
import { Isolation } from "./isolation/isolation.js";
import { explainLostRead, type LostRead, lostReadOf, type UsedKeys } from "./isolation/lost_read.js";
import type { LockResolver } from "./lock/resolver.js";
import { KeyLatches, type KeySpan } from "./order/latches.js";
import { type ReadView, readMany, readOne } from "./own_reads.js";
import { LockTurns } from "./pessimistic/lock_turns.js";
import { LockedKeys } from "./pessimistic/locked_keys.js";
import { PessimisticLocks } from "./pessimistic/locks.js";
import { AdvanceLocks } from "./retry/advance_locks.js";
import type { LockedStart } from "./retry/locked_start.js";
import { OutsideWrites } from "./retry/outside_writes.js";
import { type CheckSize, NO_GROWTH, sizeCheckOf } from "./size_limits.js";
import { SnapshotReader } from "./snapshot_reader.js";
import { TxnCommit } from "./txn_commit.js";
import { UnionStore } from "./union_store.js";

/**
 * - active: accepts reads and writes.
 * - committing: commit() is running.
 * - committed, rolledBack: ended.
 * - undetermined: ended; whether it was committed is unknown.
 */
export type TxnState = "active" | "committing" | "committed" | "rolledBack" | "undetermined";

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
  /** The call of the program that it serves, as a message names it. The library's own transactions have none. */
  readonly call?: string | undefined;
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
  readonly isolation: Isolation;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #options: BeginOptions;
  readonly #call: string | undefined;
  readonly #own = new UnionStore();
  readonly #adds = new PendingAdds();
  readonly #checkSize: CheckSize;
  /** Returns the time since `lockTs`. */
  readonly #elapsedMs: () => number;
  /** Only for a pessimistic transaction or a retry. */
  readonly #locks: PessimisticLocks | undefined;
  /** Only for a pessimistic transaction. */
  readonly #locked: LockedKeys | undefined;
  /** Only for a retry. */
  readonly #advance: AdvanceLocks | undefined;
  /** Stops holding GC back. */
  readonly #releaseGc: () => void;
  #state: TxnState = "active";
  #isStartRecent = false;
  #committed: Promise<bigint | undefined> | undefined;
  readonly #latches: KeyLatches;
  /** Created by the first lock call. */
  #turns: LockTurns | undefined;
  /** The keys of the lock calls that a rollback has cut short. */
  #unfinishedKeys: readonly Uint8Array[] = [];
  /** The writes and lock calls in flight. */
  readonly #changes = new Set<Promise<unknown>>();
  #atCommit: ((nowTs: bigint) => void)[] | undefined;

  /** `startTs` must be a timestamp that PD has just issued. */
  constructor(
    startTs: bigint,
    options: BeginOptions,
    context: TxnClientContext,
    resolver: LockResolver,
    { admission = ADMISSION, call, guard, isManual = false, mayRetry = false, start }: Opening = {},
  ) {
    assert(start === undefined || start.locks.forUpdateTs === startTs, "a retry reads after its locks");
    this.startTs = startTs;
    this.lockTs = start?.locks.startTs ?? startTs;
    this.isPessimistic = options.pessimistic ?? false;
    const [level, { isPessimistic }] = [options.isolation ?? context.options.isolation, this];
    this.rule = fixedAs(level, isPessimistic);
    this.isolation = new Isolation({ level, isPessimistic, startTs, guard, known: start?.known }, context, resolver);
    this.mayRetry = mayRetry;
    this.isManual = isManual;
    this.admission = admission;
    this.#call = call;
    // A copy: the caller may change its object for the next transaction.
    this.#options = { ...options };
    this.#context = context;
    this.#checkSize = sizeCheckOf(context, this.#own, this.#adds);
    this.#resolver = resolver;
    const { lockWaitMs, managedTtlMs, pendingMax } = context.options;
    const locks =
      start?.locks ?? (isPessimistic ? new PessimisticLocks(startTs, context, resolver, managedTtlMs) : undefined);
    if (locks !== undefined && start === undefined) context.holders.add(locks);
    this.#releaseGc = context.gcHold.add(this.isolation.snapshot, startTs);
    this.#latches = new KeyLatches(pendingMax);
    const beganMs = context.parts.time.nowMs();
    this.#elapsedMs = locks?.elapsedMs ?? (() => context.parts.time.nowMs() - beganMs);
    this.#locks = locks;
    this.#advance = start && new AdvanceLocks(start.locks, this.#own, isPessimistic);
    if (start !== undefined && options.signal) onAbort(options.signal, this.#onAbort);
    if (locks === undefined || !isPessimistic) return;
    const terms = { lockWaitMs: options.lockWaitMs ?? lockWaitMs, defersConflict: start !== undefined && mayRetry };
    this.#locked = new LockedKeys(locks, { context, own: this.#own, isolation: this.isolation, ...terms });
  }

  get state(): TxnState {
    return this.#state;
  }

  get firstReads(): readonly Uint8Array[] {
    return this.isolation.snapshot.firstReads;
  }

  usedKeys(): UsedKeys {
    const { isSerializable, seen } = this.isolation;
    const unasked = this.#advance?.unaskedKey;
    const asked = this.#own.writes().flatMap(({ key }) => (unasked && equalBytes(key, unasked) ? [] : [key]));
    const written = [...asked, ...this.#unfinishedKeys];
    return { written, reads: isSerializable ? seen.without(written) : undefined };
  }

  /** Returns the read on which its commit has failed with `error`, if any. */
  lostRead(error: unknown, used = this.usedKeys()): LostRead | undefined {
    return this.#committed && lostReadOf(error, used, this.#context.parts.mode);
  }

  /**
   * Whether a write of `key` by its own function conflicts with it. If a pessimistic transaction has locked the key
   * only afterwards, its retry would lock it in advance, and the function would wait for itself.
   */
  conflictsOn(key: Uint8Array): boolean {
    const { isSerializable, seen } = this.isolation;
    const isWritten = this.#own.has(key) || this.#unfinishedKeys.some((it) => equalBytes(it, key));
    return isWritten || (isSerializable && seen.mayBeStale(key));
  }

  /** Whether it has begun with locks, for which the program has not asked. */
  get hasLockedInAdvance(): boolean {
    return this.#advance !== undefined;
  }

  /** See AdvanceLocks.leaseError. */
  get leaseError(): WriteConflictError | undefined {
    return this.#advance?.leaseError;
  }

  /** See LockedKeys.conflict. */
  get deferredConflict(): WriteConflictError | undefined {
    return this.#locked?.conflict;
  }

  /** See AdvanceLocks.endLease(). */
  endLease(): void {
    if (this.#state === "active") this.#advance?.endLease(this.#context.parts.mode);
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

  /** See Isolation.checkAtCommit(). */
  checkAtCommit(key: Uint8Array): void {
    this.isolation.checkAtCommit(key);
  }

  /** See Isolation.guardBy(). */
  guardBy(guard: Guard): void {
    this.isolation.guardBy(guard);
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
    return { view, own, locked: this.#locked, options, checkSize: this.#checkSize };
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
    wires.reduce((growth, key) => this.#checkSize(key, 0, growth), NO_GROWTH);
    if (locked === undefined) {
      this.#beginCall(options);
      for (const key of wires) this.#own.lock(key);
      return returnValues ? readMany(this.readView(options), wires) : [];
    }
    const lock = async (grouped: Parameters<LockedKeys["lock"]>[1], op: Backoffer) => {
      const values = await locked.lock(wires, grouped, op);
      if (returnValues) this.isolation.reads?.refresh(wires);
      return values;
    };
    const isPlain = returnValues && wires.length === 1 && Object.keys(options).length === 1;
    if (!isPlain) return this.#locking(wires, options, (op) => lock(options, op));
    return this.#lockTurns().runInGroup(wires[0] as Uint8Array, ({ ahead, isFirst }) => {
      // The calls of a group wait together, so each call's timeout and lock wait count from when it was made.
      const [calledMs, earlyOp] = [this.#elapsedMs(), isFirst ? undefined : this.#newOp(options)];
      return this.#inTurn(wires, options, (op) => {
        const waitedMs = isFirst ? 0 : this.#elapsedMs() - calledMs;
        return lock({ returnValues, ahead: ahead(), waitedMs }, earlyOp ?? op);
      });
    });
  }

  /**
   * Returns what a write of `key` would replace, with its expiry. The transaction must not have written
   * the key, and a pessimistic one must have locked it.
   */
  entryForUpdate(key: Uint8Array): Promise<Entry | undefined> {
    const { isolation } = this;
    const reader = this.#locked ? isolation.readerAt(this.#locked.locks.forUpdateTs) : isolation.snapshot;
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
    if (this.isolation.isSerializable) this.isolation.seen.add(key);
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
    if (this.#locks !== undefined) this.#context.holders.remove(this.#locks);
    this.#committed = this.#commit(options, isSingleCall, op);
    if (this.#call === undefined) return this.#committed;
    const keys = (): Uint8Array[] => this.#changedKeys(true);
    const hasWritten = (commitTs: bigint | undefined): boolean => commitTs !== undefined;
    return OutsideWrites.note(this.#context, this.#committed, { call: this.#call, keys, hasWritten });
  }

  /** If a commit is in flight, waits for it and throws its error. */
  async awaitCommit(): Promise<void> {
    if (this.#state === "committing") await this.#committed;
  }

  async #commit(options: CommitOptions, isSingleCall: boolean, op: Backoffer): Promise<bigint | undefined> {
    const commit = this.#newCommit(isSingleCall);
    try {
      if (this.#changes.size > 0 || this.#atCommit || !this.#latches.isIdle) await this.#completeWrites(op);
      if (!this.#adds.isEmpty) await this.#applyUsedAdds(op);
      this.#adds.checkCommit();
      const commitTs = await commit.run(options, isSingleCall, op);
      this.#state = "committed";
      return commitTs;
    } catch (error) {
      // After an unexpected error in the middle of the protocol, the outcome is unknown.
      const isOpen = error instanceof CommitUndeterminedError || (commit.hasBegun && !(error instanceof TikvError));
      this.#state = isOpen ? "undetermined" : "rolledBack";
      const lost = this.isManual ? lostReadOf(error, this.usedKeys(), this.#context.parts.mode) : undefined;
      if (lost !== undefined) explainLostRead(lost, this.#context.parts.mode);
      throw this.#withLongKey(error, () => this.#changedKeys(false));
    } finally {
      this.#end();
      // This is safe even if the outcome is unknown. It removes no prewritten lock, and a delayed prewrite takes a
      // missing lock again only if nothing was written to the key since.
      if (this.#locks !== undefined) await this.#locks.release(commit.committed);
      this.#context.commits.end();
    }
  }

  #newCommit(isSingleCall: boolean): TxnCommit {
    return new TxnCommit({
      context: this.#context,
      resolver: this.#resolver,
      options: this.#options,
      lockTs: this.lockTs,
      nowTs: isSingleCall || this.#isStartRecent ? this.startTs : undefined,
      elapsedMs: this.#elapsedMs,
      mayRetry: this.mayRetry,
      isolation: this.isolation,
      own: this.#own,
      adds: this.#adds,
      locks: this.#locks,
      locked: this.#locked,
      advance: this.#advance,
    });
  }

  /** Returns the keys of its writes and adds; unless `areWritten`, also those that it only locks. */
  #changedKeys(areWritten: boolean): Uint8Array[] {
    const writes = this.#own.writes().filter(({ key }) => !areWritten || this.#own.get(key) !== undefined);
    return [...writes, ...this.#adds.mutations()].map(({ key }) => key);
  }

  /** Applies the adds to keys that the transaction has used in any other way. Those keys conflict as usual. */
  #applyUsedAdds(op: Backoffer): Promise<void> | undefined {
    const isUsed = (key: Uint8Array): boolean =>
      this.#own.has(key) || this.isolation.seen.mayBeStale(key) || this.#locks?.has(key) === true;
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

  #end(): void {
    this.#releaseGc();
    if (this.#turns !== undefined) this.#unfinishedKeys = this.#turns.unfinishedKeys;
    if (this.#advance !== undefined && this.#options.signal) offAbort(this.#options.signal, this.#onAbort);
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

  /** Runs `work` under the latches of `keys`, after all earlier lock calls have ended. */
  #locking<T>(keys: KeySpan, options: OperationOptions, work: (op: Backoffer) => Promise<T>): Promise<T> {
    return this.#lockTurns().run(keys, this.#inTurn(keys, options, work));
  }

  #lockTurns(): LockTurns {
    this.#checkActive();
    this.#turns ??= new LockTurns(this.#latches);
    return this.#turns;
  }

  /** Returns what a lock call does when its turn has come. */
  #inTurn<T>(keys: KeySpan, options: OperationOptions, work: (op: Backoffer) => Promise<T>): () => Promise<T> {
    return async () => {
      if (this.#state !== "committing") this.#checkActive();
      // A call that failed because endLease() released the locks reports that reason instead.
      return work(this.#newOp(options)).catch((error: unknown) => {
        rethrowAssertion(error);
        throw this.leaseError ?? this.#withLongKey(error, () => ("start" in keys ? [] : keys));
      });
    };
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
      reads: this.isolation.seen,
      checksReads: this.isolation.reads !== undefined,
      reader: (op) => this.isolation.reader(op),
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
}
