/**
 * TxnClient: transactions over any number of regions, against any server that speaks TiKV's
 * protocol. All errors are ClientErrors; errors.ts defines those of transactions.
 */
import { ADMISSION } from "../admission.js";
import { BYTES } from "../coding.js";
import { type ClientParts, type ClientPorts, connectParts, partsOver } from "../connect.js";
import type { GivenRawOptions } from "../options/client.js";
import { clientOptions } from "../options/kinds.js";
import { checkNoColumnFamily } from "../options/rules.js";
import {
  type BeginOptions,
  type GivenTxnOptions,
  type TransactionOptions,
  TXN_CLIENT_DEFAULTS,
  type TxnClientOptions,
} from "../options/txn.js";
import type { OperationOptions } from "../types.js";
import type { Snapshot } from "./snapshot.js";
import type { Transaction } from "./transaction.js";
import { Transactions } from "./transactions.js";

/** The required and the optional options of a TxnClient. */
export interface TxnClientConfig extends GivenTxnOptions {
  /** The addresses of PD, such as "host:2379"; at least one. */
  readonly pdEndpoints: readonly string[];
}

export class TxnClient {
  readonly #parts: ClientParts;
  readonly #transactions: Transactions;

  private constructor(parts: ClientParts, options: TxnClientOptions) {
    this.#parts = parts;
    this.#transactions = new Transactions(parts, options);
  }

  /**
   * Connects to PD and returns a client, which keeps the process alive until close(). Throws
   * PdUnavailable when no PD answers within timeoutMs and the retry budget.
   */
  static async connect(config: TxnClientConfig): Promise<TxnClient> {
    const options: TxnClientOptions = clientOptions(TXN_CLIENT_DEFAULTS, config);
    checkNoColumnFamily((config as GivenRawOptions).cf);
    return new TxnClient(await connectParts(options, "txn"), options);
  }

  /**
   * Returns a client that uses the caller's ports instead of sockets and the machine's clock. Intended for simulators.
   */
  static over(ports: ClientPorts<bigint | number>, config: Partial<TxnClientOptions> = {}): TxnClient {
    const options = clientOptions({ ...TXN_CLIENT_DEFAULTS, pdEndpoints: [] }, config);
    return new TxnClient(partsOver(ports, options), options);
  }

  /** Returns a timestamp that is greater than all earlier timestamps. */
  async timestamp(options: OperationOptions = {}): Promise<bigint> {
    return ADMISSION.run("read", () => this.#transactions.timestamp(options));
  }

  /**
   * Returns a snapshot at `ts`, by default at a fresh timestamp. Throws GcTooEarly if GC has passed
   * `ts`.
   */
  async snapshot(ts?: bigint | Date, options: OperationOptions = {}): Promise<Snapshot> {
    return ADMISSION.run("read", () => this.#transactions.snapshot(BYTES, ts, options));
  }

  /** Begins a transaction. End it with commit() or rollback(); see also transaction(). */
  async begin(options: BeginOptions = {}): Promise<Transaction> {
    return ADMISSION.run("transaction", () => this.#transactions.begin(BYTES, options));
  }

  /**
   * Runs `work` in a transaction, commits the transaction, and returns the result of `work`. After a conflict or
   * deadlock, `work` is retried at a fresh timestamp, at most `retry` times, so it must have no side effects that
   * cannot be repeated. If `work` throws, the transaction is rolled back and the error is rethrown. A commit whose
   * outcome is unknown is never retried; the call throws CommitUndetermined instead.
   */
  async transaction<T>(work: (txn: Transaction) => Promise<T>, options: TransactionOptions = {}): Promise<T> {
    return ADMISSION.runTransaction(() => this.#transactions.run(BYTES, work, options));
  }

  /**
   * Closes the client. First waits at most closeTimeoutMs for the background work of earlier commits; pending
   * operations then throw.
   */
  async close(): Promise<void> {
    await this.#transactions.close();
    this.#parts.rpc.close();
    this.#parts.pd.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
