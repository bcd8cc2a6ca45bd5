/** Plans over rows in memory, without a store. */
import { concatBytes, fromHex, toHex, utf8 } from "../../../src/base/index.js";
import { encodeBytes, keyFromRaw } from "../../../src/format/codec/index.js";
import { tipb } from "../../../src/format/pb/tipb/index.js";
import { DagRun, type RunOptions } from "../../../src/store/copr/dag/run.js";
import { DATUM, datumEnd, readBytes, readInt } from "../../../src/store/copr/datum/datum.js";
import { readDecimal } from "../../../src/store/copr/datum/decimal.js";
import { readReal } from "../../../src/store/copr/datum/real.js";
import { HANDLE_AT, rowKeyOf } from "../../../src/store/copr/datum/table_key.js";
import { TYPE } from "../../../src/store/copr/field_type.js";
import type { OpenPairs, PairSource } from "../../../src/store/copr/index.js";
import { PairBlock } from "../../../src/store/mvcc/index.js";
import { encodeI64 } from "./i64.js";
import { intCell } from "./rows.js";

const TABLE = 45;
const indexPrefix = (tableId: number): Uint8Array =>
  concatBytes(fromHex("74"), encodeI64(BigInt(tableId)), fromHex("5f69"), encodeI64(1n));

const COMMIT_TS = 5n;

export interface KvPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Returns the key of a row with an integer handle. */
export const rowKey = (handle: number, tableId = TABLE): Uint8Array => rowKeyOf(tableId, handle);

/** Returns the datum of an integer, as keys have it. */
export const intDatum = (value: number | bigint): Uint8Array => concatBytes(Uint8Array.of(3), encodeI64(BigInt(value)));

/** Returns the datum of a text, as keys have it. */
export const textDatum = (text: string): Uint8Array => concatBytes(Uint8Array.of(1), encodeBytes(utf8(text)));

/** Returns the key of an entry of the index. */
export const indexKey = (...parts: Uint8Array[]): Uint8Array => concatBytes(indexPrefix(TABLE), ...parts);

/** Returns the key of a row with a clustered primary key. */
export const clusteredKey = (...datums: Uint8Array[]): Uint8Array =>
  concatBytes(rowKey(0).subarray(0, HANDLE_AT), ...datums);

/** Returns the entry of a row in an index of one integer that is not unique. */
export const indexEntry = (value: number, handle: number, tableId = TABLE): KvPair => ({
  key: concatBytes(indexPrefix(tableId), intDatum(value), intDatum(handle)),
  value: Uint8Array.of(0x30),
});

/** All entries of that index. */
export const WHOLE_INDEX = {
  start: indexPrefix(TABLE),
  end: concatBytes(indexPrefix(TABLE), Uint8Array.of(255)),
};

/** Returns a row of small integers, columns 1, 2 and so on; null = NULL. */
export function intRow(values: readonly (number | null)[]): Uint8Array {
  const ids = values.map((_, i) => i + 1);
  const valued = ids.filter((id) => values[id - 1] !== null);
  const nulls = ids.filter((id) => values[id - 1] === null);
  const bytes: number[] = [0x80, 0, valued.length, 0, nulls.length, 0, ...valued, ...nulls];
  for (let end = 4; end <= valued.length * 4; end += 4) bytes.push(end, 0);
  for (const id of valued) bytes.push(...intCell(values[id - 1] as number));
  return Uint8Array.from(bytes);
}

/** Serves pairs from an array, at most `slice` at a time. */
export function arraySource(pairs: readonly KvPair[], slice = 1000): OpenPairs {
  return ({ desc }) => {
    const rest = desc ? pairs.toReversed() : [...pairs];
    return {
      get isDrained() {
        return rest.length === 0;
      },
      next: (count) => {
        const block = new PairBlock();
        for (const { key, value } of rest.splice(0, Math.min(count, slice))) {
          block.pushPair(keyFromRaw(key), value, COMMIT_TS);
        }
        return block;
      },
    };
  };
}

/** Returns the pairs of rows, with handles from 1 on. */
export const tableOf = (rows: readonly (readonly (number | null)[])[]): KvPair[] =>
  rows.map((row, i) => ({ key: rowKey(i + 1), value: intRow(row) }));

export const INT = { tp: TYPE.longlong, flag: 0 } as const;

/** A scan of `count` integer columns, and the handle after them. */
export function tableScan(count: number, more: tipb.ITableScan = {}): tipb.IExecutor {
  const columns: tipb.IColumnInfo[] = Array.from({ length: count }, (_, i) => ({
    columnId: i + 1,
    tp: TYPE.longlong,
  }));
  columns.push({ columnId: 99, tp: TYPE.longlong, pkHandle: true });
  return { tp: tipb.ExecType.TypeTableScan, tblScan: { tableId: TABLE, columns, ...more } };
}

/** A scan of the index of `indexEntry`: its column and the handle. */
export function indexScan(): tipb.IExecutor {
  const columns = tableScan(1).tblScan?.columns ?? [];
  return { tp: tipb.ExecType.TypeIndexScan, idxScan: { tableId: TABLE, indexId: 1, columns } };
}

/** Looks up the rows of that index; its channel has `executorIdx` 2. */
export function lookUpPlan(table = tableScan(1), more: tipb.IIndexLookUp = {}): tipb.IExecutor[] {
  const indexLookup = { indexHandleOffsets: [1], ...more };
  return [{ parentIdx: 2, ...indexScan() }, table, { tp: tipb.ExecType.TypeIndexLookUp, indexLookup }];
}

export interface PlanResult {
  readonly rows: (string | null)[][];
  readonly response: tipb.SelectResponse;
  readonly hasMore: boolean;
  readonly isRepeatable: boolean;
  readonly steps: number;
}

/** The fields of a request, and what the store adds to them. */
export type PlanOptions = tipb.IDAGRequest &
  Partial<Pick<RunOptions, "budget" | "pagingSize" | "readLocal">> & {
    /** After each step a new run takes over, as in a thread. */
    readonly handsOver?: boolean;
  };

/** Runs a plan to its end, or to the end of its page; rows are printed unless they come in chunks. */
export function runPlan(
  executors: readonly tipb.IExecutor[],
  outputOffsets: readonly number[],
  open: OpenPairs,
  { budget = {}, handsOver = false, pagingSize = 0, readLocal, ...request }: PlanOptions = {},
): PlanResult {
  const given = {
    executors: [...executors],
    outputOffsets: [...outputOffsets],
    flags: 482,
    ...request,
  };
  let source: PairSource | undefined;
  const begin = (): DagRun =>
    new DagRun(tipb.DAGRequest.decode(tipb.DAGRequest.encode(given).finish()), {
      open: (options) => {
        source ??= open(options);
        return source;
      },
      budget,
      pagingSize,
      readLocal,
      nowNanos: () => 0,
      nowMicros: () => 0,
      random: (size) => new Uint8Array(size),
    });
  let run = begin();
  let steps = 1;
  for (; !run.step(); steps++) {
    if (!handsOver) continue;
    const saved = structuredClone(run.save());
    run = begin();
    run.restore(saved);
  }
  const response = tipb.SelectResponse.decode(run.response([]));
  const rows: (string | null)[][] = [];
  const datums = response.encodeType === tipb.EncodeType.TypeChunk ? [] : response.chunks;
  for (const { rowsData } of datums) rows.push(...rowsOf(rowsData, outputOffsets.length));
  return { rows, response, hasMore: run.hasMore, isRepeatable: run.isRepeatable, steps };
}

/** Prints a datum: a number, a text with a character for each byte, or else its bytes in hex. */
function datumText(bytes: Uint8Array, at: number): string | null {
  switch (bytes[at]) {
    case DATUM.null:
      return null;
    case DATUM.float:
      return String(readReal(bytes, at + 1));
    case DATUM.decimal:
      return readDecimal(bytes, at + 1).value.toString();
    case DATUM.bytes:
    case DATUM.compactBytes:
      return Buffer.from(readBytes(bytes, at)).toString("latin1");
    case DATUM.json:
    case DATUM.vector:
      return toHex(bytes.subarray(at + 1, datumEnd(bytes, at)));
    default:
      return String(readInt(bytes, at));
  }
}

/** Prints rows of datums. */
export function rowsOf(bytes: Uint8Array, columns: number): (string | null)[][] {
  const values: (string | null)[] = [];
  for (let at = 0; at < bytes.length; at = datumEnd(bytes, at)) values.push(datumText(bytes, at));
  return Array.from({ length: values.length / columns }, (_, i) => values.slice(i * columns, (i + 1) * columns));
}
