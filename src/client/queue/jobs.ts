/** The stored jobs of one queue: the steps from which its calls and its workers make their transactions. */
import { invalidValueText } from "../../base/index.js";
import { BYTES } from "../coding.js";
import { ClientError, invalidArgument } from "../errors.js";
import { CLOCK_STEP_MS, type TxnClientContext } from "../txn/context.js";
import { bytesViewOf, innerOf, type Transaction } from "../txn/transaction.js";
import type { Transactions } from "../txn/transactions.js";
import type { OperationOptions } from "../types.js";
import {
  ABANDONED,
  addedMsOf,
  decodeJob,
  decodeLease,
  encodeJob,
  idOf,
  type Lease,
  msOf,
  type QueueLayout,
  type StoredJob,
  stampOf,
} from "./layout.js";
import type { RoundWrites } from "./round_writes.js";

/** A caller's transaction, or the writes of a round. */
interface Writer {
  readonly startTs: bigint;
  put(key: Uint8Array, value: Uint8Array, options?: OperationOptions): void | Promise<void>;
  delete(key: Uint8Array, options?: OperationOptions): void | Promise<void>;
}

/** The most jobs that one transaction takes, ends or puts back. The others wait for the next one. */
export const BATCH_MAX = 64;

/** Returns when a delay ends. The time of a timestamp may be one step behind, and no job should be early. */
export function dueAfter({ startTs }: Writer, delayMs: number): number {
  return msOf(startTs) + (delayMs > 0 ? Math.ceil(delayMs) + CLOCK_STEP_MS : 0);
}

export function jobLost(id: string): ClientError {
  return new ClientError("RUTILE:Client:JobLost", `this run no longer has the job ${id}`);
}

export class Jobs {
  readonly layout: QueueLayout;
  readonly context: TxnClientContext;
  readonly #transactions: Transactions;
  readonly #nextSerial: () => number;

  constructor(layout: QueueLayout, transactions: Transactions, nextSerial: () => number) {
    this.layout = layout;
    this.context = transactions.machinery.context;
    this.#transactions = transactions;
    this.#nextSerial = nextSerial;
  }

  /** The client's own isolation does not apply: a serializable look at the queue would lose to each add. */
  transact<T>(
    work: (txn: Transaction) => Promise<T>,
    options: OperationOptions & { readonly retry?: number },
  ): Promise<T> {
    return this.#transactions.run(BYTES, work, {
      isolation: "snapshot",
      assertions: "strict",
      ...options,
    });
  }

  /** Returns a caller's transaction with bytes as values. Throws InvalidArgument. */
  join(given: unknown): Transaction {
    const txn = bytesViewOf(given, this.context.parts);
    if (txn !== undefined) return txn;
    throw invalidArgument(
      invalidValueText("txn", given, "a transaction of the client that has made this queue"),
    );
  }

  newId({ startTs }: Writer): string {
    return idOf(startTs, this.#nextSerial());
  }

  decode(txn: Transaction, stored: Uint8Array): StoredJob {
    return decodeJob(stored, () => this.newId(txn));
  }

  /** Lets a job wait, and tells the workers where. No other transaction writes either key meanwhile. */
  async enqueue(
    txn: Writer,
    job: StoredJob,
    dueMs: number,
    options?: OperationOptions,
  ): Promise<void> {
    await Promise.all([
      txn.delete(this.layout.key("bell", dueMs, stampOf(txn.startTs)), options),
      txn.put(this.layout.key("waiting", dueMs, this.newId(txn)), encodeJob(job), options),
    ]);
  }

  fail(writes: RoundWrites, job: StoredJob): void {
    writes.put(this.layout.key("failed", job.id), encodeJob(job));
  }

  async leases(txn: Transaction): Promise<Lease[]> {
    const pairs = await txn.scan(this.layout.leases).toArray();
    return pairs.map(({ key, value }) => decodeLease(key, value));
  }

  /**
   * Scans over the jobs and bells that are gone. A store learns only from scans which ranges it can pass in one
   * step, and those of a worker begin behind them. Without this, the next worker would step over all of them.
   */
  async sweep(signal: AbortSignal): Promise<void> {
    const head = { limit: 1, keyOnly: true };
    for (const range of [this.layout.bells, this.layout.waiting])
      await this.transact((txn) => txn.scan(range, head).toArray(), { signal });
  }

  /** Puts the jobs of a lease that has ended back, ahead of those that were added after them. */
  async recover(
    txn: Transaction,
    writes: RoundWrites,
    lease: Lease,
    attemptsMax: number,
  ): Promise<void> {
    const claims = await txn.scan(this.layout.claimsOf(lease), { limit: BATCH_MAX }).toArray();
    for (const { key, value } of claims) {
      const job = { ...this.decode(txn, value), error: ABANDONED };
      if (!writes.admits(job)) return;
      writes.delete(key);
      if (job.attempts >= attemptsMax) this.fail(writes, job);
      else await this.enqueue(writes, job, Math.min(addedMsOf(job.id), msOf(txn.startTs)));
    }
    if (claims.length < BATCH_MAX) writes.delete(this.layout.key("lease", lease.worker));
  }

  /** Ends a job in a caller's transaction. Whoever takes the job away deletes the same key, so only one commits. */
  async finish(given: unknown, claim: Uint8Array, id: string): Promise<void> {
    const txn = this.join(given);
    // As one change, so that a commit waits for the check even if the handler does not.
    await innerOf(txn).change(async () => {
      const [held] = await Promise.all([txn.getForUpdate(claim), txn.delete(claim)]);
      if (held === undefined) throw jobLost(id);
    });
  }
}
