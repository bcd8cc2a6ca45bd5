/** How executors work together: each asks the one below for a batch, and passes one on. */
import { type Column, UnreadColumn } from "../datum/column.js";
import type { FieldType } from "../field_type.js";

/**
 * `paged`: this page is finished, and the request has more (page.ts).
 * Invariant: an executor holds no rows when it returns another state than "more".
 */
export type BatchState = "more" | "drained" | "paged";

export interface Batch {
  readonly columns: readonly Column[];
  /** Rows that are left, in order: filters remove numbers here, and leave the columns alone. */
  readonly rows: readonly number[];
  readonly state: BatchState;
}

export interface Executor {
  /** Types of the columns. */
  readonly types: readonly FieldType[];
  /**
   * Does a slice of work and returns about `count` rows at most; none is normal. Not called again after
   * a batch that was not "more".
   */
  next(count: number): Batch;
  /**
   * Returns what it keeps between two batches, as plain data that can be sent to a thread. There the same
   * executor of a new plan takes it by `restore`. Absent where an executor keeps nothing.
   */
  save?(): unknown;
  restore?(saved: unknown): void;
  /** Rows or groups that `save` would copy. */
  readonly heldRows?: number;
}

/** Rows that a batch is asked for, at most. */
export const BATCH_MAX = 1024;

const ALL: readonly number[] = Array.from({ length: BATCH_MAX }, (_, row) => row);

/** Returns the numbers from 0 on. */
export function allRows(count: number): readonly number[] {
  if (count === BATCH_MAX) return ALL;
  return count < BATCH_MAX ? ALL.slice(0, count) : Array.from({ length: count }, (_, row) => row);
}

/** Returns a last batch without rows. It has all columns, since expressions above look them up. */
export function emptyBatch(types: readonly FieldType[], state: "drained" | "paged"): Batch {
  return { columns: types.map((type) => new UnreadColumn(type)), rows: [], state };
}
