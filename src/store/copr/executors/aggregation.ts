/**
 * Groups: by hash, or in the order of a sorted input. Rows are the results of all functions, then the
 * values that the group is made by, as they were first met.
 * Source: tikv simple_, fast_hash_, slow_hash_ and stream_aggr_executor.rs.
 */
import { ValueColumn } from "../datum/column.js";
import { type Numbers, numbersOf } from "../datum/numbers.js";
import { restoreValues, saveValues } from "../datum/saved_value.js";
import type { Value } from "../datum/value.js";
import type { TimeZone } from "../datum/zone.js";
import { type ExprNode, resultTypeOf } from "../expr/node.js";
import type { FieldType } from "../field_type.js";
import type { Accumulator, Aggregate } from "./aggregates.js";
import { allRows, BATCH_MAX, type Batch, type Executor } from "./batch.js";
import { type GroupKey, groupKeys } from "./order.js";
import type { ResultPage } from "./page.js";

interface Group {
  readonly accumulators: readonly Accumulator[];
  readonly values: readonly Value[];
  /** Its rows in the current batch. */
  rows: number[];
}

interface SavedGroup {
  readonly accumulators: readonly (readonly Value[])[];
  readonly values: readonly Value[];
}

interface SavedAggregation {
  readonly groups: readonly (readonly [GroupKey, SavedGroup])[];
  readonly ready: readonly SavedGroup[];
  readonly lastKey: GroupKey | undefined;
  readonly emitted: number;
  readonly end: "drained" | "paged" | undefined;
}

function saveGroup({ accumulators, values }: Group): SavedGroup {
  const saved = accumulators.map((accumulator) => saveValues(accumulator.save()));
  return { accumulators: saved, values: saveValues(values) };
}

/** The values of an argument: as numbers where it has them, else one by one. */
interface AggregateInput {
  readonly numbers: Numbers | undefined;
  readonly values: readonly Value[];
}

const NO_VALUES: readonly Value[] = [];

function inputOf({ argument, takesIntegers }: Aggregate, batch: Batch): AggregateInput {
  const isPlain = argument.kind !== "decimal" || takesIntegers;
  const numbers = isPlain ? argument.numbers?.(batch) : undefined;
  return { numbers, values: numbers === undefined ? argument.evaluate(batch) : NO_VALUES };
}

/** From so many rows on, an array of their numbers pays. */
const GATHER_ROWS_MIN = 8;

/** Adds some rows of a batch. */
function addRows(accumulator: Accumulator, { numbers, values }: AggregateInput, rows: readonly number[]): void {
  if (numbers === undefined) {
    for (const row of rows) accumulator.add(values[row] as Value);
  } else if (accumulator.addNumbers !== undefined && rows.length >= GATHER_ROWS_MIN) {
    accumulator.addNumbers(numbersOf(numbers, rows));
  } else {
    for (const row of rows) {
      const isNull = numbers.nulls !== undefined && numbers.nulls[row] !== 0;
      accumulator.add(isNull ? null : (numbers.values[row] as number));
    }
  }
}

/** Not inside the loop over rows: a closure over its counter would cost every row an allocation. */
function valuesAt(columns: readonly (readonly Value[])[], row: number): Value[] {
  return columns.map((column) => column[row] as Value);
}

/** How groups are made. */
export interface Grouping {
  readonly aggregates: readonly Aggregate[];
  readonly groupBy: readonly ExprNode[];
  /** The input is sorted by the groups. */
  readonly isSorted: boolean;
  /** Groups count as its rows, which bounds how many are held. */
  readonly page: ResultPage;
}

export class Aggregation implements Executor {
  readonly types: readonly FieldType[];
  private groups = new Map<GroupKey, Group>();
  private lastKey: GroupKey | undefined;
  private ready: Group[] = [];
  private emitted = 0;
  private end: "drained" | "paged" | undefined;

  constructor(
    private readonly child: Executor,
    private readonly grouping: Grouping,
    private readonly zone: TimeZone,
  ) {
    const { aggregates, groupBy } = grouping;
    this.types = [...aggregates.flatMap(({ types }) => types), ...groupBy.map(resultTypeOf)];
  }

  next(count: number): Batch {
    if (this.end === undefined) this.read();
    const groups = this.ready.splice(0, count);
    this.emitted += groups.length;
    const results = this.types.map((): Value[] => []);
    for (const { accumulators, values } of groups) {
      let place = 0;
      for (const accumulator of accumulators) {
        for (const value of accumulator.results()) results[place++]?.push(value);
      }
      for (const value of values) results[place++]?.push(value);
    }
    const columns = this.types.map((type, place) => new ValueColumn(type, results[place] as Value[], this.zone));
    const state = this.end !== undefined && this.ready.length === 0 ? this.end : "more";
    return { columns, rows: allRows(groups.length), state };
  }

  get heldRows(): number {
    return this.groups.size + this.ready.length;
  }

  save(): SavedAggregation {
    const { emitted, end, lastKey } = this;
    const groups = Array.from(this.groups, ([key, group]) => [key, saveGroup(group)] as const);
    return { groups, ready: this.ready.map(saveGroup), lastKey, emitted, end };
  }

  restore({ emitted, end, groups, lastKey, ready }: SavedAggregation): void {
    const groupOf = (saved: SavedGroup): Group => {
      const group = this.newGroup(restoreValues(saved.values));
      saved.accumulators.forEach((values, i) => {
        group.accumulators[i]?.restore(restoreValues(values));
      });
      return group;
    };
    this.groups = new Map(groups.map(([key, saved]) => [key, groupOf(saved)]));
    this.ready = ready.map(groupOf);
    this.lastKey = lastKey;
    this.emitted = emitted;
    this.end = end;
  }

  private read(): void {
    const batch = this.child.next(BATCH_MAX);
    const { aggregates, groupBy, isSorted, page } = this.grouping;
    if (batch.rows.length > 0) {
      const inputs = aggregates.map((aggregate) => inputOf(aggregate, batch));
      if (groupBy.length === 0) this.addAll(inputs, batch.rows.length);
      else this.addGrouped(batch, inputs);
    }
    // The only group, and the last one of a sorted input, may grow without using more memory.
    const open = isSorted || groupBy.length === 0 ? 0 : this.groups.size;
    page.reach(this.emitted + this.ready.length + open);
    if (batch.state === "more") return;
    this.end = batch.state;
    this.close();
  }

  /** Adds rows to the only group. */
  private addAll(inputs: readonly AggregateInput[], count: number): void {
    const { accumulators } = this.groups.get(null) ?? this.open(null, []);
    accumulators.forEach((accumulator, i) => {
      addRows(accumulator, inputs[i] as AggregateInput, allRows(count));
    });
  }

  private addGrouped(batch: Batch, inputs: readonly AggregateInput[]): void {
    for (const group of this.groupsOf(batch)) {
      for (let i = 0; i < inputs.length; i++) {
        addRows(group.accumulators[i] as Accumulator, inputs[i] as AggregateInput, group.rows);
      }
      group.rows = [];
    }
  }

  /** Returns the groups of a batch, each with its rows. */
  private groupsOf(batch: Batch): Group[] {
    const { groupBy, isSorted } = this.grouping;
    const values = groupBy.map((expr) => expr.evaluate(batch));
    const keys = groupKeys(groupBy, values);
    const groups: Group[] = [];
    for (let row = 0; row < keys.length; row++) {
      const key = keys[row] as GroupKey;
      if (isSorted && this.lastKey !== undefined && key !== this.lastKey) this.close();
      this.lastKey = key;
      const group = this.groups.get(key) ?? this.open(key, valuesAt(values, row));
      if (group.rows.length === 0) groups.push(group);
      group.rows.push(row);
    }
    return groups;
  }

  private newGroup(values: readonly Value[]): Group {
    return { accumulators: this.grouping.aggregates.map(({ open }) => open()), values, rows: [] };
  }

  private open(key: GroupKey, values: readonly Value[]): Group {
    const group = this.newGroup(values);
    this.groups.set(key, group);
    return group;
  }

  /** Makes the open groups ready: nothing more comes for them in this page. */
  private close(): void {
    for (const group of this.groups.values()) this.ready.push(group);
    this.groups.clear();
  }
}
