/** Lets the transactions of one machine commit in the same turn, so that a store runs them as one group. */
import type { SimHost } from "../machine/host.js";

/** A function that holds a lock must not wait for long: the missing one may want that lock. */
const WAIT_US = 100_000;

export class Meeting {
  private readonly waiting: (() => void)[] = [];

  constructor(
    private readonly host: SimHost,
    private readonly count: number,
  ) {}

  /** Resolves when `count` callers have arrived. */
  arrive(): Promise<void> {
    return new Promise((resolve) => {
      if (this.waiting.push(resolve) < this.count) this.host.afterUs(WAIT_US, resolve);
      else for (const leave of this.waiting) leave();
    });
  }
}
