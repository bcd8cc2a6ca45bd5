/**
 * Queries over rows that a kernel decodes, against the same over single rows: tables with every form of
 * row, several versions of a key, ranges, pages, both directions.
 */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, EMPTY_BYTES, toHex, utf8 } from "../../../../src/base/index.js";
import { type Kernels, loadKernels } from "../../../../src/base/kernel/index.js";
import { type Engine, openEngine } from "../../../../src/engine/index.js";
import { dataKey, encodeWrite, keyAppendTs, keyFromRaw, newWrite } from "../../../../src/format/codec/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { StoredColumn } from "../../../../src/store/copr/datum/column.js";
import { writeDatum } from "../../../../src/store/copr/datum/datum.js";
import { encodeDecimal, parseDecimal } from "../../../../src/store/copr/datum/decimal.js";
import { encodeReal } from "../../../../src/store/copr/datum/real.js";
import { ByteWriter } from "../../../../src/store/copr/datum/writer.js";
import { TimeZone } from "../../../../src/store/copr/datum/zone.js";
import { columnTypeOf, TYPE } from "../../../../src/store/copr/field_type.js";
import { DagRun } from "../../../../src/store/copr/index.js";
import { type OpenVersionScan, openKernelScan, openVersionScan, Statistics } from "../../../../src/store/mvcc/index.js";
import type { ReadDelegate } from "../../../../src/store/raftstore/index.js";
import { RangePairs } from "../../../../src/store/storage/read/ranges.js";
import { BoundedSnapshot } from "../../../../src/store/storage/region/kv_engine.js";
import { TxnSnapshot } from "../../../../src/store/storage/txn/snapshot.js";
import { TWINS } from "../../../diff/twins/index.js";
import { columnExpr, functionExpr, parseExpression } from "../../../support/copr/expressions.js";
import { encodeI64 } from "../../../support/copr/i64.js";
import { rowKey } from "../../../support/copr/plans.js";
import { newRow } from "../../../support/copr/rows.js";
import { seedOf } from "../../../support/seeds.js";

const SEED = seedOf(20_261_218);
const PUT = 0x50;
const DELETE = 0x44;
const WHOLE_REGION = { region: { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES } } as ReadDelegate;
const POINT = {
  ts: 100n,
  isolation: "si",
  bypassLocks: [],
  accessLocks: [],
  isReplicaRead: false,
} as const;

/** Types of columns 1 to 7; the last was added later, and has the default 7. */
const TYPES: readonly tipb.IColumnInfo[] = [
  { tp: TYPE.longlong },
  { tp: TYPE.longlong, flag: 32 },
  { tp: TYPE.double },
  { tp: TYPE.decimal, decimal: 2 },
  { tp: TYPE.varchar, collation: -46 },
  { tp: TYPE.datetime, decimal: 6 },
  { tp: TYPE.long, defaultVal: concatBytes(Uint8Array.of(3), encodeI64(7n)) },
];

const INDEXED = [1, 2, 3, 6] as const;

type Cells = readonly (Uint8Array | null | undefined)[];

/** A row: the cells of its columns, undefined where it is older than the column. */
interface Row {
  readonly handle: number;
  readonly cells: Cells;
  readonly form: "new" | "big" | "old";
  /** Versions that the reader does not see, or a delete that it does. */
  readonly isDeleted: boolean;
  readonly hasNewer: boolean;
}

function bytesOf(size: number, write: (bytes: Buffer) => void): Uint8Array {
  const bytes = Buffer.alloc(size);
  write(bytes);
  return bytes;
}

const shortInt = fc
  .tuple(fc.constantFrom(1, 2, 4, 6), fc.integer({ min: -128, max: 127 }))
  .map(([size, value]) =>
    size === 6
      ? bytesOf(8, (bytes) => bytes.writeBigInt64LE(BigInt(value) * 2n ** 50n))
      : bytesOf(size, (bytes) => bytes.writeIntLE(value, 0, size)),
  );
const smallInt = fc.integer({ min: -9, max: 9 }).map((value) => Uint8Array.of(value & 255));
const cellArbitraries: readonly fc.Arbitrary<Uint8Array>[] = [
  smallInt,
  shortInt,
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(encodeReal),
  fc.integer({ min: -9999, max: 9999 }).map((value) => {
    return encodeDecimal(parseDecimal((value / 100).toFixed(2)).value, 10, 2);
  }),
  fc.constantFrom("", "a", "Äß", "a longer text ").map(utf8),
  fc.integer({ min: 1, max: 28 }).map((day) =>
    bytesOf(8, (bytes) => {
      const date = BigInt(((2024 * 13 + 2) << 5) | day);
      bytes.writeBigUInt64LE((date << 41n) + BigInt(day * 1000));
    }),
  ),
  smallInt,
];

const cellsArbitrary: fc.Arbitrary<Cells> = fc.tuple(
  ...cellArbitraries.map((cell, i) =>
    fc.oneof(
      { weight: 8, arbitrary: cell },
      { weight: 1, arbitrary: fc.constant(null) },
      { weight: i === 6 ? 2 : 0, arbitrary: fc.constant(undefined) },
    ),
  ),
);

const rowsArbitrary = (formRarity: number): fc.Arbitrary<Row[]> =>
  fc.uniqueArray(
    fc.record({
      handle: fc.integer({ min: -20, max: 400 }),
      cells: cellsArbitrary,
      form: fc.oneof(
        { weight: formRarity, arbitrary: fc.constantFrom("new" as const, "big" as const) },
        { weight: 1, arbitrary: fc.constant("old" as const) },
      ),
      isDeleted: fc.integer({ max: 9 }).map((n) => n === 9),
      hasNewer: fc.integer({ max: 9 }).map((n) => n === 9),
    }),
    { selector: ({ handle }) => handle, minLength: 1, maxLength: 120, size: "max" },
  );

/** The value of a cell as a datum that sorts. */
function keyDatum(cell: Uint8Array | null, id: number): Uint8Array {
  const type = columnTypeOf(TYPES[id - 1] as tipb.IColumnInfo);
  const column = new StoredColumn(type, TimeZone.utc);
  if (cell === null) column.pushNull();
  else column.pushCell(cell, 0, cell.length);
  const out = new ByteWriter();
  writeDatum(out, column.at(0), type, TimeZone.utc, true);
  return out.finish();
}

const INDEX_PREFIX = concatBytes(rowKey(0).subarray(0, 9), utf8("_i"), encodeI64(1n));

/** The key and the value of an entry of the index on INDEXED; every third is unique. */
function indexEntry({ cells, handle }: Row): [Uint8Array, Uint8Array] {
  const datums = INDEXED.map((id) => keyDatum(cells[id - 1] ?? null, id));
  const own = encodeI64(BigInt(handle));
  if (handle % 3 === 0) {
    return [concatBytes(INDEX_PREFIX, ...datums), bytesOf(8, (b) => b.writeBigInt64BE(BigInt(handle)))];
  }
  return [concatBytes(INDEX_PREFIX, ...datums, Uint8Array.of(3), own), Uint8Array.of(0x30)];
}

function encodedRow({ cells, form }: Row): Uint8Array {
  if (form === "old") return Uint8Array.of(8, 2, 8, 6, 8, 4, 9, 7);
  const given = cells.flatMap((cell, i) => (cell === undefined ? [] : [[i + 1, cell] as const]));
  return newRow(given, form === "big");
}

async function load(engine: Engine, rows: readonly Row[]): Promise<void> {
  const batch = engine.newWriteBatch();
  const put = (key: Uint8Array, ts: bigint, type: 0x50 | 0x44, value?: Uint8Array): void => {
    const isLong = value !== undefined && value.length > 255;
    const write = newWrite({
      type,
      startTs: ts - 1n,
      ...(value && !isLong && { shortValue: value }),
    });
    batch.put("write", dataKey(keyAppendTs(keyFromRaw(key), ts)), encodeWrite(write));
    if (isLong) batch.put("default", dataKey(keyAppendTs(keyFromRaw(key), ts - 1n)), value);
  };
  for (const row of rows) {
    for (const [key, value] of [[rowKey(row.handle), encodedRow(row)] as const, indexEntry(row)]) {
      put(key, 10n, PUT, value);
      if (row.isDeleted) put(key, 20n, DELETE);
      if (row.hasNewer) put(key, 200n, PUT, Uint8Array.of(1));
    }
  }
  await engine.write(batch, { sync: false });
}

const { ExecType, ExprType } = tipb;
const INT = { tp: TYPE.longlong } as const;
const ids = (list: readonly number[]): tipb.IColumnInfo[] => [
  ...list.map((columnId) => ({ columnId, ...TYPES[columnId - 1] })),
  { columnId: 99, ...INT, pkHandle: true },
];
const call = (text: string, ...children: tipb.IExpr[]): tipb.IExpr => functionExpr(parseExpression(text), children);
const column = (offset: number, tp: number = TYPE.longlong): tipb.IExpr => columnExpr(offset, { tp } as never);
const number = (value: number): tipb.IExpr => ({
  tp: ExprType.Int64,
  val: encodeI64(BigInt(value)),
  fieldType: INT,
});
const aggregate = (tp: number, child: tipb.IExpr, type: number = TYPE.decimal): tipb.IExpr => ({
  tp,
  children: [child],
  fieldType: { tp: type },
});
const selection = (...conditions: tipb.IExpr[]): tipb.IExecutor => ({
  tp: ExecType.TypeSelection,
  selection: { conditions },
});
const BOTH = "(int 1, int 1) -> bigint(20)";

/** Executors after a scan, and the types that they answer. */
const AFTER: readonly (readonly [types: readonly number[] | undefined, tipb.IExecutor[]])[] = [
  [undefined, []],
  [undefined, [selection(call(`GTInt${BOTH}`, column(0), number(0)))]],
  [
    undefined,
    [
      selection(
        call(
          `LogicalOr${BOTH}`,
          call(`LTInt${BOTH}`, call(`MultiplyInt${BOTH}`, column(0), column(0)), number(7)),
          call("IntIsNull(int 1) -> bigint(20)", column(0)),
        ),
      ),
    ],
  ],
  [
    [TYPE.longlong, TYPE.decimal, TYPE.decimal, TYPE.decimal, TYPE.longlong],
    [
      {
        tp: ExecType.TypeAggregation,
        aggregation: {
          aggFunc: [
            aggregate(ExprType.Count, number(1), TYPE.longlong),
            aggregate(ExprType.Sum, column(0)),
            aggregate(ExprType.Sum, call("CastIntAsDecimal(int 1) -> decimal(20,0)", column(0))),
            aggregate(ExprType.Max, call("CastIntAsDecimal(int 1) -> decimal(20,0)", column(0))),
          ],
          groupBy: [call(`ModInt${BOTH}`, column(0), number(3))],
        },
      },
    ],
  ],
  [
    [TYPE.longlong, TYPE.longlong, TYPE.decimal],
    [
      {
        tp: ExecType.TypeAggregation,
        aggregation: {
          aggFunc: [
            aggregate(ExprType.Count, column(2, TYPE.double), TYPE.longlong),
            aggregate(ExprType.Avg, column(0)),
          ],
        },
      },
    ],
  ],
];

interface Query {
  readonly isIndex: boolean;
  readonly after: number;
  readonly desc: boolean;
  readonly encodeType: number;
  readonly split: number;
}

const queryArbitrary: fc.Arbitrary<Query> = fc.record({
  isIndex: fc.boolean(),
  after: fc.nat(AFTER.length - 1),
  desc: fc.boolean(),
  encodeType: fc.constantFrom(tipb.EncodeType.TypeChunk, tipb.EncodeType.TypeDefault),
  split: fc.integer({ min: -10, max: 300 }),
});

/** Returns the cells of a response, however its rows are spread over chunks. */
function cellsOf({ chunks, encodeType, error }: tipb.SelectResponse, sizes: readonly number[]) {
  if (error !== null) return error.msg;
  if (encodeType === tipb.EncodeType.TypeDefault) {
    return chunks.map(({ rowsData }) => toHex(rowsData)).join("");
  }
  const columns = sizes.map((): string[] => []);
  for (const { rowsData } of chunks) {
    const view = new DataView(rowsData.buffer, rowsData.byteOffset, rowsData.length);
    let at = 0;
    sizes.forEach((size, i) => {
      const rows = view.getUint32(at, true);
      const hasNulls = view.getUint32(at + 4, true) > 0;
      const bitmap = at + 8;
      const offsets = bitmap + (hasNulls ? Math.ceil(rows / 8) : 0);
      const data = offsets + (size === 0 ? (rows + 1) * 8 : 0);
      const end = (row: number): number =>
        data + (size === 0 ? Number(view.getBigInt64(offsets + row * 8, true)) : row * size);
      for (let row = 0; row < rows; row++) {
        const isNull = hasNulls && ((view.getUint8(bitmap + (row >> 3)) >> (row & 7)) & 1) === 0;
        columns[i]?.push(isNull ? "NULL" : toHex(rowsData.subarray(end(row), end(row + 1))));
      }
      at = end(rows);
    });
    assert.is(at, rowsData.length);
  }
  return columns;
}

/** Bytes of the values of columns in chunks; 0 = they vary. */
const sizeOf = (tp: number): number => {
  if (tp === TYPE.varchar) return 0;
  return tp === TYPE.decimal ? 40 : 8;
};

/** Runs a query; what a client can see of it. */
function answer(engine: Engine, query: Query, open: OpenVersionScan): unknown {
  const { after, desc, encodeType, isIndex, split } = query;
  const region = new BoundedSnapshot(WHOLE_REGION, engine.snapshot(), 0n);
  const source = { snapshot: new TxnSnapshot(region), statistics: new Statistics() };
  const ranges = isIndex
    ? [{ start: INDEX_PREFIX, end: concatBytes(INDEX_PREFIX, Uint8Array.of(255)) }]
    : [
        { start: rowKey(-100), end: rowKey(split) },
        { start: rowKey(split + 1), end: rowKey(split + 2) },
        { start: rowKey(split + 5), end: rowKey(1000) },
      ];
  const columns = ids(isIndex ? INDEXED : [1, 2, 3, 4, 5, 6, 7]);
  const scan = isIndex
    ? { tp: ExecType.TypeIndexScan, idxScan: { tableId: 45, indexId: 1, columns, desc } }
    : { tp: ExecType.TypeTableScan, tblScan: { tableId: 45, columns, desc } };
  const [types = columns.map(({ tp }) => tp ?? 0), executors] = AFTER[after] as (typeof AFTER)[number];
  const plan = {
    executors: [scan, ...executors],
    outputOffsets: types.map((_, i) => i),
    encodeType,
    flags: 482,
  };
  let pairs: RangePairs | undefined;
  const run = new DagRun(tipb.DAGRequest.decode(tipb.DAGRequest.encode(plan).finish()), {
    open: (options) => {
      pairs = new RangePairs(source, POINT, ranges, options, open);
      return pairs;
    },
    pagingSize: 0,
    nowNanos: () => 0,
    nowMicros: () => 0,
    random: (size) => new Uint8Array(size),
  });
  try {
    while (!run.step());
    const { statistics } = source;
    return {
      cells: cellsOf(tipb.SelectResponse.decode(run.response([])), types.map(sizeOf)),
      counts: pairs?.counts,
      scanned: [pairs?.scanned?.start, pairs?.scanned?.end].map((key) => toHex(key ?? EMPTY_BYTES)),
      processed: [statistics.write.processedKeys, statistics.processedSize],
    };
  } finally {
    pairs?.close();
    region.close();
  }
}

async function withEngine(rows: readonly Row[], use: (engine: Engine) => void): Promise<void> {
  const engine = await openEngine({
    path: "",
    binding: "memory",
    blockCacheBytes: 0,
    writeBufferBytes: 0,
    onFatal: (error) => {
      throw error;
    },
  });
  try {
    await load(engine, rows);
    use(engine);
  } finally {
    await engine.close();
  }
}

const KERNELS: readonly Kernels[] = [loadKernels({ backend: TWINS }), loadKernels()];

test("queries over decoded rows see what those over single rows see", async () => {
  const seen = { decoded: 0 };
  const rows = fc.oneof(rowsArbitrary(1000), rowsArbitrary(20));
  const property = fc.property(rows, fc.array(queryArbitrary, { minLength: 6, maxLength: 6 }), (all, queries) =>
    withEngine(all, (engine) => {
      for (const query of queries) {
        const expected = answer(engine, query, openVersionScan);
        for (const kernels of KERNELS) {
          const before = kernels.calls.columnsDecode;
          assert.equal(answer(engine, query, openKernelScan(kernels, openVersionScan)), expected);
          seen.decoded += kernels.calls.columnsDecode - before;
        }
      }
    }),
  );
  await fc.assert(property, { seed: SEED, numRuns: 40 });
  assert.ok(seen.decoded > 200, `${seen.decoded} batches were decoded`);
});

test.run();
