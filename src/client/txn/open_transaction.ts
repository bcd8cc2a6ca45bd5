/**
 * The state and the rules of one transaction, behind its public face in transaction.ts. Keys are in
 * the form of requests; arguments are checked already.
 */

import { withDefaults } from "../../base/index.js";
import { mapKey } from "../arguments.js";
import { ClientError, invalidArgument } from "../errors.js";
import { fixedAs, type OptionRule } from "../option_rules.js";
import {
  type BeginOptions,
  type CommitOptions,
  LOCK_TTL_MS,
  type LockKeysOptions,
  type LockOptions,
} from "../options/txn.js";
import type { Backoffer } from "../region/backoff.js";
import type { OperationOptions } from "../types.js";
import { Heartbeat } from "./commit/heartbeat.js";
import {
  type CommitMutation,
  choosePrimary,
  fitsAsyncCommit,
  leavesLock,
  toMutations,
} from "./commit/plan.js";
import type { CommitInput } from "./commit/prewrite.js";
import { commitTwoPhase } from "./commit/two_phase.js";
import type { TxnClientContext } from "./context.js";
import { CommitUndeterminedError, KeyExistsError, TxnTooLargeError } from "./errors.js";
import type { Entry, Expiry } from "./expiry.js";
import type { LockResolver } from "./lock/resolver.js";
import { type ReadView, readMany, readOne } from "./own_reads.js";
import { type LockedValues, PessimisticLocks } from "./pessimistic.js";
import { SnapshotReader } from "./snapshot_reader.js";
import { UnionStore } from "./union_store.js";

/**
 * - active: accepts reads and writes.
 * - committing: commit() is running.
 * - committed, rolledBack: ended.
 * - undetermined: ended; whether it was committed is unknown.
 */
export type TxnState = "active" | "committing" | "committed" | "rolledBack" | "undetermined";

export class OpenTransaction {
  readonly startTs: bigint;
  readonly isPessimistic: boolean;
  /** Refuses options of a call that ask for another way to read or lock. */
  readonly rule: OptionRule;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #options: BeginOptions;
  readonly #own = new UnionStore();
  readonly #snapshot: SnapshotReader;
  readonly #beganMs: number;
  readonly #locks: PessimisticLocks | undefined;
  readonly #heartbeat: Heartbeat;
  /** Stops holding GC back. */
  readonly #releaseGc: () => void;
  #state: TxnState = "active";
  /** The end of the latest lock call; lock calls run one at a time. */
  #lastLocking: Promise<unknown> = Promise.resolve();
  /** Writes and lock calls that are still running. */
  #pending = 0;

  /** `startTs` is fresh. */
  constructor(
    startTs: bigint,
    options: BeginOptions,
    context: TxnClientContext,
    resolver: LockResolver,
  ) {
    this.startTs = startTs;
    this.isPessimistic = options.pessimistic ?? false;
    this.rule = fixedAs(options.isolation ?? "snapshot", this.isPessimistic);
    // A copy: the caller may change its object for the next transaction.
    this.#options = { ...options };
    this.#context = context;
    this.#resolver = resolver;
    this.#snapshot = new SnapshotReader(startTs, context, resolver);
    this.#releaseGc = context.gcHold.add(this.#snapshot, startTs);
    this.#beganMs = context.parts.time.nowMs();
    const elapsedMs = (): number => this.#elapsedMs();
    this.#heartbeat = new Heartbeat(context, startTs, elapsedMs);
    this.#locks = this.isPessimistic
      ? new PessimisticLocks(startTs, context, resolver, elapsedMs)
      : undefined;
  }

  get state(): TxnState {
    return this.#state;
  }

  /**
   * Keeps other transactions from changing keys until the commit; see getForUpdate. Returns one
   * value for each key with `returnValues`, otherwise none. Throws LockTimeout, Deadlock,
   * TxnAborted.
   */
  async lockKeys(
    wires: readonly Uint8Array[],
    options: LockKeysOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    const returnValues = options.returnValues ?? false;
    const locks = this.#locks;
    if (locks === undefined) {
      this.#newOp(options);
      for (const key of wires) this.#own.lock(key);
      return returnValues ? readMany(this.readView(options), wires) : [];
    }
    return this.#serialized(options, (op) => this.#lockAndRead(locks, wires, options, op));
  }

  /**
   * Returns what a write of `key` would replace, with its expiry. The transaction must not have written
   * the key, and a pessimistic one must have locked it.
   */
  entryForUpdate(key: Uint8Array): Promise<Entry | undefined> {
    const ts = this.#locks?.forUpdateTs ?? this.startTs;
    return new SnapshotReader(ts, this.#context, this.#resolver).getEntry(key, this.#newOp({}));
  }

  /** Writes a pair. Pessimistic: throws what lockKeys throws. */
  async put(
    key: Uint8Array,
    value: Uint8Array,
    options: LockOptions,
    expiry?: Expiry,
  ): Promise<void> {
    this.#checkSize(key, value.length);
    await this.#lockForWrite(key, options);
    this.#own.put(key, value, expiry);
  }

  /**
   * Writes the value of a key again with another expiry. Returns false, and changes nothing, if the key
   * has no value. It reads as getForUpdate does, and throws what that throws.
   */
  async expire(key: Uint8Array, expiry: Expiry, options: LockOptions): Promise<boolean> {
    return this.#serialized(options, async (op) => {
      const locks = this.#locks;
      const [read] =
        locks === undefined
          ? [await readOne(this.readView(options), key)]
          : await this.#lockAndRead(locks, [key], { ...options, returnValues: true }, op);
      this.#own.lock(key);
      // A write of this transaction that came during the read must not be undone.
      const own = this.#own.get(key);
      const value = own === undefined ? read : own.value;
      if (value === undefined) return false;
      if (own === undefined) this.#checkSize(key, value.length);
      this.#own.put(key, value, expiry);
      return true;
    });
  }

  /** Deletes a key; a missing key is not an error. Pessimistic: throws what lockKeys throws. */
  async delete(key: Uint8Array, options: LockOptions): Promise<void> {
    this.#checkSize(key, 0);
    await this.#lockForWrite(key, options);
    this.#own.delete(key);
  }

  /**
   * Writes a pair whose key must have no value. Throws KeyExists immediately if the transaction is
   * pessimistic or has put the key itself; otherwise commit throws it.
   */
  async insert(
    key: Uint8Array,
    value: Uint8Array,
    options: LockOptions,
    expiry?: Expiry,
  ): Promise<void> {
    this.#checkSize(key, value.length);
    const wasAbsent = await this.#lockForInsert(key, options);
    if (this.#own.insert(key, value, wasAbsent, expiry)) return;
    throw new KeyExistsError(this.#context.parts.mode.fromWire(key));
  }

  /**
   * Makes all writes visible at once; returns commit_ts, undefined if there was nothing to write.
   * Keys that were only locked, or inserted and deleted again, are still checked. After
   * WriteConflict, KeyExists, TxnAborted or AssertionFailed the transaction is rolled back; after
   * CommitUndetermined it is unknown whether it was committed. `isSingleCall`: the transaction began
   * within the call that commits it, so start_ts is above every timestamp that the caller can know.
   */
  async commit(options: CommitOptions, isSingleCall = false): Promise<bigint | undefined> {
    const op = this.#newOp(options);
    if (this.#pending > 0) {
      throw invalidArgument("a write or lock of the transaction is still running: await it first");
    }
    this.#state = "committing";
    try {
      const input = this.#commitInput(options, isSingleCall);
      if (input === undefined) {
        this.#state = "committed";
        return undefined;
      }
      this.#heartbeat.start(input.primary, LOCK_TTL_MS / 2);
      const commitTs = await commitTwoPhase(input, this.#context, this.#resolver, op);
      this.#state = "committed";
      return this.#own.isReadOnly ? undefined : commitTs;
    } catch (error) {
      const isOpen = error instanceof CommitUndeterminedError;
      this.#state = isOpen ? "undetermined" : "rolledBack";
      throw error;
    } finally {
      this.#heartbeat.stop();
      this.#releaseGc();
    }
  }

  /** Discards all writes and releases all locks. Has no effect on a transaction that has ended. */
  async rollback(): Promise<void> {
    if (this.#state !== "active") return;
    this.#state = "rolledBack";
    this.#heartbeat.stop();
    this.#releaseGc();
    await this.#lastLocking;
    await this.#locks?.release();
  }

  #commitInput(options: CommitOptions, isSingleCall: boolean): CommitInput | undefined {
    const own = withDefaults(this.#options, options);
    const { asyncCommit, assertions, onePc } = withDefaults(this.#context.options, own);
    const mutations = toMutations(this.#own.writes(), this.#locks?.keys ?? new Set());
    const primary = primaryOf(mutations, this.#locks?.primary);
    if (primary === undefined) return undefined;
    return {
      startTs: this.startTs,
      nowTs: isSingleCall ? this.startTs : undefined,
      mutations,
      primary,
      isPessimistic: this.isPessimistic,
      forUpdateTs: this.#locks?.forUpdateTs ?? 0n,
      sizeBytes: this.#own.sizeBytes,
      elapsedMs: () => this.#elapsedMs(),
      assertions,
      modes: {
        onePc: onePc && mutations.some(leavesLock),
        async: asyncCommit && fitsAsyncCommit(mutations),
      },
    };
  }

  /** The work of lockKeys in a pessimistic transaction. */
  async #lockAndRead(
    locks: PessimisticLocks,
    wires: readonly Uint8Array[],
    options: LockKeysOptions,
    op: Backoffer,
  ): Promise<(Uint8Array | undefined)[]> {
    const fresh = [...new Map(wires.map((key) => [mapKey(key), key])).values()];
    const unlocked = fresh.filter((key) => !locks.has(key));
    const values = await this.#lock(unlocked, options, false, op);
    for (const key of fresh) this.#own.lock(key);
    return options.returnValues ? this.#newest(wires, values, op) : [];
  }

  /** Locks a key before a write, if the transaction is pessimistic. */
  async #lockForWrite(key: Uint8Array, options: LockOptions): Promise<void> {
    const locks = this.#locks;
    if (locks === undefined) {
      this.#newOp(options);
      return;
    }
    await this.#serialized(options, async (op) => {
      if (!locks.has(key)) await this.#lock([key], options, false, op);
    });
  }

  /** Returns whether the key is known to be absent. Throws KeyExists. */
  async #lockForInsert(key: Uint8Array, options: LockOptions): Promise<boolean> {
    const locks = this.#locks;
    if (locks === undefined) {
      this.#newOp(options);
      return false;
    }
    return this.#serialized(options, async (op) => {
      if (this.#own.get(key) !== undefined) return true;
      if (!locks.has(key)) {
        await this.#lock([key], options, true, op);
        return true;
      }
      const [value] = await this.#newest([key], new Map(), op);
      if (value === undefined) return true;
      throw new KeyExistsError(this.#context.parts.mode.fromWire(key));
    });
  }

  async #lock(
    keys: readonly Uint8Array[],
    options: LockKeysOptions,
    mustBeAbsent: boolean,
    op: Backoffer,
  ): Promise<LockedValues> {
    const locks = this.#locks;
    if (locks === undefined || keys.length === 0) return new Map();
    const ownWaitMs = this.#options.lockWaitMs ?? this.#context.options.lockWaitMs;
    const waitMs = options.lockWaitMs ?? ownWaitMs;
    const request = { keys, waitMs, returnValues: options.returnValues ?? false, mustBeAbsent };
    const values = await locks.lock(request, op);
    this.#heartbeat.start(locks.primary as Uint8Array, this.#context.options.managedTtlMs / 2);
    return values;
  }

  /**
   * Returns the newest values of locked keys: own writes first, then `known` values from the
   * answers to lock requests, then reads.
   */
  async #newest(
    keys: readonly Uint8Array[],
    known: LockedValues,
    op: Backoffer,
  ): Promise<(Uint8Array | undefined)[]> {
    const unknown = keys.filter(
      (key) => !known.has(mapKey(key)) && this.#own.get(key) === undefined,
    );
    // No commit can change a locked key, so its value at for_update_ts is the newest.
    const ts = this.#locks?.forUpdateTs ?? this.startTs;
    const read = await new SnapshotReader(ts, this.#context, this.#resolver).batchGet(unknown, op);
    return keys.map((key) => {
      const own = this.#own.get(key);
      if (own !== undefined) return own.value;
      return known.get(mapKey(key)) ?? read.get(mapKey(key));
    });
  }

  /** Runs `work` after all earlier lock calls have ended. */
  async #serialized<T>(options: OperationOptions, work: (op: Backoffer) => Promise<T>): Promise<T> {
    const before = this.#lastLocking;
    const locking = before.then(() => work(this.#newOp(options)));
    this.#lastLocking = locking.catch(() => {});
    this.#pending++;
    try {
      return await locking;
    } finally {
      this.#pending--;
    }
  }

  /** Returns the view through which one read reads. */
  readView(options: OperationOptions): ReadView {
    const newest = this.#options.isolation === "readCommitted";
    return {
      mode: this.#context.parts.mode,
      own: this.#own,
      reader: async (op) =>
        newest
          ? new SnapshotReader(await this.#context.timestamp(op), this.#context, this.#resolver)
          : this.#snapshot,
      newOp: () => this.#newOp(options),
    };
  }

  #newOp(options: OperationOptions): Backoffer {
    if (this.#state !== "active") {
      throw new ClientError("RUTILE:Client:TxnFinished", `the transaction is ${this.#state}`);
    }
    const own = this.#options.signal;
    const timeoutMs =
      options.timeoutMs ?? this.#options.timeoutMs ?? this.#context.options.timeoutMs;
    if (!own)
      return this.#context.newOp({ timeoutMs, ...(options.signal && { signal: options.signal }) });
    const signal = options.signal ? AbortSignal.any([own, options.signal]) : own;
    return this.#context.newOp({ timeoutMs, signal });
  }

  #checkSize(key: Uint8Array, valueBytes: number): void {
    const { entryBytesMax, txnBytesMax } = this.#context.options;
    const entry = key.length + valueBytes;
    if (entry > entryBytesMax) {
      throw new TxnTooLargeError("a pair", entry, entryBytesMax, "entryBytesMax");
    }
    const all = this.#own.sizeBytes + entry;
    if (all > txnBytesMax) throw new TxnTooLargeError("the transaction", all, txnBytesMax);
  }

  #elapsedMs(): number {
    return this.#context.parts.time.nowMs() - this.#beganMs;
  }
}

/** Returns the primary's key as it is in `mutations`: the first locked key, if there is one. */
function primaryOf(
  mutations: readonly CommitMutation[],
  locked: Uint8Array | undefined,
): Uint8Array | undefined {
  if (locked === undefined) return choosePrimary(mutations);
  return mutations.find(({ key }) => mapKey(key) === mapKey(locked))?.key;
}
