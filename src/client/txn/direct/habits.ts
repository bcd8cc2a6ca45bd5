/**
 * Knows which functions of transactions begin with a read. That read can bring the timestamp, and the function cannot
 * tell: it has done nothing before that could depend on the moment. Any other function gets its timestamp before it
 * runs, as does one that asks for `startTs`, and each at its first run.
 */
import { RecentMap } from "../../../base/index.js";
import type { OpenTransaction } from "../open_transaction.js";

const FUNCTIONS_MAX = 1024;

/** Most functions are made anew for each call, so their text stands for them. */
export function habitKeyOf(work: (txn: never) => unknown): string {
  return Function.prototype.toString.call(work);
}

export class Habits {
  /** By text. False stays, because many functions may hide behind one text. */
  readonly #readsFirst = new RecentMap<string, boolean>(FUNCTIONS_MAX);

  readsFirst(key: string): boolean {
    return this.#readsFirst.get(key) === true;
  }

  /** Runs a function of `open`, and learns from it. */
  async observe<T>(key: string, open: OpenTransaction, run: () => Promise<T>): Promise<T> {
    let hasReadFirst = false;
    try {
      const running = run();
      hasReadFirst = open.hasReadFirst === true;
      // This run breaks with the habit. Should PD fail, the next call that needs the timestamp says so.
      if (!hasReadFirst && !open.hasStarted) open.start().catch(() => {});
      return await running;
    } finally {
      const fits = hasReadFirst && open.startAsked === "no";
      const known = this.#readsFirst.get(key);
      if (known !== false && known !== fits) this.#readsFirst.set(key, fits);
    }
  }
}
