/**
 * The history of a run: the clients' operations on single keys, with the virtual times of call and
 * return. An operation with an unknown outcome stays open: it may take effect at any later time, or
 * never.
 */
import { assert } from "../../src/base/index.js";

/** A key's value, or null if there is none. Only the repetition of a write has the same value. */
export type Value = string | null;

/** Bounds of the time from the effect of a write until its value has expired. */
export interface Life {
  readonly leastUs: number;
  readonly mostUs: number;
}

interface Write {
  readonly value: string;
  /** Undefined: the value does not expire. */
  readonly life?: Life | undefined;
}

export type Operation =
  | { readonly kind: "get" }
  | ({ readonly kind: "put" } & Write)
  | { readonly kind: "delete" }
  | ({ readonly kind: "cas"; readonly expect: Value } & Write);

/**
 * The result of a completed operation; `seen` is the value of a get, or the previous value of a
 * cas.
 */
export interface Outcome {
  readonly seen: Value;
  readonly swapped: boolean;
}

export interface Record {
  readonly id: number;
  readonly client: number;
  readonly key: string;
  readonly operation: Operation;
  readonly calledUs: number;
  /** Infinity while open. */
  returnedUs: number;
  outcome: Outcome | undefined;
}

/** The result of an operation that returns no value. */
export const DONE: Outcome = { seen: null, swapped: false };

/** Collects the records of a run. */
export class History {
  readonly records: Record[] = [];
  acknowledged = 0;
  private calls = 0;
  private readonly acknowledgedOf = new Map<string, number>();

  call(client: number, key: string, operation: Operation, nowUs: number): Record {
    const record: Record = {
      id: this.calls++,
      client,
      key,
      operation,
      calledUs: nowUs,
      returnedUs: Number.POSITIVE_INFINITY,
      outcome: undefined,
    };
    this.records.push(record);
    return record;
  }

  complete(record: Record, outcome: Outcome, nowUs: number): void {
    assert(record.outcome === undefined, "an operation returns once");
    record.outcome = outcome;
    record.returnedUs = nowUs;
    this.acknowledged++;
    this.acknowledgedOf.set(record.key, this.acknowledgedOn(record.key) + 1);
  }

  /** Drops operations that are said to have had no effect: nothing explains a read of their values. */
  withdraw(records: readonly Record[]): void {
    for (const record of records) this.records.splice(this.records.lastIndexOf(record), 1);
  }

  /** Drops the operations that have returned, after a disaster has taken their data. */
  forgetReturned(): void {
    const open = this.records.filter((record) => record.outcome === undefined);
    this.records.splice(0, this.records.length, ...open);
  }

  acknowledgedOn(key: string): number {
    return this.acknowledgedOf.get(key) ?? 0;
  }

  /** Returns the records of each key, in the order of their calls. */
  byKey(): Map<string, Record[]> {
    const keys = new Map<string, Record[]>();
    for (const record of this.records) {
      const list = keys.get(record.key);
      if (list === undefined) keys.set(record.key, [record]);
      else list.push(record);
    }
    return keys;
  }
}
