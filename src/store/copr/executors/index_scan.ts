/**
 * Reads entries of an index: its columns, the handle of the row, the table's id. Text whose sort key is
 * not the text itself is restored from the entry's value.
 * Source: tikv tidb_query_executors/src/index_scan_executor.rs.
 */
import { concatBytes } from "../../../base/index.js";
import { COLUMN_FROM_INDEX_HANDLE, COLUMN_FROM_INDEX_KEY, COLUMN_IS_BYTES } from "../../../base/kernel/index.js";
import { toNumber } from "../../../format/pb/index.js";
import type { tipb } from "../../../format/pb/tipb/index.js";
import type { PairBlock } from "../../mvcc/index.js";
import { keyCutsSpaces, keyIsText } from "../collation/index.js";
import { handleValue, StoredColumn } from "../datum/column.js";
import { DATUM, datumEnd, readBytes, readInt } from "../datum/datum.js";
import { asI64, type Int, intOf, readIntBe, readIntLe } from "../datum/integer.js";
import { RowReader } from "../datum/row.js";
import { checkIndexKey, INDEX_COLUMNS_AT, tableIdOf } from "../datum/table_key.js";
import type { TimeZone } from "../datum/zone.js";
import { corrupted, PlanError } from "../errors.js";
import { columnTypeOf, defaultFieldType, type FieldType, TYPE } from "../field_type.js";
import { allRows, type Batch, type Executor } from "./batch.js";
import { batchOf, ColumnDecoder, type DecodedColumn, formOf } from "./decoder.js";
import { type OpenPairs, type PairSource, tableKeyAt } from "./source.js";
import { COLUMN } from "./table_scan.js";

/** Longer values have options. */
const OLD_VALUE_MAX_BYTES = 9;
const OPTION = { commonHandle: 0x7f, partition: 0x7e, version: 0x7d, row: 0x80 } as const;
const HANDLE_BYTES = 8;

/** Restored columns are read as bytes; the type of their column decodes them. */
const RESTORED = defaultFieldType(TYPE.varString);

/** What the value of an entry says besides its key. */
interface EntryValue {
  /** Signed, as in the key of a row. */
  readonly intHandle?: Int;
  readonly commonHandle?: Uint8Array;
  readonly partition?: Int;
  /** Columns whose text the key does not hold. */
  readonly row?: Uint8Array;
  /** In a clustered table a bin-collated text is restored by the number of spaces that were cut. */
  readonly countsSpaces: boolean;
}

const handleInValue = (value: Uint8Array, at: number): Int => asI64(readIntBe(value, at, false));

function parseValue(value: Uint8Array): EntryValue {
  if (value.length <= OLD_VALUE_MAX_BYTES) {
    return value.length < HANDLE_BYTES
      ? { countsSpaces: false }
      : { intHandle: handleInValue(value, 0), countsSpaces: false };
  }
  const tail = value[0] as number;
  if (tail >= value.length) throw corrupted("the tail of an index entry is longer than its value");
  const isClustered = tail <= 1 && value[1] === OPTION.version;
  const end = value.length - tail;
  let at = isClustered ? 3 : 1;
  const found: { -readonly [K in keyof EntryValue]: EntryValue[K] } = { countsSpaces: isClustered };
  if (value[at] === OPTION.commonHandle) {
    const length = ((value[at + 1] ?? 0) << 8) | (value[at + 2] ?? 0);
    if (at + 3 + length > end) throw corrupted("the handle in an index entry is cut");
    found.commonHandle = value.subarray(at + 3, at + 3 + length);
    at += 3 + length;
  }
  if (value[at] === OPTION.partition) {
    found.partition = readIntBe(value, at + 1, true);
    at += 1 + HANDLE_BYTES;
  }
  if (at < end && value[at] === OPTION.row) found.row = value.subarray(at, end);
  else if (at !== end) throw corrupted("an index entry has an unknown option");
  if (!isClustered && tail >= HANDLE_BYTES) found.intHandle = handleInValue(value, end);
  return found;
}

/**
 * Returns the ids of the columns of a scan. TiDB marks the integer primary key as the handle wherever it
 * stands, but only the last column of the table can be the handle: any other is a column of the index.
 */
function idsOf(columns: readonly tipb.IColumnInfo[]): number[] {
  const ids = columns.map(({ columnId }) => toNumber(columnId ?? 0));
  const last = ids.findLastIndex((id) => id >= COLUMN.handle);
  if (columns[last]?.pkHandle === true) ids[last] = COLUMN.handle;
  return ids;
}

export class IndexScan implements Executor {
  readonly types: readonly FieldType[];
  private readonly source: PairSource;
  private readonly ids: readonly number[];
  /** Columns of the index come first; those of a clustered primary key may follow. */
  private readonly realIds: readonly number[];
  private readonly indexColumns: number;
  private readonly handleColumns: number;
  private readonly isCommon: boolean;
  private readonly decoder: ColumnDecoder | undefined;

  constructor(
    scan: tipb.IIndexScan,
    private readonly zone: TimeZone,
    open: OpenPairs,
    /** Offsets of the columns that somebody reads; undefined: all. */
    private readonly wanted?: ReadonlySet<number> | undefined,
  ) {
    const columns = scan.columns ?? [];
    this.types = columns.map(columnTypeOf);
    this.ids = idsOf(columns);
    const common = (scan.primaryColumnIds ?? []).length;
    const handles = this.ids.filter((id) => id === COLUMN.handle).length;
    if (common > 0 && handles > 0) {
      throw new PlanError("Both int handle and common handle are push downed");
    }
    this.isCommon = common > 0;
    this.realIds = this.ids.filter((id) => id >= 0);
    if (common > this.realIds.length) {
      throw new PlanError("The number of handle columns exceeds the length of `columns_info`");
    }
    this.handleColumns = common;
    this.indexColumns = this.realIds.length - common;
    this.decoder = this.decoderOf();
    this.source = open({ desc: scan.desc === true, keyOnly: false, decoder: this.decoder });
  }

  /** Returns a decoder, if all columns are numbers or datetimes of the index, or the integer handle. */
  private decoderOf(): ColumnDecoder | undefined {
    const { ids, indexColumns, types, wanted } = this;
    const columns: (DecodedColumn | undefined)[] = [];
    for (const [place, type] of types.entries()) {
      const isHandle = ids[place] === COLUMN.handle;
      if (wanted?.has(place) === false) {
        columns.push(undefined);
        continue;
      }
      if (place >= indexColumns !== isHandle || formOf(type) === COLUMN_IS_BYTES) return undefined;
      const source = isHandle ? COLUMN_FROM_INDEX_HANDLE : COLUMN_FROM_INDEX_KEY;
      columns.push({ type, source, id: isHandle ? indexColumns : place });
    }
    return new ColumnDecoder(types, columns, this.zone);
  }

  next(count: number): Batch {
    const pairs = this.source.next(count);
    const decoded = this.decoder?.take();
    if (decoded !== undefined) return batchOf(decoded, this.source);
    const columns = this.types.map((type) => new StoredColumn(type, this.zone));
    for (let row = 0; row < pairs.length; row++) this.readEntry(pairs, row, columns);
    const state = this.source.isDrained ? "drained" : "more";
    return { columns, rows: allRows(pairs.length), state };
  }

  private readEntry(pairs: PairBlock, row: number, columns: readonly StoredColumn[]): void {
    const key = tableKeyAt(pairs, row);
    const value = pairs.value(row);
    checkIndexKey(key);
    const entry = parseValue(value);
    const restored = entry.row === undefined ? undefined : this.restoredOf(entry.row);
    let at = INDEX_COLUMNS_AT;
    for (let place = 0; place < this.indexColumns; place++) {
      this.pushColumn(columns[place] as StoredColumn, place, { bytes: key, at }, entry, restored);
      at = datumEnd(key, at);
    }
    // A global index has the partition before the handle.
    let partition = entry.partition;
    if (key[at] === OPTION.partition) {
      partition = readIntBe(key, at + 1, true);
      at += 1 + HANDLE_BYTES;
    }
    const handles = this.isCommon
      ? this.pushCommonHandle(columns, entry.commonHandle ?? key.subarray(at), entry, restored)
      : this.indexColumns;
    for (let place = handles; place < columns.length; place++) {
      const column = columns[place] as StoredColumn;
      const id = this.ids[place];
      if (id === COLUMN.handle) {
        column.pushValue(handleValue(entry.intHandle ?? handleInKey(key, at), column.type));
      } else if (id === COLUMN.commitTs) column.pushValue(intOf(pairs.commitTs[row] as bigint));
      else column.pushValue(partition ?? tableIdOf(key));
    }
  }

  /** Appends the columns of a clustered primary key; returns the place after them. */
  private pushCommonHandle(
    columns: readonly StoredColumn[],
    handle: Uint8Array,
    entry: EntryValue,
    restored: ReadonlyMap<number, Uint8Array> | undefined,
  ): number {
    const last = this.indexColumns + this.handleColumns;
    // The first form restores only the columns of the index, which may be a prefix of the same column.
    const own = entry.countsSpaces ? restored : undefined;
    let at = 0;
    for (let place = this.indexColumns; place < last; place++) {
      this.pushColumn(columns[place] as StoredColumn, place, { bytes: handle, at }, entry, own);
      at = datumEnd(handle, at);
    }
    return last;
  }

  private pushColumn(
    column: StoredColumn,
    place: number,
    datum: { readonly bytes: Uint8Array; readonly at: number },
    { row, countsSpaces }: EntryValue,
    restored: ReadonlyMap<number, Uint8Array> | undefined,
  ): void {
    const cell = restored?.get(this.ids[place] as number);
    if (datum.bytes[datum.at] === DATUM.null) column.pushNull();
    else if (cell === undefined || row === undefined) column.pushDatum(datum.bytes, datum.at);
    else if (countsSpaces && keyCutsSpaces(column.type.collate)) {
      column.pushValue(concatBytes(readBytes(datum.bytes, datum.at), spacesOf(cell)));
    } else if (countsSpaces && keyIsText(column.type.collate)) {
      column.pushDatum(datum.bytes, datum.at);
    } else column.pushCell(cell, 0, cell.length);
  }

  /** Returns the columns that a value restores, by id. */
  private restoredOf(row: Uint8Array): ReadonlyMap<number, Uint8Array> {
    const ids = this.realIds;
    const cells = ids.map(() => new StoredColumn(RESTORED, this.zone));
    new RowReader(ids, cells, (column) => (cells[column] as StoredColumn).pushNull()).read(row);
    const restored = new Map<number, Uint8Array>();
    ids.forEach((id, i) => {
      const cell = cells[i]?.at(0);
      if (cell instanceof Uint8Array) restored.set(id, cell);
    });
    return restored;
  }
}

/** The longest VARCHAR, in bytes. */
const SPACES_MAX = 65_535;

/** Returns as many spaces as a cell counts. */
function spacesOf(cell: Uint8Array): Uint8Array {
  const count = readIntLe(cell, 0, cell.length, true);
  if (count > SPACES_MAX) throw corrupted(`an index entry restores ${count} spaces`);
  return new Uint8Array(Number(count)).fill(0x20);
}

/** Returns the handle after the columns of an index key. */
function handleInKey(key: Uint8Array, at: number): Int {
  if (key[at] !== DATUM.int && key[at] !== DATUM.uint) throw corrupted("an index entry has no handle");
  return asI64(readInt(key, at));
}
