/**
 * The end of a page. The client goes on after the last key that the scan has read, so all that was made
 * from those keys must be in the answer. Therefore a page ends at the scan: once it is full, the scan
 * reads no more and reports "paged", and each executor above hands over what it holds before it passes
 * that state on.
 */
import { type Batch, type Executor, emptyBatch } from "./batch.js";

/** How much the scan of a page may read; 0 or absent = any amount. */
export interface ScanBudget {
  /** The page ends once more keys were read: the client then knows that the statement went beyond them. */
  readonly keys?: number;
  /** The page ends once keys and values of so many bytes were read. */
  readonly bytes?: number;
}

export class ResultPage {
  private _isFull = false;
  private _isOverKeys = false;

  /** `size`: rows that fill the page; 0 = rows do not. */
  constructor(
    readonly size: number,
    private readonly budget: ScanBudget = {},
  ) {}

  get canEnd(): boolean {
    return this.size > 0 || (this.budget.keys ?? 0) > 0 || (this.budget.bytes ?? 0) > 0;
  }

  get isFull(): boolean {
    return this._isFull;
  }

  /** Whether the scan has read more keys than the statement may. */
  get isOverKeys(): boolean {
    return this._isOverKeys;
  }

  save(): [isFull: boolean, isOverKeys: boolean] {
    return [this._isFull, this._isOverKeys];
  }

  restore(saved: [isFull: boolean, isOverKeys: boolean]): void {
    [this._isFull, this._isOverKeys] = saved;
  }

  /** Notes that an executor has made so many rows for this page. */
  reach(rows: number): void {
    if (this.size > 0 && rows >= this.size) this._isFull = true;
  }

  /** Notes all that the scan has read. A page without a key has no range to go on from, and is not full. */
  spend(keys: number, bytes: number): void {
    const { keys: keysMax = 0, bytes: bytesMax = 0 } = this.budget;
    this._isOverKeys = keysMax > 0 && keys > keysMax;
    const isSpent = this._isOverKeys || (bytesMax > 0 && bytes >= bytesMax);
    if (isSpent && keys > 0) this._isFull = true;
  }
}

/** A scan that stops when the page is full. */
export class PagedScan implements Executor {
  constructor(
    private readonly scan: Executor,
    private readonly page: ResultPage,
  ) {}

  get types(): Executor["types"] {
    return this.scan.types;
  }

  next(count: number): Batch {
    return this.page.isFull ? emptyBatch(this.types, "paged") : this.scan.next(count);
  }
}
