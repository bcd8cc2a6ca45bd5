/** Lets the adds that come while a transaction begins share that transaction. */
import { innerOf, type Transaction } from "../txn/transaction.js";
import { BATCH_MAX, type Jobs } from "./jobs.js";

type Add = (txn: Transaction) => Promise<string>;

interface AddGroup {
  readonly adds: Add[];
  readonly ids: Promise<string[]>;
  bytes: number;
}

export class AddGroups {
  readonly #jobs: Jobs;
  #open: AddGroup | undefined;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
  }

  /** `add` writes at most `bytes`. */
  async run(add: Add, bytes: number): Promise<string> {
    if ((this.#open?.bytes ?? 0) + bytes > this.#jobs.context.options.txnBytesMax) this.seal();
    this.#open ??= this.#begin();
    this.#open.bytes += bytes;
    const { adds, ids } = this.#open;
    const count = adds.push(add);
    if (count === BATCH_MAX) this.seal();
    return (await ids)[count - 1] as string;
  }

  /** Gives later adds a later transaction. */
  seal(): void {
    this.#open = undefined;
  }

  #begin(): AddGroup {
    const adds: Add[] = [];
    const sealOwn = (): void => {
      if (this.#open?.adds === adds) this.seal();
    };
    const addAll = (txn: Transaction): Promise<string[]> => {
      sealOwn();
      // A further add may have been called after the timestamp was taken.
      if (adds.length === 1) innerOf(txn).followOnlyStart();
      return Promise.all(adds.map((add) => add(txn)));
    };
    return { adds, bytes: 0, ids: this.#jobs.transact(addAll, {}).finally(sealOwn) };
  }
}
