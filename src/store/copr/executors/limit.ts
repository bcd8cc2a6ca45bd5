/** Passes on the first rows, of all or of each partition. Source: tikv limit_executor.rs. */
import { restoreValues, saveValues } from "../datum/saved_value.js";
import { type Batch, type Executor, emptyBatch } from "./batch.js";
import { keyComparison, keysOf, type OrderItem, type OrderKey } from "./order.js";

export class Limit implements Executor {
  private left: number;
  /** Rows that were asked for and did not come. Asking for as many more doubles the batches under a filter. */
  private missed = 0;

  constructor(
    private readonly child: Executor,
    limit: number,
    /** A scan is asked for no row beyond the limit: a lock there must not stop the request. */
    private readonly isOverScan: boolean,
  ) {
    this.left = limit;
  }

  get types(): Executor["types"] {
    return this.child.types;
  }

  next(count: number): Batch {
    if (this.left === 0) return emptyBatch(this.types, "drained");
    const asked = Math.min(count, this.left + this.missed);
    const batch = this.child.next(asked);
    if (!this.isOverScan) this.missed += Math.max(0, asked - batch.rows.length);
    const rows = batch.rows.slice(0, this.left);
    this.left -= rows.length;
    return { ...batch, rows, state: this.left === 0 ? "drained" : batch.state };
  }

  save(): [left: number, missed: number] {
    return [this.left, this.missed];
  }

  restore(saved: [left: number, missed: number]): void {
    [this.left, this.missed] = saved;
  }
}

interface SavedKeyLimit {
  readonly last: OrderKey | undefined;
  readonly passed: number;
}

/**
 * As Limit, for input that is sorted by keys: with `partitioned`, each run of equal keys has the limit;
 * otherwise rows with the key of the last one still pass.
 */
export class KeyLimit implements Executor {
  private readonly compare: (a: OrderKey, b: OrderKey) => number;
  private last: OrderKey | undefined;
  private passed = 0;

  constructor(
    private readonly child: Executor,
    private readonly limit: number,
    private readonly keys: readonly OrderItem[],
    private readonly partitioned: boolean,
  ) {
    this.compare = keyComparison(keys);
  }

  get types(): Executor["types"] {
    return this.child.types;
  }

  next(count: number): Batch {
    if (this.limit === 0) return emptyBatch(this.types, "drained");
    const batch = this.child.next(count);
    const keys = keysOf(this.keys, batch);
    let isFull = false;
    const rows = batch.rows.filter((_, i) => {
      const key = keys[i] as OrderKey;
      const isSame = this.last !== undefined && this.compare(key, this.last) === 0;
      if (this.partitioned && !isSame) this.passed = 0;
      const passes = this.passed < this.limit || (!this.partitioned && isSame && !isFull);
      this.last = passes || this.partitioned ? key : this.last;
      if (passes) this.passed++;
      else if (!this.partitioned) isFull = true;
      return passes;
    });
    return { ...batch, rows, state: isFull ? "drained" : batch.state };
  }

  save(): SavedKeyLimit {
    return { last: this.last && saveValues(this.last), passed: this.passed };
  }

  restore({ last, passed }: SavedKeyLimit): void {
    this.last = last && restoreValues(last);
    this.passed = passed;
  }
}
