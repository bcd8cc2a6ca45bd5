/**
 * The client that open() and connect() return: single calls and transactions over the same connections,
 * with keys and values as bytes, text or JSON. The single calls of connect() work on raw pairs, those of
 * open() on the pairs of transactions.
 */

import { type KeyPart, tsPhysical } from "../format/codec/index.js";
import { ADMISSION } from "./admission.js";
import {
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
} from "./coding.js";
import type { GivenDefinition } from "./collection/arguments.js";
import { openCollection } from "./collection/catalog.js";
import type { CollectionHost } from "./collection/store.js";
import type { Collection, CollectionOptions, FieldList, IndexList } from "./collection/types.js";
import { ClientError, invalidArgument } from "./errors.js";
import type { Locks } from "./locks/locks.js";
import type { BackupOptions, BackupResult, BackupStatus, Backups } from "./options/backup.js";
import type { ApiVersionName } from "./options/client.js";
import type { AcquireOptions, Lock } from "./options/lock.js";
import type { BeginOptions, TransactionOptions } from "./options/txn.js";
import type { PairAccess } from "./pairs/access.js";
import { PairOperations } from "./pairs/operations.js";
import type { PdQueries } from "./published_pd.js";
import { Queue } from "./queue/queue.js";
import type { Queues } from "./queue/queues.js";
import type { RawRequests } from "./raw/requests.js";
import type { Snapshot } from "./txn/snapshot.js";
import type { Transaction } from "./txn/transaction.js";
import type { Transactions } from "./txn/transactions.js";
import type { BytesLike, KeyLike, OperationOptions } from "./types.js";
import type { WatchArguments } from "./watch/arguments.js";
import { beginWatch, type Watch } from "./watch/watch.js";
import type { Watches } from "./watch/watches.js";

async function backupStatusOf(pd: PdQueries): Promise<BackupStatus> {
  const reply = await pd.getBackupStatus();
  if (!reply.ok) {
    const remedy = "Check that PD is running, and that its version supports backupStatus().";
    const text = `backupStatus: ${reply.error.message}`;
    throw new ClientError("RUTILE:Client:PdUnavailable", text, { remedy });
  }
  const { fault, lagMs, restorableTs: timestamp } = reply.value;
  const time = timestamp === undefined ? undefined : new Date(Number(tsPhysical(timestamp)));
  return { timestamp, time, lagMs, fault };
}

/** What the views of one client share. */
export interface Shared {
  readonly pairs: PairAccess;
  /** Only clients of connect() have them. */
  readonly rawRequests: RawRequests | undefined;
  readonly transactions: Transactions;
  readonly watches: Watches;
  readonly locks: Locks;
  readonly queues: Queues;
  readonly collections: CollectionHost;
  /** Only clients of open() have them. */
  readonly backups?: Backups | undefined;
  /** Throws if this client cannot use transactions. */
  readonly admitTransactions: () => void;
  readonly apiVersion: ApiVersionName;
  readonly pd: PdQueries;
  /** Sets whether the idle client keeps the process alive. */
  readonly hold: (isHeld: boolean) => void;
  /** Ends all operations and closes all connections. */
  readonly close: () => Promise<void>;
}

/** Returns what is behind a client; for tools that need more than its methods. */
export let sharedOf: (client: Client) => Shared;

/** Returns the parts of a client that collections use; for tools. Throws if the client cannot use transactions. */
export function collectionsOf(client: Client): CollectionHost {
  const { admitTransactions, collections } = sharedOf(client);
  admitTransactions();
  return collections;
}

/**
 * The client that open() and connect() return. Keys and values are bytes; `text`, `json` and `values` are other views
 * of the same client.
 */
export class Client<F extends Form = BytesForm> extends PairOperations<F> {
  readonly #shared: Shared;
  readonly #coding: Coding<F>;
  #text: Client<TextForm> | undefined;
  #json: Client<JsonForm> | undefined;
  #values: Client<ValuesForm> | undefined;

  /** Not for applications: open() and connect() return clients. */
  constructor(shared: Shared, coding: Coding<F>) {
    super(shared.pairs, coding);
    this.#shared = shared;
    this.#coding = coding;
  }

  static {
    sharedOf = (client) => client.#shared;
  }

  /** The same client, with keys and values as strings. */
  get text(): Client<TextForm> {
    this.#text ??= new Client(this.#shared, TEXT);
    return this.#text;
  }

  /** The same client, with keys as strings and values as JSON. */
  get json(): Client<JsonForm> {
    this.#json ??= new Client(this.#shared, JSON_TEXT);
    return this.#json;
  }

  /** The same client, with keys as strings and values that preserve Date, bytes, bigint, Map and Set. */
  get values(): Client<ValuesForm> {
    this.#values ??= new Client(this.#shared, VALUES);
    return this.#values;
  }

  /** The format in which the stores keep keys. */
  get apiVersion(): ApiVersionName {
    return this.#shared.apiVersion;
  }

  /** Reads the cluster's state from PD. The calls are retried while PD is unavailable. */
  get pd(): PdQueries {
    return this.#shared.pd;
  }

  /**
   * Runs `work` in a transaction, commits the transaction, and returns the result of `work`. After a conflict or
   * deadlock, `work` is retried, at most `retry` times, so it must have no side effects that cannot be repeated. If
   * `work` throws, the transaction is rolled back and the error is rethrown. A commit whose outcome is unknown is never
   * retried; the call throws CommitUndetermined instead.
   */
  async transaction<T>(work: (txn: Transaction<F>) => Promise<T>, options: TransactionOptions = {}): Promise<T> {
    return ADMISSION.runTransaction(() =>
      this.#transactions().run(this.#coding, work, options, { call: "transaction()" }),
    );
  }

  /** Begins a transaction. End it with commit() or rollback(); see also transaction(). */
  async begin(options: BeginOptions = {}): Promise<Transaction<F>> {
    return ADMISSION.run("transaction", () => this.#transactions().begin(this.#coding, options));
  }

  /**
   * Returns a snapshot of what transactions have committed up to a timestamp or Date, by default up to the current
   * time. Throws GcTooEarly if GC has passed `ts`, or if `ts` is earlier than a restore into the store. If `ts` is up
   * to a minute in the future, the call waits for that time; a later `ts` is rejected.
   */
  async snapshot(ts?: bigint | Date, options: OperationOptions = {}): Promise<Snapshot<F>> {
    return ADMISSION.run("read", () => this.#transactions().snapshot(this.#coding, ts, options));
  }

  /**
   * Reports each change to a key, or to the keys with a prefix or in a range. Each change is reported once, in commit
   * order, and the changes of one transaction are reported consecutively. An expiry is reported as a "delete". The
   * watch begins with this call, so it reports every write that this client begins afterwards. For writes by other
   * clients, await the watch's `ready` first. `signal`, `break` and close() end the loop over the watch without an
   * error. Keys are returned as in scan(). With a client from connect(), the call watches raw pairs, which requires API
   * V2.
   */
  watch<V extends Named<F> = F["value"], K = F["key"]>(
    ...given: WatchArguments<BytesLike>
  ): Watch<NoInfer<K>, NoInfer<V>>;
  /** Watches a key or range that is given as arrays. Keys are returned as arrays. */
  watch<V extends Named<F> = F["value"], K = KeyPart[]>(...given: WatchArguments): Watch<NoInfer<K>, NoInfer<V>>;
  watch(...given: WatchArguments): Watch<unknown, unknown> {
    return beginWatch(this.#shared.watches, this.#coding, given, { isOfProgram: true });
  }

  /**
   * Opens the collection of records under the prefix `[name]`, and creates it if the prefix has no keys. The call
   * builds each declared index that is not stored yet, and resolves when all are complete. Only the views `json` and
   * `values` have collections. Throws CollectionMismatch if the key or an index differs from the stored one, and
   * UniqueIndex or InvalidRecord if the records do not fit a new index.
   */
  collection<
    R extends object = Record<string, unknown>,
    In = R,
    const K extends FieldList<R> = FieldList<R>,
    const I extends IndexList<R> = IndexList<R>,
  >(
    this: Client<JsonForm | ValuesForm>,
    name: string,
    options: CollectionOptions<R, In, K, I>,
  ): Promise<Collection<R, In, K, I>>;
  async collection(name: string, options: GivenDefinition): Promise<unknown> {
    this.#shared.admitTransactions();
    return ADMISSION.run("transaction", () => openCollection(this.#shared.collections, this.#coding, name, options));
  }

  /** Returns the queue that stores its jobs under the prefix `name`. Job values have the form of this view. */
  queue<V extends Named<F> = F["value"]>(name: KeyLike): Queue<V> {
    this.#shared.admitTransactions();
    return new Queue(this.#shared.queues, name, this.#coding);
  }

  /**
   * Waits until the caller holds the named lock exclusively. Waiting callers are queued. The lock is renewed
   * automatically until release() or close() is called. Pass it to transactions as `{ lock }`. Throws Timeout, Aborted
   * or Closed.
   */
  async lock(name: KeyLike, options: AcquireOptions = {}): Promise<Lock> {
    this.#transactions().checkWritable();
    return ADMISSION.run("lock", () => this.#shared.locks.acquire(name, options));
  }

  /**
   * Writes the same backup as `rutile ctl backup` to a new or empty directory, or to "s3://…", while the program
   * continues to run. The backup contains all keys as of one timestamp. If a backup was interrupted, for example by
   * close(), repeat the call to finish it.
   */
  async backup(target: string | URL, options: BackupOptions = {}): Promise<BackupResult> {
    const { backups } = this.#shared;
    if (backups !== undefined) return backups.run(target, options);
    throw invalidArgument("backup: a client from connect() cannot make backups; use open(), or rutile ctl backup");
  }

  /**
   * Returns the latest point in time that the continuous backup covers, and the backup's fault, if any. Intended for
   * health checks.
   */
  backupStatus(): Promise<BackupStatus> {
    return backupStatusOf(this.#shared.pd);
  }

  /** Returns a timestamp that is greater than all earlier timestamps. */
  async timestamp(options: OperationOptions = {}): Promise<bigint> {
    return ADMISSION.run("read", () => this.#shared.transactions.timestamp(options));
  }

  /**
   * Allows the process to exit without close() whenever no call is in progress and no watch or worker is open. Returns
   * this client.
   */
  unref(): this {
    this.#shared.hold(false);
    return this;
  }

  /** Undoes unref(). Returns this client. */
  ref(): this {
    this.#shared.hold(true);
    return this;
  }

  /**
   * Closes the client and all its views. First, the jobs that its workers are running get up to closeTimeoutMs to
   * finish, and the jobs that are then aborted get two more seconds to be returned to the queue. Next, the client ends
   * its watches and waits at most closeTimeoutMs for the commits in progress. Pending operations then throw.
   */
  close(): Promise<void> {
    return this.#shared.queues.closeBefore(this.#shared.close);
  }

  /** Closes the client at the end of `await using client = await connect()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #transactions(): Transactions {
    this.#shared.admitTransactions();
    return this.#shared.transactions;
  }
}
