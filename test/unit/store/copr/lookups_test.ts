/** Lookups of rows by an index, among other executors: each entry becomes a row or goes back. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../../src/base/index.js";
import { keyFromRaw } from "../../../../src/format/codec/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import type { ReadLocalRows } from "../../../../src/store/copr/executors/source.js";
import { TYPE } from "../../../../src/store/copr/field_type.js";
import { int, TYPES } from "../../../support/copr/calls.js";
import { columnExpr, constantExpr } from "../../../support/copr/expressions.js";
import {
  arraySource,
  indexEntry,
  indexScan,
  intRow,
  lookUpPlan,
  type PlanOptions,
  rowKey,
  rowsOf,
  runPlan,
  tableScan,
} from "../../../support/copr/plans.js";
import {
  aggregate,
  call,
  descending,
  grouped,
  limitBy,
  project,
  topBy,
  where,
} from "../../../support/copr/typed_table.js";

/** In the order of the index, whose values count from 0. */
const HANDLES = [9, -3, 40, 2, 41, 5];
const ENTRIES = HANDLES.map((handle, value) => indexEntry(value, handle));
/** This store has the rows below 40. Their column is ten times the handle. */
const LOCAL = new Map(
  HANDLES.filter((handle) => handle < 40).map((handle) => [toHex(rowKey(handle)), intRow([10 * handle])]),
);
const readLocal: ReadLocalRows = (keys) =>
  keys.map((key) => {
    const value = LOCAL.get(toHex(key));
    return value && { key: keyFromRaw(key), value, commitTs: 7n };
  });

const [VALUE, HANDLE] = [columnExpr(0, TYPES.int), columnExpr(1, TYPES.int)];

function run(plan: readonly tipb.IExecutor[], options: PlanOptions = {}) {
  const executorIdx = plan.findIndex(({ indexLookup }) => indexLookup != null);
  const intermediateOutputChannels = [{ executorIdx, outputOffsets: [1] }];
  return runPlan(plan, [0], arraySource(ENTRIES), {
    intermediateOutputChannels,
    readLocal,
    ...options,
  });
}

/** Returns the first column of the rows, and the handles that go back. */
function outcome(plan: readonly tipb.IExecutor[], options: PlanOptions = {}): string[] {
  const { response, rows } = run(plan, options);
  const chunks = response.intermediateOutputs[0]?.chunks ?? [];
  return [rows.join(), chunks.flatMap(({ rowsData }) => rowsOf(rowsData as Uint8Array, 1)).join()];
}

/** Returns a lookup with an executor between it and the index. */
const overIndex = (executor: tipb.IExecutor): tipb.IExecutor[] => [
  indexScan(),
  { parentIdx: 3, ...executor },
  ...lookUpPlan().slice(1),
];

test("executors below a lookup choose entries, and those above it see only the rows", () => {
  const isPositive = call("GTInt", TYPES.int, HANDLE, constantExpr(int(0)));
  const sum = call("PlusInt", TYPES.int, VALUE, HANDLE);
  const cases: readonly (readonly [tipb.IExecutor[], rows: string, left: string])[] = [
    [lookUpPlan(), "-30,20,50,90", "40,41"],
    [overIndex(limitBy({ limit: 3 })), "-30,90", "40"],
    [overIndex(limitBy({ limit: 0 })), "", ""],
    [overIndex(where(isPositive)), "20,50,90", "40,41"],
    [overIndex(topBy({ limit: 3, orderBy: [descending(HANDLE)] })), "90", "41,40"],
    [[...lookUpPlan(), where(isPositive), project(sum)], "22,55,99", "40,41"],
    [[...lookUpPlan(), grouped([aggregate("SumInt", VALUE)])], "130", "40,41"],
    [lookUpPlan(tableScan(0, { columns: [{ columnId: -5, tp: TYPE.longlong }] })), "7,7,7,7", "40,41"],
  ];
  for (const [plan, ...expected] of cases) assert.equal(outcome(plan), expected);
});

test("an unsigned handle above the largest signed one finds its row", () => {
  const columns = [
    { columnId: 1, tp: TYPE.longlong },
    { columnId: 9, tp: TYPE.longlong, flag: 32, pkHandle: true },
  ];
  const index = { ...indexScan(), parentIdx: 2, idxScan: { columns } };
  assert.equal(outcome([index, ...lookUpPlan().slice(1)]), ["20,50,90,-30", "40,41"]);
});

test("all entries go back with pages, with a budget of keys, and from a clustered table", () => {
  const all = ["", HANDLES.join()];
  assert.equal(outcome(lookUpPlan(), { pagingSize: 100 }), all);
  assert.equal(outcome(lookUpPlan(), { budget: { keys: 100 } }), all);
  assert.equal(outcome(lookUpPlan(tableScan(1, { primaryColumnIds: [1] }))), all);
  assert.equal(outcome(lookUpPlan(), { budget: { bytes: 1 } }), outcome(lookUpPlan()));
});

test("entries that go back fill a page", () => {
  const entries = Array.from({ length: 200 }, (_, i) => indexEntry(i, i));
  const intermediateOutputChannels = [{ executorIdx: 2, outputOffsets: [1] }];
  const options = { intermediateOutputChannels, readLocal, pagingSize: 32 };
  const { hasMore, response } = runPlan(lookUpPlan(), [0], arraySource(entries), options);
  const [chunk] = response.intermediateOutputs[0]?.chunks ?? [];
  assert.equal([hasMore, rowsOf(chunk?.rowsData as Uint8Array, 1).length], [true, 32]);
});

test("rows and entries each have their own encoding, and each executor its summary", () => {
  const { TypeChunk, TypeDefault } = tipb.EncodeType;
  const sets = tableScan(0, { columns: [{ columnId: 1, tp: TYPE.set }] });
  const { response } = run(lookUpPlan(sets), { encodeType: TypeChunk });
  assert.equal([response.encodeType, response.intermediateOutputs[0]?.encodeType], [TypeDefault, TypeChunk]);
  const counted = run(overIndex(limitBy({ limit: 3 })), { collectExecutionSummaries: true });
  assert.equal(
    counted.response.executionSummaries.map(({ numProducedRows }) => Number(numProducedRows)),
    [3, 3, 2, 2],
  );
});

test.run();
