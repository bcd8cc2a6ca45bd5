/**
 * The first rows in an order, of all or of each partition. Source: tikv top_n_executor.rs,
 * partition_top_n_executor.rs.
 */
import type { Column } from "../datum/column.js";
import { ValueColumn } from "../datum/column.js";
import { restoreValues, saveValues } from "../datum/saved_value.js";
import type { Value } from "../datum/value.js";
import type { TimeZone } from "../datum/zone.js";
import { allRows, BATCH_MAX, type Batch, type Executor, emptyBatch } from "./batch.js";
import { keyComparison, keysOf, type OrderItem, type OrderKey } from "./order.js";

/** A row that may be among the first. Its batch stays in memory with it. */
interface Candidate {
  readonly key: OrderKey;
  readonly columns: readonly Column[];
  readonly row: number;
}

interface SavedCandidate {
  readonly key: OrderKey;
  readonly values: readonly Value[];
}

interface SavedTopN {
  readonly first: readonly SavedCandidate[];
  readonly ready: readonly SavedCandidate[];
  readonly partition: OrderKey | undefined;
  readonly end: "drained" | "paged" | undefined;
}

function saveCandidate({ columns, key, row }: Candidate): SavedCandidate {
  return { key: saveValues(key), values: saveValues(columns.map((column) => column.at(row))) };
}

/** The first `limit` rows of what was added. */
class FirstRows {
  private rows: Candidate[] = [];
  /** The last row that still counts; later ones need not be kept. */
  private bound: OrderKey | undefined;

  constructor(
    private readonly limit: number,
    private readonly compare: (a: OrderKey, b: OrderKey) => number,
  ) {}

  add(candidate: Candidate): void {
    if (this.bound !== undefined && this.compare(candidate.key, this.bound) >= 0) return;
    this.rows.push(candidate);
    if (this.rows.length >= 2 * this.limit + BATCH_MAX) this.cut();
  }

  get length(): number {
    return Math.min(this.rows.length, this.limit);
  }

  /** Returns the rows in order. */
  sorted(): readonly Candidate[] {
    this.cut();
    return this.rows;
  }

  /** Returns the rows in order, and begins anew. */
  take(): readonly Candidate[] {
    const rows = this.sorted();
    this.rows = [];
    this.bound = undefined;
    return rows;
  }

  private cut(): void {
    this.rows.sort((a, b) => this.compare(a.key, b.key));
    this.rows.length = Math.min(this.rows.length, this.limit);
    if (this.rows.length === this.limit) this.bound = this.rows.at(-1)?.key;
  }
}

export class TopN implements Executor {
  private readonly first: FirstRows;
  private readonly comparePartitions: (a: OrderKey, b: OrderKey) => number;
  private partition: OrderKey | undefined;
  private ready: Candidate[] = [];
  private end: "drained" | "paged" | undefined;

  constructor(
    private readonly child: Executor,
    private readonly limit: number,
    private readonly order: readonly OrderItem[],
    /** The input is sorted by these; each run of equal ones has its own first rows. */
    private readonly partitionBy: readonly OrderItem[],
    private readonly zone: TimeZone,
  ) {
    this.first = new FirstRows(limit, keyComparison(order));
    this.comparePartitions = keyComparison(partitionBy);
  }

  get types(): Executor["types"] {
    return this.child.types;
  }

  next(count: number): Batch {
    if (this.limit === 0) return emptyBatch(this.types, "drained");
    if (this.end === undefined) this.read();
    const rows = this.ready.splice(0, count);
    const columns = this.types.map((type, place) => {
      const values = rows.map((each) => (each.columns[place] as Column).at(each.row));
      return new ValueColumn(type, values, this.zone);
    });
    const state = this.end !== undefined && this.ready.length === 0 ? this.end : "more";
    return { columns, rows: allRows(rows.length), state };
  }

  get heldRows(): number {
    return this.first.length + this.ready.length;
  }

  save(): SavedTopN {
    const { end, first, partition, ready } = this;
    return {
      first: first.sorted().map(saveCandidate),
      ready: ready.map(saveCandidate),
      partition: partition && saveValues(partition),
      end,
    };
  }

  restore({ end, first, partition, ready }: SavedTopN): void {
    for (const candidate of this.candidatesOf(first)) this.first.add(candidate);
    this.ready = this.candidatesOf(ready);
    this.partition = partition && restoreValues(partition);
    this.end = end;
  }

  private candidatesOf(saved: readonly SavedCandidate[]): Candidate[] {
    const columns = this.types.map((type, place) => {
      const values = restoreValues(saved.map((each) => each.values[place] as Value));
      return new ValueColumn(type, values, this.zone);
    });
    return saved.map(({ key }, row) => ({ key: restoreValues(key), columns, row }));
  }

  private read(): void {
    const batch = this.child.next(BATCH_MAX);
    const { columns, rows } = batch;
    const keys = keysOf(this.order, batch);
    const partitions = this.partitionBy.length === 0 ? undefined : keysOf(this.partitionBy, batch);
    rows.forEach((row, i) => {
      const partition = partitions?.[i];
      if (partition !== undefined) this.enter(partition);
      this.first.add({ key: keys[i] as OrderKey, columns, row });
    });
    if (batch.state === "more") return;
    this.end = batch.state;
    this.close();
  }

  /** A new partition makes the rows of the last one ready. */
  private enter(partition: OrderKey): void {
    const isSame = this.partition !== undefined && this.comparePartitions(partition, this.partition) === 0;
    if (!isSame) this.close();
    this.partition = partition;
  }

  private close(): void {
    for (const candidate of this.first.take()) this.ready.push(candidate);
  }
}
