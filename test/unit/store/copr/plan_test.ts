/** Plans over rows in memory: each executor, their chains, pages, summaries, refusals. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, utf8 } from "../../../../src/base/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { TYPE } from "../../../../src/store/copr/field_type.js";
import { type OpenPairs, PlanError } from "../../../../src/store/copr/index.js";
import { columnExpr, constantExpr, functionExpr, parseExpression } from "../../../support/copr/expressions.js";
import {
  arraySource,
  INT,
  indexScan,
  lookUpPlan,
  rowKey,
  runPlan,
  tableOf,
  tableScan,
} from "../../../support/copr/plans.js";
import { intCell, newRow } from "../../../support/copr/rows.js";

const { ExecType, ExprType } = tipb;
const PAIRS = tableOf([
  [1, 10],
  [2, 10],
  [2, null],
  [3, 30],
  [3, 40],
]);
const column = (offset: number): tipb.IExpr => columnExpr(offset, { ...INT } as never);

/** `column > value` */
function greater(offset: number, value: number): tipb.IExpr {
  const expression = parseExpression(`GTInt(int 0, int ${value}) -> bigint(20)`);
  const [, bound] = expression.args;
  return functionExpr(expression, [column(offset), constantExpr(bound as never)]);
}

const selection = (...conditions: tipb.IExpr[]): tipb.IExecutor => ({
  tp: ExecType.TypeSelection,
  selection: { conditions },
});
const limit = (count: number, more: tipb.ILimit = {}): tipb.IExecutor => ({
  tp: ExecType.TypeLimit,
  limit: { limit: count, ...more },
});
const topN = (count: number, offset: number, desc = false, more: tipb.ITopN = {}): tipb.IExecutor => ({
  tp: ExecType.TypeTopN,
  topN: { limit: count, orderBy: [{ expr: column(offset), desc }], ...more },
});
const aggregate = (tp: number, offset: number, type: number = TYPE.longlong): tipb.IExpr => ({
  tp,
  children: [column(offset)],
  fieldType: { tp: type },
});
const grouped = (
  aggFunc: tipb.IExpr[],
  groupBy: tipb.IExpr[],
  tp: number = ExecType.TypeAggregation,
): tipb.IExecutor => ({ tp, aggregation: { aggFunc, groupBy } });

test("a scan reads columns, NULLs and handles, forwards and backwards", () => {
  assert.equal(runPlan([tableScan(2)], [2, 0, 1], arraySource(PAIRS)).rows, [
    ["1", "1", "10"],
    ["2", "2", "10"],
    ["3", "2", null],
    ["4", "3", "30"],
    ["5", "3", "40"],
  ]);
  const desc = runPlan([tableScan(2, { desc: true }), limit(2)], [2], arraySource(PAIRS));
  assert.equal(desc.rows, [["5"], ["4"]]);
});

test("a column that a row does not have has its default, or is NULL, or is an error", () => {
  const scan = (info: tipb.IColumnInfo): tipb.IExecutor => ({
    tp: ExecType.TypeTableScan,
    tblScan: { columns: [{ columnId: 7, tp: TYPE.longlong, ...info }] },
  });
  const given = scan({ defaultVal: Uint8Array.of(8, 10) });
  assert.equal(runPlan([given], [0], arraySource(PAIRS.slice(0, 1))).rows, [["5"]]);
  assert.equal(runPlan([scan({})], [0], arraySource(PAIRS.slice(0, 1))).rows, [[null]]);
  const { response } = runPlan([scan({ flag: 1 })], [0], arraySource(PAIRS));
  assert.match(response.error?.msg ?? "", /missing data for NOT NULL column/);
});

test("a selection keeps rows whose conditions are all true; NULL is not", () => {
  const { rows } = runPlan([tableScan(2), selection(greater(1, 9), greater(0, 1))], [2], arraySource(PAIRS));
  assert.equal(rows, [["2"], ["4"], ["5"]]);
});

test("groups by hash and by order; NULL is a group of its own", () => {
  const functions = [aggregate(ExprType.Count, 0), aggregate(ExprType.Sum, 0, TYPE.decimal)];
  const byValue = (rows: (string | null)[][]) => rows.sort((a, b) => String(a[2]).localeCompare(String(b[2])));
  const expected = [
    ["2", "3", "10"],
    ["1", "3", "30"],
    ["1", "3", "40"],
    ["1", "2", null],
  ];
  const hashed = runPlan([tableScan(2), grouped(functions, [column(1)])], [0, 1, 2], arraySource(PAIRS, 2));
  assert.equal(byValue(hashed.rows), expected);
  const sorted = grouped(functions, [column(0)], ExecType.TypeStreamAgg);
  assert.equal(runPlan([tableScan(2), sorted], [0, 1, 2], arraySource(PAIRS, 2)).rows, [
    ["1", "1", "1"],
    ["2", "4", "2"],
    ["2", "6", "3"],
  ]);
});

test("an aggregate without groups has one row, and none over nothing", () => {
  const plan = [
    tableScan(2),
    grouped(
      [
        aggregate(ExprType.Count, 1),
        aggregate(ExprType.Avg, 1, TYPE.decimal),
        aggregate(ExprType.Min, 1),
        aggregate(ExprType.Max, 1),
        aggregate(ExprType.First, 1),
        aggregate(ExprType.Agg_BitOr, 0),
      ],
      [],
    ),
  ];
  const offsets = [0, 1, 2, 3, 4, 5, 6];
  assert.equal(runPlan(plan, offsets, arraySource(PAIRS, 2)).rows, [["4", "4", "90", "10", "40", "10", "3"]]);
  assert.equal(runPlan(plan, offsets, arraySource([])).rows, []);
});

test("aggregates cast what is no number: a time counts as HHMMSS", () => {
  const minute = Buffer.alloc(8);
  minute.writeBigUInt64BE(2n ** 63n + 60_000_000_000n);
  const children = [{ tp: ExprType.MysqlDuration, val: minute, fieldType: { tp: TYPE.duration } }];
  const functions = [aggregate(ExprType.Sum, 0, TYPE.double), aggregate(ExprType.Agg_BitOr, 0)];
  const plan = [
    tableScan(2),
    grouped(
      functions.map((each) => ({ ...each, children })),
      [],
    ),
  ];
  assert.equal(runPlan(plan, [0, 1], arraySource(PAIRS)).rows, [["500", "100"]]);
});

/** Returns a scan of one column of a type, and rows with these cells. */
function scanOf(info: tipb.IColumnInfo, cells: readonly Uint8Array[]): [tipb.IExecutor, OpenPairs] {
  const pairs = cells.map((cell, i) => ({ key: rowKey(i), value: newRow([[1, cell]]) }));
  return [{ tblScan: { columns: [{ columnId: 1, ...info }] } }, arraySource(pairs)];
}

test("MAX and MIN take an enum by its name, a sum and an order by its number", () => {
  for (const [collate, expected] of [
    [-46, ["1", "2", "6"]],
    [-45, ["2", "3", "6"]],
  ] as const) {
    const info = { tp: TYPE.enum, collation: collate, elems: ["m", "Z", "b"] };
    const [scan, open] = scanOf(info, [2, 3, 1].map(intCell));
    const extremes = [ExprType.Max, ExprType.Min].map((tp) => {
      return { ...aggregate(tp, 0), fieldType: { tp: TYPE.enum, collate } };
    });
    const functions = grouped([...extremes, aggregate(ExprType.Sum, 0, TYPE.double)], []);
    assert.equal(runPlan([scan, functions], [0, 1, 2], open).rows, [expected]);
    assert.equal(runPlan([scan, topN(3, 0)], [0], open).rows.join(), "1,2,3");
  }
});

test("a variance is divided by the count, that of a sample by one less", () => {
  const functions = [ExprType.VarPop, ExprType.VarSamp].map((tp) => aggregate(tp, 0, TYPE.double));
  const varianceOf = (rows: number[][]) =>
    runPlan([tableScan(1), grouped(functions, [])], [0, 1, 2, 5], arraySource(tableOf(rows))).rows;
  assert.equal(varianceOf([[1], [7]]), [["2", "8", "9", "18"]]);
  assert.equal(varianceOf([[4]]), [["1", "4", "0", null]]);
});

test("a text is true by the number that it begins with, and a strict write refuses the rest", () => {
  const [scan, open] = scanOf({ tp: TYPE.varchar }, ["", "0.0", "Infinity", "2x", ".5"].map(utf8));
  const { response, rows } = runPlan([scan, selection(column(0))], [0], open);
  assert.equal([rows.join(), Number(response.warningCount)], ["2x,.5", 2]);
  const strict = runPlan([scan, selection(column(0))], [0], open, { flags: 16 });
  assert.is(strict.response.error?.code, 1292);
});

test("a vector is true when it has elements", () => {
  const [scan, open] = scanOf({ tp: TYPE.vector }, ["00000000", "0100000000000000"].map(fromHex));
  assert.equal(runPlan([scan, selection(column(0))], [0], open).rows, [["0100000000000000"]]);
});

test("the first rows in an order, NULL first, of all and of each partition", () => {
  assert.equal(runPlan([tableScan(2), topN(3, 1)], [2, 1], arraySource(PAIRS, 2)).rows, [
    ["3", null],
    ["1", "10"],
    ["2", "10"],
  ]);
  assert.equal(runPlan([tableScan(2), topN(2, 1, true)], [1], arraySource(PAIRS)).rows, [["40"], ["30"]]);
  const partitionBy = [{ expr: column(0) }];
  const each = runPlan([tableScan(2), topN(1, 1, true, { partitionBy })], [0, 1], arraySource(PAIRS, 2));
  assert.equal(each.rows, [
    ["1", "10"],
    ["2", "10"],
    ["3", "40"],
  ]);
});

test("limits by partition, and with the rows that equal the last", () => {
  const partitionBy = [{ expr: column(0) }];
  const each = runPlan([tableScan(2), limit(1, { partitionBy })], [2], arraySource(PAIRS, 2));
  assert.equal(each.rows, [["1"], ["2"], ["4"]]);
  const ranked = runPlan([tableScan(2), limit(2, { truncateKeyExpr: [column(0)] })], [2], arraySource(PAIRS, 2));
  assert.equal(ranked.rows, [["1"], ["2"], ["3"]]);
});

test("a limit with ties ends after the run of its last row, wherever the batches end", () => {
  const keys = [null, null, 4, 7, 7, 7, 7, 8, 9, 9];
  const pairs = tableOf(keys.map((key) => [key]));
  for (const batch of [1, 2, 3, 100]) {
    const counts = [1, 2, 3, 4, 7, 8, 9, 11].map((count) => {
      const plan = [tableScan(1), limit(count, { truncateKeyExpr: [column(0)] })];
      return runPlan(plan, [0], arraySource(pairs, batch)).rows.length;
    });
    assert.equal(counts, [2, 2, 3, 7, 7, 8, 10, 10], `batches of ${batch}`);
  }
});

test("a key that comes again begins a new partition, and NULL is a key", () => {
  const pairs = tableOf([null, null, 5, 5, null, 5].map((key, i) => [key, i]));
  const partitionBy = [{ expr: column(0) }];
  const second = (executor: tipb.IExecutor): unknown[] =>
    runPlan([tableScan(2), executor], [1], arraySource(pairs, 3)).rows.flat();
  assert.equal(second(limit(1, { partitionBy })), ["0", "2", "4", "5"]);
  assert.equal(second(topN(1, 1, true, { partitionBy })), ["1", "3", "4", "5"]);
});

test("a sum of integers is an integer, and fails beyond the range of its type", () => {
  const sumOf = (flag: number, ...values: bigint[]): unknown => {
    const cells = values.map((value) => new Uint8Array(BigUint64Array.of(value).buffer));
    const fieldType = { tp: TYPE.longlong, flag };
    const [scan, open] = scanOf(fieldType, cells);
    const sum = { tp: ExprType.SumInt, children: [column(0)], fieldType };
    const { response, rows } = runPlan([scan, grouped([sum], [])], [0], open);
    return response.error?.code ?? rows[0]?.[0];
  };
  const half = 1n << 62n;
  assert.is(sumOf(0, half, half - 1n), String(2n * half - 1n));
  assert.is(sumOf(0, half, half), 1690);
  assert.is(sumOf(0, -half, -half, -1n), 1690);
  assert.is(sumOf(32, half, half - 1n, 1n), String(2n * half));
  assert.is(sumOf(32, 2n * half, 2n * half), 1690);
});

test("a projection computes columns", () => {
  const expression = parseExpression("PlusInt(int 1, int 2) -> bigint(20)");
  const sum = functionExpr(expression, [column(0), column(2)]);
  const plan = [tableScan(2), { tp: ExecType.TypeProjection, Projection: { exprs: [sum, column(1)] } }];
  assert.equal(runPlan(plan, [0], arraySource(PAIRS)).rows, [["2"], ["4"], ["5"], ["7"], ["8"]]);
});

test("a timestamp of the hour that clocks repeat leaves as it was stored, also through a projection", () => {
  // 2021-10-31 01:30:00 UTC is the second 02:30 of that night in Berlin.
  const packed = ((BigInt(((2021 * 13 + 10) << 5) | 31) << 17n) | BigInt((1 << 12) | (30 << 6))) << 24n;
  const cell = new Uint8Array(BigUint64Array.of(packed).buffer);
  const [scan, open] = scanOf({ tp: TYPE.timestamp }, [cell]);
  const projection = { tp: ExecType.TypeProjection, Projection: { exprs: [column(0), column(0)] } };
  const { rows } = runPlan([scan, projection], [1], open, { timeZoneName: "Europe/Berlin" });
  assert.equal(rows, [[String(packed)]]);
});

test("a page ends after enough rows or groups, and says whether there is more", () => {
  const many = tableOf(Array.from({ length: 500 }, (_, i) => [i, i % 7]));
  const page = runPlan([tableScan(2)], [2], arraySource(many), { pagingSize: 100 });
  assert.ok(page.hasMore && page.rows.length >= 100 && page.rows.length < 500);
  const last = runPlan([tableScan(2)], [2], arraySource(many.slice(0, 50)), { pagingSize: 100 });
  assert.is(last.hasMore, false);
  const groups = grouped([aggregate(ExprType.Count, 0)], [column(0)]);
  const some = runPlan([tableScan(2), groups], [0], arraySource(many, 50), { pagingSize: 100 });
  assert.ok(some.hasMore);
  assert.is(some.rows.length, 100);
  // What does not fit a page is ordered by the client.
  const passed = runPlan([tableScan(2), topN(200, 1)], [2], arraySource(many), { pagingSize: 100 });
  assert.equal(passed.rows[0], ["1"]);
  assert.ok(passed.hasMore);
});

test("summaries come for each executor, in the order of the plan and without ids", () => {
  const plan = [tableScan(2), selection(greater(0, 1)), limit(1)].map((each) => ({ ...each, executorId: "" }));
  const { executionSummaries } = runPlan(plan, [2], arraySource(PAIRS), { collectExecutionSummaries: true }).response;
  const [scanned = 0, selected = 0, ...limited] = executionSummaries.map((each) => Number(each.numProducedRows));
  assert.ok(scanned >= selected && selected >= 1);
  assert.equal(limited, [1]);
  for (const each of executionSummaries)
    assert.not(Object.hasOwn(each, "executorId"), "TiDB would take the store for TiFlash");
});

test("lookups that cannot run are refused by name", () => {
  const [index, table, lookUp] = lookUpPlan() as [tipb.IExecutor, tipb.IExecutor, tipb.IExecutor];
  const cases: readonly (readonly [tipb.IExecutor[], RegExp])[] = [
    [[indexScan(), lookUp], /one child executor, but got 0/],
    [[index, indexScan(), lookUp], /should be TableScan, but got TypeIndexScan/],
    [[index, table], /Invalid parent index: 2/],
    [[index, table, { tp: ExecType.TypeLimit, limit: {} }], /Children not handled/],
    [lookUpPlan(table, { keepOrder: true }), /does not support keep order/],
    [lookUpPlan(table, { indexHandleOffsets: [2] }), /needs one integer handle/],
    [lookUpPlan(), /exactly one intermediate output channel, but got 0/],
  ];
  for (const [plan, text] of cases) {
    const isRefusal = (error: unknown) => error instanceof PlanError && text.test(error.message);
    assert.throws(() => runPlan(plan, [0], arraySource([])), isRefusal, text.source);
  }
});

test("plans that cannot run are refused by name", () => {
  const refused = (plan: tipb.IExecutor[], offsets = [0]): string => {
    try {
      runPlan(plan, offsets, arraySource(PAIRS));
    } catch (error) {
      if (error instanceof PlanError) return error.message;
      throw error;
    }
    return "";
  };
  assert.match(refused([]), /no executors/);
  assert.match(refused([limit(1)]), /Unexpected first executor TypeLimit/);
  assert.match(refused([tableScan(1), tableScan(1)]), /Unexpected non-first executor TypeTableScan/);
  assert.match(refused([tableScan(1), { tp: ExecType.TypeSort }]), /Sort executor not implemented/);
  assert.match(refused([tableScan(1)], [7]), /Invalid output offset \(schema has 2 columns, access index 7\)/);
  assert.match(refused([tableScan(1), selection(column(5))]), /Invalid column offset/);
  const unknown = { tp: ExprType.ScalarFunc, sig: 9999, fieldType: INT, children: [] };
  assert.match(refused([tableScan(1), selection(unknown)]), /ScalarFunction \w+ is not supported/);
  assert.match(refused([tableScan(1), grouped([], [])]), /Aggregation expression is empty/);
  assert.match(refused([tableScan(1), topN(1, 0, false, { orderBy: [] })]), /Missing Top N column/);
  const blocked = grouped([aggregate(ExprType.GroupConcat, 0)], []);
  assert.match(refused([tableScan(1), blocked]), /blacklist aggr function GroupConcat/);
});

test.run();
