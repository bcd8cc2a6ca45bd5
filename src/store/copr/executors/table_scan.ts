/**
 * Reads rows of a table. Columns come from the row, from its key (the handle, a clustered primary key,
 * the table's id), or from the plan's defaults.
 * Source: tikv tidb_query_executors/src/table_scan_executor.rs.
 */
import { COLUMN_FROM_ROW, COLUMN_FROM_ROW_KEY } from "../../../base/kernel/index.js";
import { toNumber } from "../../../format/pb/index.js";
import type { tipb } from "../../../format/pb/tipb/index.js";
import type { PairBlock } from "../../mvcc/index.js";
import { handleValue, StoredColumn, UnreadColumn } from "../datum/column.js";
import { datumEnd, readDatum } from "../datum/datum.js";
import { intOf } from "../datum/integer.js";
import { RowReader } from "../datum/row.js";
import { checkRowKey, HANDLE_AT, tableIdOf } from "../datum/table_key.js";
import type { Value } from "../datum/value.js";
import type { TimeZone } from "../datum/zone.js";
import { corrupted } from "../errors.js";
import { columnTypeOf, type FieldType, FLAG } from "../field_type.js";
import { allRows, type Batch, type Executor } from "./batch.js";
import { batchOf, ColumnDecoder, type DecodedColumn } from "./decoder.js";
import { handleAt, type OpenPairs, type PairSource, tableKeyAt } from "./source.js";

/** Ids of columns that are no columns. */
export const COLUMN = { handle: -1, partition: -2, physicalTable: -3, commitTs: -5 } as const;

/** A column of the scan that is read from the row. */
interface RowColumn {
  readonly id: number;
  /** Its place in the output. */
  readonly place: number;
  /** Its place in a clustered primary key; -1 = it is no part of it. */
  readonly inHandle: number;
  readonly info: tipb.IColumnInfo;
}

export class TableScan implements Executor {
  readonly types: readonly FieldType[];
  private readonly source: PairSource;
  private readonly ids: readonly number[];
  private readonly rowColumns: RowColumn[] = [];
  private readonly hasClusteredKey: boolean;
  private readonly decoder: ColumnDecoder | undefined;

  constructor(
    scan: tipb.ITableScan,
    private readonly zone: TimeZone,
    open: OpenPairs,
    /** Offsets of the columns that somebody reads; undefined: all. */
    private readonly wanted?: ReadonlySet<number> | undefined,
  ) {
    const columns = scan.columns ?? [];
    const primary = (scan.primaryColumnIds ?? []).map(toNumber);
    const prefixes = (scan.primaryPrefixColumnIds ?? []).map(toNumber);
    this.types = columns.map(columnTypeOf);
    this.ids = columns.map((info) => (info.pkHandle ? COLUMN.handle : toNumber(info.columnId ?? 0)));
    this.hasClusteredKey = primary.length > 0;
    columns.forEach((info, place) => {
      const id = this.ids[place] as number;
      if (id < 0 || wanted?.has(place) === false) return;
      const inHandle = prefixes.includes(id) ? -1 : primary.indexOf(id);
      this.rowColumns.push({ id, place, inHandle, info });
    });
    this.decoder = this.decoderOf();
    const keyOnly = this.rowColumns.length === 0;
    this.source = open({
      desc: scan.desc === true,
      keyOnly,
      hasIntHandles: !this.hasClusteredKey,
      decoder: this.decoder,
    });
  }

  /** Returns a decoder, if all columns lie in the rows or are the handle. */
  private decoderOf(): ColumnDecoder | undefined {
    const isElsewhere = (id: number, place: number): boolean =>
      id < 0 && id !== COLUMN.handle && this.wanted?.has(place) !== false;
    if (this.ids.some(isElsewhere)) return undefined;
    const columns = this.types.map((type, place): DecodedColumn | undefined => {
      const isRead = this.ids[place] === COLUMN.handle && this.wanted?.has(place) !== false;
      return isRead ? { type, source: COLUMN_FROM_ROW_KEY, id: 0 } : undefined;
    });
    for (const { id, inHandle, info, place } of this.rowColumns) {
      const type = this.types[place] as FieldType;
      const missing = inHandle < 0 ? defaultOf(info, type, this.zone) : undefined;
      columns[place] = { type, source: COLUMN_FROM_ROW, id, missing };
    }
    return new ColumnDecoder(this.types, columns, this.zone);
  }

  next(count: number): Batch {
    const pairs = this.source.next(count);
    const decoded = this.decoder?.take();
    if (decoded !== undefined) return batchOf(decoded, this.source);
    const columns = this.types.map((type) => new StoredColumn(type, this.zone));
    this.readRows(pairs, columns);
    this.ids.forEach((id, place) => {
      if (id < 0) pushFromKeys(columns[place] as StoredColumn, id, pairs);
    });
    const read = columns.map((column, place) =>
      column.length === pairs.length ? column : new UnreadColumn(this.types[place] as FieldType),
    );
    const state = this.source.isDrained ? "drained" : "more";
    return { columns: read, rows: allRows(pairs.length), state };
  }

  private readRows(pairs: PairBlock, columns: readonly StoredColumn[]): void {
    const { rowColumns } = this;
    if (rowColumns.length === 0) return;
    let row = 0;
    const targets = rowColumns.map(({ place }) => columns[place] as StoredColumn);
    const reader = new RowReader(
      rowColumns.map(({ id }) => id),
      targets,
      (column) => {
        this.pushMissing(targets[column] as StoredColumn, rowColumns[column] as RowColumn, pairs, row);
      },
    );
    const { bytes, starts, ends } = pairs;
    for (; row < pairs.length; row++) reader.read(bytes[row] as Uint8Array, starts[row], ends[row]);
  }

  /** Appends a column that the row does not have: from the clustered key, or its default. */
  private pushMissing(column: StoredColumn, { inHandle, info, place }: RowColumn, pairs: PairBlock, row: number): void {
    if (this.hasClusteredKey && inHandle >= 0) {
      const key = tableKeyAt(pairs, row);
      checkRowKey(key);
      let at = HANDLE_AT;
      for (let i = 0; i < inHandle; i++) at = datumEnd(key, at);
      column.pushDatum(key, at);
    } else pushDefault(column, info, place);
  }
}

/** Returns the value of a column in rows that do not have it; undefined: such rows are damaged. */
function defaultOf({ defaultVal, flag }: tipb.IColumnInfo, type: FieldType, zone: TimeZone): Value | undefined {
  if (defaultVal != null && defaultVal.length > 0) return readDatum(defaultVal, 0, type, zone);
  return ((flag ?? 0) & FLAG.notNull) === 0 ? null : undefined;
}

/** Appends the value of a column that an old row does not have. */
function pushDefault(column: StoredColumn, info: tipb.IColumnInfo, place: number): void {
  const given = info.defaultVal;
  if (given !== null && given !== undefined && given.length > 0) column.pushDatum(given, 0);
  else if (((info.flag ?? 0) & FLAG.notNull) === 0) column.pushNull();
  else throw corrupted(`missing data for NOT NULL column (offset = ${place})`);
}

/** Appends a column that is in the keys. */
function pushFromKeys(column: StoredColumn, id: number, pairs: PairBlock): void {
  for (let row = 0; row < pairs.length; row++) {
    if (id === COLUMN.handle) column.pushValue(handleValue(handleAt(pairs, row), column.type));
    else if (id === COLUMN.commitTs) column.pushValue(intOf(pairs.commitTs[row] as bigint));
    else column.pushValue(tableIdOf(tableKeyAt(pairs, row)));
  }
}
