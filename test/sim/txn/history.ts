/**
 * The history of transactions on lists (the list-append workload of Elle). Each key holds a list of
 * numbers, to which transactions append. Appended numbers are unique in a run, so a list shows
 * which transactions wrote it, and in which order. Other workloads have their own records.
 */
import { assert } from "../../../src/base/index.js";

/** Returns the list that a value holds. */
export function parseList(text: string): number[] {
  return text === "" ? [] : text.split(",").map(Number);
}

/** A scan of `[start, end)`, and the keys and lists that it has returned, in their order. */
export interface ListScan {
  readonly kind: "scan";
  readonly start: string;
  readonly end: string;
  readonly reverse: boolean;
  readonly limit: number;
  readonly found: readonly (readonly [string, readonly number[]])[];
}

export type TxnOperation =
  | ListScan
  | { readonly kind: "append"; readonly key: string; readonly value: number }
  /** `list` undefined: the transaction did not learn what it read. */
  | { readonly kind: "read"; readonly key: string; readonly list: readonly number[] | undefined };

/** "unknown": the client got no answer; the transaction may have committed, or may still commit. */
export type TxnOutcome = "committed" | "aborted" | "unknown";

export interface TxnRecord {
  readonly id: number;
  readonly client: number;
  /** In the order of the transaction. */
  readonly operations: TxnOperation[];
  readonly calledUs: number;
  /** Infinity while open or unknown. */
  returnedUs: number;
  outcome: TxnOutcome;
  /** Of a serializable transaction whose commit has returned one. */
  commitTs?: bigint | undefined;
}

/** Collects the transactions of a run. */
export class TxnHistory {
  readonly records: TxnRecord[] = [];
  committed = 0;

  begin(client: number, nowUs: number): TxnRecord {
    const record: TxnRecord = {
      id: this.records.length,
      client,
      operations: [],
      calledUs: nowUs,
      returnedUs: Number.POSITIVE_INFINITY,
      outcome: "unknown",
    };
    this.records.push(record);
    return record;
  }

  end(record: TxnRecord, outcome: TxnOutcome, nowUs: number): void {
    assert(record.returnedUs === Number.POSITIVE_INFINITY, "a transaction ends once");
    record.outcome = outcome;
    if (outcome === "unknown") return;
    record.returnedUs = nowUs;
    if (outcome === "committed") this.committed++;
  }
}
