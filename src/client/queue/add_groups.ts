/** Lets the adds that come while a transaction begins share that transaction. */
import type { Transaction } from "../txn/transaction.js";
import { BATCH_MAX, type Jobs } from "./jobs.js";

type Add = (txn: Transaction) => Promise<string>;

interface AddGroup {
  readonly adds: Add[];
  readonly ids: Promise<string[]>;
}

export class AddGroups {
  readonly #jobs: Jobs;
  #open: AddGroup | undefined;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
  }

  async run(add: Add): Promise<string> {
    this.#open ??= this.#begin();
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
      return Promise.all(adds.map((add) => add(txn)));
    };
    return { adds, ids: this.#jobs.transact(addAll, {}).finally(sealOwn) };
  }
}
