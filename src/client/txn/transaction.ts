/**
 * One transaction. It reads its snapshot merged with its own writes; others see all of its writes
 * at once or none. Created by begin() and transaction() of a client.
 *
 * Optimistic: writes are buffered here, and commit checks whether others have changed the keys.
 * Pessimistic: each write first locks its key, and waits if another transaction holds the lock;
 * commit then finds no conflict. Plain reads do not lock, so the write of a key that has changed since such
 * a read is a conflict; getForUpdate avoids that.
 *
 * Calls take effect in their order, awaited or not.
 */

import { limitOf, toCoveredKey, toCoveredKeys, toExpirySeconds } from "../arguments.js";
import {
  BYTES,
  type BytesForm,
  type Coding,
  type Form,
  JSON_TEXT,
  type JsonForm,
  type Named,
  TEXT,
  type TextForm,
  VALUES,
  type ValuesForm,
} from "../coding.js";
import { withCaller } from "../errors.js";
import type { KeyMode } from "../key_mode.js";
import {
  checkOptions,
  FROM_FIRST,
  NO_EXPIRY,
  NO_RANGE,
  TAKES_LOCK_WAIT,
  TAKES_TTL,
  takes,
  WITH_VALUES,
} from "../options/rules.js";
import type { CommitOptions, LockKeysOptions, LockOptions, TxnPutOptions } from "../options/txn.js";
import { deletionCall, sumFor, toAddition, toCoveredPairs, toDeletedRange } from "../pairs/arguments.js";
import type { DeletedRange, RangeArguments, RawPair } from "../pairs/types.js";
import { traced } from "../spans.js";
import type { IncrementOptions, KeyLike, OperationOptions, Sum } from "../types.js";
import { addTo, deleteFirst, type KeyWrite, writeAll } from "./compound_writes.js";
import type { TxnClientContext } from "./context.js";
import { isRetryable } from "./errors.js";
import { expiryAfter } from "./expiry.js";
import { KeyReads } from "./key_reads.js";
import type { OpenTransaction, TxnState } from "./open_transaction.js";
import type { ReadView } from "./own_reads.js";
import { checkPlainWrite } from "./plain_writes.js";

/** A transaction in any view. */
export type AnyTransaction = Pick<Transaction, "commit" | "startTs">;

const LOCK_KEYS_NAMES = takes("lockWaitMs", "returnValues");
const COMMIT_NAMES = takes("asyncCommit", "onePc", "assertions");

/**
 * Internal: like UnionStore.adopt, for a bulk load in an optimistic transaction. A value expires at `atTs`, unless that
 * is 0n. Only the stores limit its size.
 */
export let adoptWrite: (txn: Transaction, key: Uint8Array, value: Uint8Array | undefined, atTs: bigint) => void;

/** Internal: returns the bytes view of `given`, if it is a transaction of the client with these parts. */
export let bytesViewOf: (given: unknown, parts: TxnClientContext["parts"]) => Transaction | undefined;

/** Internal: returns the OpenTransaction behind a transaction. */
export let innerOf: (txn: Transaction) => OpenTransaction;

/** Reads and writes that commit atomically; the writes take `TxnPutOptions` or `LockOptions`. */
export class Transaction<F extends Form = BytesForm> extends KeyReads<F> {
  readonly startTs: bigint;
  readonly isPessimistic: boolean;
  readonly #open: OpenTransaction;
  readonly #parts: TxnClientContext["parts"];
  readonly #coding: Coding<F>;

  /** Not for applications: begin() of a client returns transactions. */
  constructor(open: OpenTransaction, parts: TxnClientContext["parts"], coding: Coding<F>) {
    super(coding, parts, open.rule);
    this.startTs = open.startTs;
    this.isPessimistic = open.isPessimistic;
    this.#open = open;
    this.#parts = parts;
    this.#coding = coding;
  }

  static {
    adoptWrite = (txn, key, value, atTs) =>
      txn.#open.own.adopt(txn.#key(key, {}), value, value && atTs !== 0n ? { atTs } : undefined);
    bytesViewOf = (given, parts) =>
      given instanceof Transaction && given.#parts === parts ? new Transaction(given.#open, parts, BYTES) : undefined;
    innerOf = (txn) => txn.#open;
  }

  get state(): TxnState {
    return this.#open.state;
  }

  /** The same transaction, with keys and values as strings. */
  get text(): Transaction<TextForm> {
    return new Transaction(this.#open, this.#parts, TEXT);
  }

  /** The same transaction, with keys as strings and values as JSON. */
  get json(): Transaction<JsonForm> {
    return new Transaction(this.#open, this.#parts, JSON_TEXT);
  }

  /** The same transaction, with keys as strings and values that preserve Date, bytes, bigint, Map and Set. */
  get values(): Transaction<ValuesForm> {
    return new Transaction(this.#open, this.#parts, VALUES);
  }

  /**
   * Returns the value of a key and ensures that no other transaction changes it before the commit. A pessimistic
   * transaction locks the key and returns its latest value. An optimistic transaction returns the value in its
   * snapshot, and the commit fails if the value has changed.
   */
  getForUpdate<V extends Named<F> = F["value"]>(
    key: KeyLike,
    options: LockOptions = {},
  ): Promise<NoInfer<V> | undefined> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, WITH_VALUES, TAKES_LOCK_WAIT);
      const [value] = await this.#lock([this.#key(key, options)], {
        ...options,
        returnValues: true,
      });
      return value as V | undefined;
    });
  }

  /**
   * Prevents other transactions from changing the keys until the commit; see getForUpdate. With `returnValues`, returns
   * one value for each key; otherwise returns no values. Throws LockTimeout, Deadlock or TxnAborted.
   */
  lockKeys(keys: readonly KeyLike[], options: LockKeysOptions = {}): Promise<(F["value"] | undefined)[]> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, LOCK_KEYS_NAMES);
      if (options.returnValues) checkOptions(options, WITH_VALUES);
      return this.#lock(toCoveredKeys(this.#mode, keys, options), options);
    });
  }

  /**
   * Writes a pair. Without `ttlSeconds`, the pair never expires, even if the previous value had an expiry. In a
   * pessimistic transaction, throws the same errors as lockKeys, and throws WriteConflict if the key has changed since
   * a plain read of it.
   */
  put(key: KeyLike, value: F["given"], options: TxnPutOptions = {}): Promise<void> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, TAKES_TTL, TAKES_LOCK_WAIT);
      const expiry = expiryAfter(options.ttlSeconds);
      const wire = this.#key(key, options);
      const bytes = this.#coding.stored("the value", value, wire, this.#parts.mode);
      checkPlainWrite(this.#mode, wire, bytes);
      return this.#write("Put", () => this.#open.put(wire, bytes, options, expiry));
    });
  }

  /**
   * Sets a key to expire `seconds` after the commit. They must be above 0; with Infinity or null, the key never
   * expires. Returns whether the key exists. The call reads the key as getForUpdate does, and writes its value again.
   */
  expire(key: KeyLike, seconds: number | null, options: LockOptions = {}): Promise<boolean> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, NO_EXPIRY, TAKES_LOCK_WAIT);
      const expiry = expiryAfter(toExpirySeconds(seconds));
      const wire = this.#key(key, options);
      checkPlainWrite(this.#mode, wire);
      return this.#step("Expire", () => this.#open.expire(wire, expiry, options));
    });
  }

  /** Deletes a key; a missing key is not an error. Throws the same errors as put. */
  delete(key: KeyLike, options: LockOptions = {}): Promise<void> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, TAKES_LOCK_WAIT);
      const wire = this.#key(key, options);
      checkPlainWrite(this.#mode, wire);
      return this.#write("Delete", () => this.#open.delete(wire, options));
    });
  }

  /**
   * Writes a pair whose key must have no value. Throws KeyExists immediately if the transaction is pessimistic or has
   * put the key itself; otherwise commit() throws KeyExists.
   */
  insert(key: KeyLike, value: F["given"], options: TxnPutOptions = {}): Promise<void> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, TAKES_TTL, TAKES_LOCK_WAIT);
      const expiry = expiryAfter(options.ttlSeconds);
      const wire = this.#key(key, options);
      const bytes = this.#coding.stored("the value", value, wire, this.#parts.mode);
      checkPlainWrite(this.#mode, wire, bytes);
      return this.#write("Insert", () => this.#open.insert(wire, bytes, options, expiry));
    });
  }

  /**
   * Writes all pairs, or none if the call throws. If two pairs have the same key, the later one wins. `ttlSeconds`
   * applies to the pairs that do not specify their own. Throws the same errors as put.
   */
  batchPut(pairs: readonly RawPair<KeyLike, F["given"]>[], options: TxnPutOptions = {}): Promise<void> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, TAKES_TTL, TAKES_LOCK_WAIT);
      const puts = toCoveredPairs(this.#mode, pairs, this.#coding, options).map(({ key, ttl, value }) => ({
        key,
        value,
        expiry: expiryAfter(ttl ?? options.ttlSeconds),
      }));
      return this.#writeAll(puts, options);
    });
  }

  /** Deletes all keys, or none if the call throws. Throws the same errors as put. */
  batchDelete(keys: readonly KeyLike[], options: LockOptions = {}): Promise<void> {
    return this.#open.change(async () => {
      checkOptions(options, this.#open.rule, TAKES_LOCK_WAIT);
      const deletes = toCoveredKeys(this.#mode, keys, options).map((key) => ({ key }));
      return this.#writeAll(deletes, options);
    });
  }

  /**
   * Deletes the keys that a scan of `[start, end)` or of a prefix would find. With `limit`, deletes only the first
   * `limit` keys. Keys that other transactions add in the meantime cause a conflict only in a serializable transaction.
   * Throws the same errors as put.
   */
  deleteRange(...given: RangeArguments<DeletedRange & LockOptions>): Promise<void> {
    return this.#open.change(async () => {
      const call = deletionCall(given, this.#open.rule, FROM_FIRST, TAKES_LOCK_WAIT);
      const [range, limit] = [toDeletedRange(this.#mode, call), limitOf(call)];
      return this.#step("DeleteRange", () =>
        this.#open.latched(range, call, (held) => deleteFirst(held, range, limit)),
      );
    });
  }

  /**
   * Adds the integer `by` to the number that a key holds, and returns the sum, which is a bigint if `by` is one. A
   * missing key counts as 0. The call reads the key as getForUpdate does. The key keeps its expiry unless `ttlSeconds`
   * is given; `initialTtlSeconds` sets the expiry only for a new key. Throws NotANumber, OutOfBounds, and the same
   * errors as put.
   */
  increment<N extends number | bigint = number>(
    key: KeyLike,
    by: N = 1 as N,
    options: TxnPutOptions & IncrementOptions = {},
  ): Promise<Sum<N>> {
    return this.#open.change(async () => {
      const addition = toAddition(by, options, this.#coding, this.#open.rule, TAKES_LOCK_WAIT);
      const wire = this.#key(key, options);
      checkPlainWrite(this.#mode, wire);
      const add = () => this.#open.latched([wire], options, (held) => addTo(held, wire, addition));
      return sumFor<N>(addition, await this.#step("Increment", add));
    });
  }

  /**
   * Adds the integer `by` to the number that a key holds at the commit. Unlike increment, it reads nothing and returns
   * nothing, so transactions that add to the same key do not conflict. It takes the options of increment. The commit
   * throws NotANumber or OutOfBounds, and then writes nothing. If the transaction also reads or writes the key, it sees
   * its own adds, and conflicts as usual.
   */
  add(key: KeyLike, by: number | bigint, options: TxnPutOptions & IncrementOptions = {}): Promise<void> {
    return this.#open.change(async () => {
      const addition = toAddition(by, options, this.#coding, this.#open.rule, TAKES_LOCK_WAIT);
      const wire = this.#key(key, options);
      checkPlainWrite(this.#mode, wire);
      return this.#write("Add", async () => this.#open.add(wire, addition, options));
    });
  }

  /**
   * Makes all writes visible atomically. Returns commit_ts, or undefined if there was nothing to write. Keys that were
   * only locked, or were inserted and then deleted, are still checked. After WriteConflict, KeyExists, TxnAborted or
   * AssertionFailed, the transaction is rolled back. After CommitUndetermined, it is unknown whether the transaction
   * was committed. The call waits for writes and locks that are still in progress; if one of them fails, the call rolls
   * the transaction back and throws that error.
   */
  async commit(options: CommitOptions = {}): Promise<bigint | undefined> {
    checkOptions(options, this.#open.rule, NO_EXPIRY, NO_RANGE, COMMIT_NAMES);
    const { admission, isManual, own } = this.#open;
    const leave = admission.enter(isManual ? "manualCommit" : "commit", own.size, own.sizeBytes);
    try {
      return await traced(this.#parts.spans, "Commit", () => this.#open.commit(options));
    } catch (error) {
      // Capturing a stack costs as much as a round trip, and nobody reads the stack of a conflict that is retried.
      throw this.#open.mayRetry && isRetryable(error) ? error : withCaller(error);
    } finally {
      leave();
    }
  }

  /** Discards all writes and releases all locks. Has no effect on a transaction that has ended. */
  async rollback(): Promise<void> {
    return this.#open.rollback();
  }

  /** Rolls back an uncommitted transaction at the end of `await using txn = await client.begin()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.rollback();
  }

  protected override readView(options: OperationOptions): ReadView {
    return this.#open.readView(options);
  }

  get #mode(): KeyMode {
    return this.#parts.mode;
  }

  #key(key: KeyLike, options: OperationOptions): Uint8Array {
    return toCoveredKey(this.#mode, key, options);
  }

  /** Runs a call that may wait for a store. */
  #step<T>(operation: string, run: () => Promise<T>): Promise<T> {
    return this.#open.admission.run("step", () => traced(this.#parts.spans, operation, run));
  }

  /** An optimistic transaction only buffers its writes until the commit, so they get no span. */
  #write(operation: string, run: () => Promise<void>): Promise<void> {
    return this.isPessimistic ? this.#step(operation, run) : run();
  }

  #writeAll(writes: readonly KeyWrite[], options: LockOptions): Promise<void> {
    for (const { key, value } of writes) checkPlainWrite(this.#mode, key, value);
    const keys = writes.map(({ key }) => key);
    return this.#write("Batch", () => this.#open.latched(keys, options, (held) => writeAll(held, writes)));
  }

  async #lock(keys: readonly Uint8Array[], options: LockKeysOptions): Promise<(F["value"] | undefined)[]> {
    const values = await this.#step("Lock", () => this.#open.lockKeys(keys, options));
    return values.map((value, i) => value && this.#coding.value(value, keys[i] as Uint8Array, this.#mode));
  }
}
