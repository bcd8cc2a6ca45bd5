/**
 * Reads the rows that the entries of an index point to, as far as this store has them. The other entries
 * go back to the client, which looks their rows up itself.
 * Source: tikv tidb_query_executors/src/index_lookup_executor.rs.
 */
import { PairBlock } from "../../mvcc/index.js";
import type { Column } from "../datum/column.js";
import type { Int } from "../datum/integer.js";
import { rowKeyOf } from "../datum/table_key.js";
import { corrupted } from "../errors.js";
import type { Batch, Executor } from "./batch.js";
import type { OpenPairs, ReadLocalRows } from "./source.js";

/** Entries of a slice of work: each costs a read of its own. */
const ENTRIES_MAX = 256;

/** Where the rows of entries are. */
export interface RowPlace {
  readonly tableId: Int;
  /** The column of the entries that has the integer handle. */
  readonly handleOffset: number;
  readonly read: ReadLocalRows;
}

export interface LookUpOptions {
  /** Builds the scan that decodes the rows. */
  readonly scanOf: (open: OpenPairs) => Executor;
  /** Undefined: all entries go back. */
  readonly place: RowPlace | undefined;
  /** Takes the entries that go back. */
  readonly handBack: (entries: Batch) => void;
}

export class IndexLookUp implements Executor {
  private readonly scan: Executor;
  private found = new PairBlock();
  /** Entries whose rows come in the next step. */
  private waiting: Batch | undefined;

  constructor(
    private readonly index: Executor,
    private readonly options: LookUpOptions,
  ) {
    this.scan = options.scanOf(() => ({ next: () => this.found, isDrained: false }));
  }

  get types(): Executor["types"] {
    return this.scan.types;
  }

  next(count: number): Batch {
    const { handBack, place } = this.options;
    const entries = this.waiting ?? this.index.next(place === undefined ? count : Math.min(count, ENTRIES_MAX));
    this.found = new PairBlock();
    const isAsked = place !== undefined && entries.rows.length > 0;
    const rows = isAsked ? this.lookUp(entries, place) : entries.rows;
    this.waiting = rows === "later" ? entries : undefined;
    if (rows === "later") return { ...this.scan.next(0), state: "more" };
    handBack({ ...entries, rows });
    return { ...this.scan.next(this.found.length), state: entries.state };
  }

  /** Reads rows into `found`, and returns the entries that got none. */
  private lookUp({ columns, rows }: Batch, { handleOffset, read, tableId }: RowPlace): number[] | "later" {
    const handles = columns[handleOffset] as Column;
    const wanted = rows.map((row) => {
      const handle = handles.at(row) as Int | null;
      if (handle === null) throw corrupted("an index entry has no handle");
      return { row, handle };
    });
    // Neighbours share blocks of the engine, and Regions.
    wanted.sort((a, b) => (a.handle < b.handle ? -1 : 1));
    const pairs = read(wanted.map(({ handle }) => rowKeyOf(tableId, handle)));
    if (pairs === "later") return pairs;
    const left: number[] = [];
    wanted.forEach(({ row }, i) => {
      const pair = pairs[i];
      // An entry without a row goes back, too: the client reports that index and table disagree.
      if (pair === undefined) left.push(row);
      else this.found.pushPair(pair.key, pair.value, pair.commitTs);
    });
    return left.sort((a, b) => a - b);
  }
}
