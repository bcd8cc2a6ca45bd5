/** Pages: whatever the executors hold when a page is full, the pages together lose no row. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { defaultFieldType, TYPE } from "../../../../src/store/copr/field_type.js";
import type { OpenPairs } from "../../../../src/store/copr/index.js";
import { columnExpr } from "../../../support/copr/expressions.js";
import { arraySource, INT, runPlan, tableOf, tableScan } from "../../../support/copr/plans.js";

const { ExecType, ExprType } = tipb;
type Row = (string | null)[];

const ROWS = 2300;
/** Runs of three equal values, and values in no order. */
const PAIRS = tableOf(Array.from({ length: ROWS }, (_, i) => [Math.floor(i / 3), (i * 7) % 307]));

const column = (offset: number): tipb.IExpr => columnExpr(offset, defaultFieldType(TYPE.longlong));
const countBy = (tp: number, offset: number): tipb.IExecutor => ({
  tp,
  aggregation: {
    aggFunc: [{ tp: ExprType.Count, children: [column(0)], fieldType: INT }],
    groupBy: [column(offset)],
  },
});
const partitionBy = [{ expr: column(0) }];
const FIRST_OF_EACH = {
  tp: ExecType.TypeTopN,
  topN: { limit: 1, partitionBy, orderBy: [{ expr: column(1) }] },
};
const PROJECTION = { tp: ExecType.TypeProjection, Projection: { exprs: [column(0), column(1)] } };

/** Asks page by page, each after the last pair that the one before has read. */
function pagesOf(executors: tipb.IExecutor[], pagingSize: number, slice: number): Row[][] {
  const pages: Row[][] = [];
  let read = 0;
  const open: OpenPairs = (options) => {
    const source = arraySource(PAIRS.slice(read), slice)(options);
    return {
      get isDrained() {
        return source.isDrained;
      },
      next: (count) => {
        const pairs = source.next(count);
        read += pairs.length;
        return pairs;
      },
    };
  };
  for (;;) {
    const { hasMore, rows } = runPlan([tableScan(2), ...executors], [0, 1], open, { pagingSize });
    pages.push(rows);
    if (!hasMore) return pages;
  }
}

/** Joins rows by one column, as TiDB's last stage does. */
const merged =
  (by: 0 | 1, join: (a: number, b: number) => number) =>
  (rows: Row[]): [string, number][] => {
    const all = new Map<string, number>();
    for (const row of rows) {
      const [key, value] = [String(row[by]), Number(row[1 - by])];
      all.set(key, all.has(key) ? join(all.get(key) as number, value) : value);
    }
    return [...all].sort();
  };
const counts = merged(1, (a, b) => a + b);
const keys = (rows: Row[]): unknown => counts(rows).map(([key]) => key);

const PLANS: Readonly<Record<string, [tipb.IExecutor[], (rows: Row[]) => unknown]>> = {
  "a projection": [[PROJECTION], (rows) => rows],
  "groups by hash": [[countBy(ExecType.TypeAggregation, 1)], counts],
  "groups in order": [[countBy(ExecType.TypeStreamAgg, 0)], counts],
  "a projection of groups": [[countBy(ExecType.TypeAggregation, 0), PROJECTION], counts],
  "the first row of each partition": [[FIRST_OF_EACH], merged(0, Math.min)],
  "a limit for each partition": [
    [{ tp: ExecType.TypeLimit, limit: { limit: 1, partitionBy } }],
    merged(0, (first) => first),
  ],
  "groups of first rows": [[FIRST_OF_EACH, countBy(ExecType.TypeAggregation, 0)], keys],
  "groups of groups": [[countBy(ExecType.TypeStreamAgg, 0), countBy(ExecType.TypeAggregation, 1)], keys],
  "the last group": [
    [
      countBy(ExecType.TypeAggregation, 0),
      { tp: ExecType.TypeTopN, topN: { limit: 1, orderBy: [{ expr: column(1), desc: true }] } },
    ],
    (rows) => Math.max(...rows.map(([, key]) => Number(key))),
  ],
};

for (const [title, [executors, merge]] of Object.entries(PLANS)) {
  test(`${title}: pages of any size give the whole answer`, () => {
    const whole = merge(pagesOf(executors, 0, ROWS).flat());
    for (const size of [2, 33, 128, 1024]) {
      for (const slice of [100, ROWS]) {
        const pages = pagesOf(executors, size, slice);
        assert.equal(merge(pages.flat()), whole, `pages of ${size}, slices of ${slice}`);
        if (size <= 128) assert.ok(pages.length > 1, `pages of ${size} end`);
      }
    }
  });
}

test("a limit that is reached asks for no further page", () => {
  const limit = { tp: ExecType.TypeLimit, limit: { limit: 5 } };
  for (const below of [PROJECTION, countBy(ExecType.TypeAggregation, 0)]) {
    assert.equal(
      pagesOf([below, limit], 128, ROWS).map(({ length }) => length),
      [5],
    );
  }
});

test("a limit over a filter reads growing batches, one over a scan no row too many", () => {
  const limit = { tp: ExecType.TypeLimit, limit: { limit: 1 } };
  const last = tableOf(Array.from({ length: ROWS }, (_, i) => [i === ROWS - 1 ? 1 : 0, i]));
  const filter = { tp: ExecType.TypeSelection, selection: { conditions: [column(0)] } };
  const found = runPlan([tableScan(2), filter, limit], [1], arraySource(last));
  assert.equal(found.rows, [[String(ROWS - 1)]]);
  assert.ok(found.steps < 20, `${found.steps} batches`);
  const seven = [tableScan(2), { ...limit, limit: { limit: 7 } }];
  const { response } = runPlan(seven, [1], arraySource(last, 2), {
    collectExecutionSummaries: true,
  });
  assert.is(Number(response.executionSummaries[0]?.numProducedRows), 7);
});

test("a limit of 0 has no rows, also under a projection", () => {
  for (const nothing of [
    { tp: ExecType.TypeLimit, limit: { limit: 0 } },
    { tp: ExecType.TypeLimit, limit: { limit: 0, truncateKeyExpr: [column(0)] } },
    { ...FIRST_OF_EACH, topN: { ...FIRST_OF_EACH.topN, limit: 0 } },
  ]) {
    assert.equal(pagesOf([nothing, PROJECTION], 0, ROWS), [[]]);
  }
});

test("a budget of keys ends a page only beyond it, and no client may keep that page", () => {
  const plan = [tableScan(2), countBy(ExecType.TypeAggregation, 1)];
  const within = (keys: number): unknown => {
    const { hasMore, isRepeatable, rows } = runPlan(plan, [0], arraySource(PAIRS, 100), {
      budget: { keys },
    });
    return [rows.reduce((sum, [count]) => sum + Number(count), 0), hasMore, isRepeatable];
  };
  // TiDB fails a statement that has read more keys than its budget. It takes any other answer as whole.
  assert.equal(within(199), [200, true, false]);
  assert.equal(within(200), [300, true, false]);
  assert.equal(within(ROWS), [ROWS, false, true]);
});

test.run();
