/** Groups concurrent adds into one commit: a direct call if possible, otherwise a transaction. */
import { hasDirectCalls } from "../txn/direct/routes.js";
import { innerOf, type Transaction } from "../txn/transaction.js";
import type { OperationOptions } from "../types.js";
import { BATCH_MAX, type Jobs } from "./jobs.js";
import type { StoredJob } from "./layout.js";
import { addStamped } from "./stamped_add.js";

type Add = (txn: Transaction) => Promise<string>;

interface AddGroup {
  readonly adds: Add[];
  /** The values of the jobs that a direct call could add. */
  readonly values: Uint8Array[];
  readonly ids: Promise<string[]>;
  bytes: number;
}

/** Jobs that a direct call may add. */
interface Stampable {
  readonly values: readonly Uint8Array[];
  readonly delayMs: number;
}

export class AddGroups {
  readonly #jobs: Jobs;
  #open: AddGroup | undefined;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
  }

  /** Adds a job in a group with concurrent adds. `add` writes the job if the group uses a transaction. */
  async run(add: Add, job: StoredJob, isStampable: boolean): Promise<string> {
    const { context, layout } = this.#jobs;
    const bytes = layout.bytesToStore(job);
    if ((this.#open?.bytes ?? 0) + bytes > context.options.txnBytesMax) this.#open = undefined;
    this.#open ??= this.#begin();
    this.#open.bytes += bytes;
    const { adds, ids, values } = this.#open;
    if (isStampable) values.push(job.bytes);
    const count = adds.push(add);
    if (count === BATCH_MAX) this.#open = undefined;
    return (await ids)[count - 1] as string;
  }

  /**
   * Adds a job outside any group: by a direct call if `stampable` allows it, otherwise with `transact`, which must
   * request its timestamp synchronously.
   */
  async alone(transact: () => Promise<string>, operation: OperationOptions, stampable?: Stampable): Promise<string> {
    const [id] = await this.many(async () => [await transact()], operation, stampable);
    return id as string;
  }

  /** As alone(), for a transaction that adds any number of jobs. */
  many(transact: () => Promise<string[]>, operation: OperationOptions, stampable?: Stampable): Promise<string[]> {
    this.#open = undefined;
    return this.#inOrder(transact, operation, () => stampable);
  }

  #begin(): AddGroup {
    const [adds, values]: [Add[], Uint8Array[]] = [[], []];
    const seal = (): void => {
      if (this.#open?.adds === adds) this.#open = undefined;
    };
    const sealed = (): Stampable | undefined => {
      if (values.length < adds.length) return undefined;
      seal();
      return { values, delayMs: 0 };
    };
    const addAll = (txn: Transaction): Promise<string[]> => {
      seal();
      // Only a single add can commit on start_ts alone, because a further add may have been called after it was taken.
      if (adds.length === 1) innerOf(txn).followOnlyStart();
      return Promise.all(adds.map((add) => add(txn)));
    };
    const transact = (): Promise<string[]> => this.#jobs.transact(addAll, {});
    const ids = this.#inOrder(transact, {}, sealed).finally(seal);
    return { adds, values, bytes: 0, ids };
  }

  async #inOrder(
    transact: () => Promise<string[]>,
    operation: OperationOptions,
    stampable: () => Stampable | undefined,
  ): Promise<string[]> {
    const jobs = this.#jobs;
    if (!hasDirectCalls(jobs.context)) return transact();
    const op = jobs.context.newOp(operation);
    const direct = (): Promise<string[] | undefined> | undefined => {
      const given = stampable();
      return given && addStamped(jobs, given.values, given.delayMs, op);
    };
    return jobs.addOrder.run(jobs.layout.notifications.start, op, direct, transact);
  }
}
