/** The stored jobs of one queue: the building blocks of the transactions of its calls and its workers. */

import { invalidValueText, type RecentMap } from "../../base/index.js";
import { EXEMPT } from "../admission.js";
import { BYTES } from "../coding.js";
import { ClientError, invalidArgument } from "../errors.js";
import type { Presence } from "../records/presence.js";
import { CLOCK_STEP_MS, type TxnClientContext } from "../txn/context.js";
import { withJobs } from "../txn/internal_keys.js";
import type { LockResolver } from "../txn/lock/resolver.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import { KeyLatches } from "../txn/order/latches.js";
import { bytesViewOf, innerOf, type Transaction } from "../txn/transaction.js";
import type { Transactions } from "../txn/transactions.js";
import type { KvPair, OperationOptions } from "../types.js";
import type { AddOrder } from "./add_order.js";
import {
  ABANDONED,
  addedMsOf,
  decodeJob,
  decodePointer,
  encodeJob,
  encodePointer,
  encodeTimer,
  idOf,
  msOf,
  PRIORITY_SERIAL,
  plainFailure,
  positionOf,
  type QueueLayout,
  rankOf,
  STAMP_DIGITS,
  type StoredJob,
} from "./layout.js";
import { RoundWrites } from "./round_writes.js";

/** Pagination cursors: the key of a page's last job, by job id. They save a search, even if that job is gone. */
type Bookmarks = RecentMap<string, Uint8Array>;

/** What all queues of a client share. */
export interface Common {
  readonly transactions: Transactions;
  readonly presence: Presence;
  readonly bookmarks: Bookmarks;
  /** Serialize the calls that run in their own transactions. */
  readonly latches: KeyLatches;
  readonly addOrder: AddOrder;
  readonly nextSerial: () => number;
}

/** Where a call runs: in the caller's transaction, or in its own if `txn` is undefined. */
export interface CallScope {
  readonly txn: Transaction | undefined;
  readonly operation: OperationOptions;
}

/** A caller's transaction, or the writes of a round. */
interface Writer {
  readonly startTs: bigint;
  put(key: Uint8Array, value: Uint8Array, options?: OperationOptions): void | Promise<void>;
  delete(key: Uint8Array, options?: OperationOptions): void | Promise<void>;
}

/** The most jobs that one transaction takes, ends or puts back. The others wait for the next one. */
export const BATCH_MAX = 64;

/** The cluster's time moves in steps, so a job may not be due yet when the local clock says so. */
export const LOOK_PAUSE_MIN_MS = 20;
/** Each conflict means that another call on the key has succeeded, so a call may retry many times. */
export const KEYED_RETRIES = 256;

const LATCHES_OF_CALLERS = new WeakMap<OpenTransaction, KeyLatches>();

export function jobLost(id: string): ClientError {
  return new ClientError("RUTILE:Client:JobLost", `this attempt no longer holds the job ${id}`);
}

/** Compares a job before and after withOwnKeys(). A replaced job must not run again after its successor. */
export function isReplaced(claimed: StoredJob, checked: StoredJob): boolean {
  return claimed.key !== checked.key;
}

export class Jobs {
  readonly layout: QueueLayout;
  readonly context: TxnClientContext;
  readonly resolver: LockResolver;
  readonly addOrder: AddOrder;
  readonly presence: Presence;
  readonly bookmarks: Bookmarks;
  readonly #common: Common;

  constructor(layout: QueueLayout, common: Common) {
    this.layout = layout;
    this.context = common.transactions.machinery.context;
    this.resolver = common.transactions.machinery.resolver;
    this.addOrder = common.addOrder;
    this.presence = common.presence;
    this.bookmarks = common.bookmarks;
    this.#common = common;
  }

  /** The client's isolation level does not apply: a serializable scan of the queue would conflict with every add. */
  transact<T>(
    work: (txn: Transaction) => Promise<T>,
    options: OperationOptions & { readonly retry?: number },
    call?: string,
  ): Promise<T> {
    const own = { isolation: "snapshot", assertions: "strict", ...options } as const;
    return this.#common.transactions.run(BYTES, work, own, { admission: EXEMPT, call });
  }

  /** Runs `work`, which reads `keys` before it writes, after earlier calls of this client or transaction on them. */
  latched<T>(
    keys: readonly Uint8Array[],
    { operation, txn }: CallScope,
    work: (txn: Transaction) => Promise<T>,
  ): Promise<T> {
    if (txn === undefined) {
      const op = this.context.newOp(operation);
      const run = (): Promise<T> => this.transact(work, { retry: KEYED_RETRIES, ...operation }, "a call of a queue");
      return this.#common.latches.run(keys, run, (ready) => op.join(ready));
    }
    const open = innerOf(txn);
    const latches = LATCHES_OF_CALLERS.get(open) ?? new KeyLatches(this.context.options.pendingMax);
    LATCHES_OF_CALLERS.set(open, latches);
    // Registered as one change, so that a commit cannot overtake it.
    return open.change(() => latches.run(keys, () => work(txn)));
  }

  /** Returns a caller's transaction with bytes as values. Throws InvalidArgument. */
  join(given: unknown): Transaction {
    const txn = bytesViewOf(given, this.context.parts);
    if (txn !== undefined) return txn;
    throw invalidArgument(invalidValueText("txn", given, "a transaction of the client that created this queue"));
  }

  /** Returns when a delay ends. The time of a timestamp may be one step behind, and no job should be early. */
  dueAfter({ startTs }: Pick<Writer, "startTs">, delayMs: number): number {
    const stepMs = this.context.parts.time.onLeap === undefined ? CLOCK_STEP_MS : 0;
    return msOf(startTs) + (delayMs > 0 ? Math.ceil(delayMs) + stepMs : 0);
  }

  /** Returns a place, or the id of a job with this priority. */
  newId({ startTs }: Pick<Writer, "startTs">, priority?: number): string {
    return idOf(startTs, this.#common.nextSerial() | (priority === undefined ? 0 : PRIORITY_SERIAL));
  }

  decode(txn: Transaction, stored: Uint8Array): StoredJob {
    return decodeJob(stored, () => this.newId(txn));
  }

  /**
   * Stores a waiting job and notifies the workers. If the job has a key, no other job may hold that key. A job with a
   * priority gets its rank if it is due, and otherwise a timer.
   */
  async enqueue(
    txn: Writer,
    job: StoredJob,
    dueMs: number,
    place = this.newId(txn),
    options?: OperationOptions,
  ): Promise<void> {
    const { layout } = this;
    const { id, key, priority } = job;
    const position = priority !== undefined && dueMs <= msOf(txn.startTs) ? rankOf(priority, dueMs) : positionOf(dueMs);
    const waiting = layout.key("waiting", position, place);
    const timer = layout.timerOf(waiting, job);
    await Promise.all([
      txn.delete(layout.key("bell", position, place.slice(0, STAMP_DIGITS)), options),
      txn.put(waiting, encodeJob(job), options),
      timer && txn.put(timer, encodeTimer(job), options),
      key !== undefined &&
        txn.put(layout.key("job-key", key), encodePointer({ job: id, dueMs: position, place }), options),
    ]);
  }

  /** Deletes a job and its timer, but not its pointer. */
  async remove(txn: Writer, key: Uint8Array, job: StoredJob, options?: OperationOptions): Promise<void> {
    const timer = this.layout.timerOf(key, job);
    await Promise.all([txn.delete(key, options), timer && txn.delete(timer, options)]);
  }

  /** Requeues an interrupted job, ahead of those that were added after it. */
  putBack(writes: RoundWrites, job: StoredJob): Promise<void> {
    return this.enqueue(writes, job, Math.min(addedMsOf(job.id), msOf(writes.startTs)));
  }

  /** Returns the jobs, with `key` removed from each job whose key another job has taken over. */
  async withOwnKeys(txn: Transaction, jobs: readonly StoredJob[]): Promise<readonly StoredJob[]> {
    const keyed = jobs.filter(({ key }) => key !== undefined);
    if (keyed.length === 0) return jobs;
    const pointers = await txn.batchGet(keyed.map(({ key = "" }) => this.layout.key("job-key", key)));
    const lost = keyed.filter(({ id }, i) => decodePointer(pointers[i])?.job !== id);
    return jobs.map((job) => (lost.includes(job) ? { ...job, key: undefined } : job));
  }

  pointerKeyOf({ key }: StoredJob): Uint8Array | undefined {
    return key === undefined ? undefined : this.layout.key("job-key", key);
  }

  /** Deletes the pointer of a job that ends. The job must come from withOwnKeys(). */
  freeKey(txn: Writer, { key }: Pick<StoredJob, "key">): void | Promise<void> {
    if (key !== undefined) return txn.delete(this.layout.key("job-key", key));
  }

  fail(writes: RoundWrites, job: StoredJob): void {
    writes.put(this.layout.key("failed", job.id), encodeJob(job));
    void this.freeKey(writes, job);
  }

  /**
   * Scans over deleted jobs and notifications. A store learns its dead spans only from scans, and a worker's usual
   * scans start after them. Without this, the next worker would step over every tombstone.
   */
  async sweep(signal: AbortSignal): Promise<void> {
    const head = { limit: 1, keyOnly: true };
    for (const { end, start } of [this.layout.notifications, this.layout.waiting])
      await this.transact((txn) => txn.scan(withJobs({ start, end }), head).toArray(), { signal });
  }

  /** Requeues jobs of an expired lease, as many as `writes` admits. */
  async recover(txn: Transaction, writes: RoundWrites, claims: readonly KvPair[], attemptsMax: number): Promise<void> {
    const found = claims.map(({ value }) => this.decode(txn, value));
    for (const [i, left] of (await this.withOwnKeys(txn, found)).entries()) {
      const job = { ...left, ...plainFailure(ABANDONED) };
      if (!writes.admits(job)) return;
      writes.delete((claims[i] as KvPair).key);
      if (job.attempts >= attemptsMax) this.fail(writes, job);
      else if (!isReplaced(found[i] as StoredJob, left)) await this.putBack(writes, job);
    }
  }

  /** Ends a job in a caller's transaction. Whoever takes the job away deletes the same key, so only one commits. */
  async finish(given: unknown, claim: Uint8Array, job: StoredJob): Promise<void> {
    const txn = this.join(given);
    // As one change, so that a commit waits for the check even if the handler does not.
    await innerOf(txn).change(async () => {
      const pointerKey = this.pointerKeyOf(job);
      const [held, pointer] = await Promise.all([
        txn.getForUpdate(claim),
        pointerKey && txn.getForUpdate(pointerKey),
        txn.delete(claim),
      ]);
      if (held === undefined) throw jobLost(job.id);
      // Write to the buffer directly, because the commit may have begun, and then accepts no further calls.
      if (pointerKey && decodePointer(pointer)?.job === job.id)
        new RoundWrites(txn, this.layout, this.context).delete(pointerKey);
    });
  }
}
