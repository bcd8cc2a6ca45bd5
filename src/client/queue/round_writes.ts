/**
 * The writes of one worker round (worker/rounds.ts), kept within `txnBytesMax`. The first job is admitted whatever its
 * size, because a job that no round could move would block the queue. Hot path.
 */
import type { TxnClientContext } from "../txn/context.js";
import { innerOf, type Transaction } from "../txn/transaction.js";
import type { UnionStore } from "../txn/union_store.js";
import { LEASE_BYTES_MAX, type QueueLayout, type StoredJob } from "./layout.js";

export class RoundWrites {
  readonly startTs: bigint;
  /** Whether a job was refused. */
  isFull = false;
  readonly #own: UnionStore;
  readonly #layout: QueueLayout;
  readonly #context: TxnClientContext;

  constructor(txn: Transaction, layout: QueueLayout, context: TxnClientContext) {
    this.startTs = txn.startTs;
    this.#own = innerOf(txn).own;
    this.#layout = layout;
    this.#context = context;
  }

  /** Returns whether there is room to move `job`, or without a job to delete a key, and still to write the leases. */
  admits(job?: StoredJob): boolean {
    const { keyBytesMax } = this.#layout;
    const { sizeBytes } = this.#own;
    const needed = 3 * keyBytesMax + LEASE_BYTES_MAX + (job ? this.#layout.bytesToStore(job) : 0);
    this.isFull ||= sizeBytes > 0 && sizeBytes + needed > this.#context.options.txnBytesMax;
    return !this.isFull;
  }

  /** Returns whether the transaction has put a key. */
  has(key: Uint8Array): boolean {
    return this.#own.get(this.#context.parts.mode.toWire(key))?.value !== undefined;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#own.put(this.#context.parts.mode.toWire(key), value);
  }

  delete(key: Uint8Array): void {
    this.#own.delete(this.#context.parts.mode.toWire(key));
  }

  /** Deletes a key that an earlier round may have read. If it is gone, the commit throws AssertionFailed. */
  take(key: Uint8Array): void {
    this.#own.take(this.#context.parts.mode.toWire(key));
  }
}
