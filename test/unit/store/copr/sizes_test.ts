/** Lists and depths whose size a request decides: none exhausts the stack, and constants cost nothing a row. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex } from "../../../../src/base/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { ValueColumn } from "../../../../src/store/copr/datum/column.js";
import { TimeZone } from "../../../../src/store/copr/datum/zone.js";
import { buildExpr } from "../../../../src/store/copr/expr/build.js";
import { EvaluationError, PlanError } from "../../../../src/store/copr/index.js";
import { decodeJson } from "../../../../src/store/copr/json/binary.js";
import { answerOf, int, json, TYPES, text } from "../../../support/copr/calls.js";
import {
  type Argument,
  columnExpr,
  constantExpr,
  functionExpr,
  testContext,
} from "../../../support/copr/expressions.js";
import { arraySource, runPlan, tableOf, tableScan } from "../../../support/copr/plans.js";

/** More arguments than a call of JavaScript takes. */
const MANY = 140_000;
const call = (name: string, children: readonly tipb.IExpr[]): tipb.IExpr =>
  functionExpr({ name, args: [], type: TYPES.int }, children);
const filter = (condition: tipb.IExpr): tipb.IExecutor => ({
  tp: tipb.ExecType.TypeSelection,
  selection: { conditions: [condition] },
});

function cpuMs(work: () => void): number {
  const before = process.cpuUsage();
  work();
  const { system, user } = process.cpuUsage(before);
  return (system + user) / 1000;
}

test("a long IN list is a set, also beside columns and NULL", () => {
  const evens = Array.from({ length: MANY }, (_, i) => constantExpr(int(2 * i)));
  const list = [columnExpr(0, TYPES.int), ...evens, columnExpr(1, TYPES.int)];
  const pairs = tableOf([
    [4, 0],
    [5, 5],
    [7, 0],
    [9, null],
    [null, 0],
  ]);
  const plan = [tableScan(2), filter(call("InInt", list))];
  assert.equal(runPlan(plan, [0], arraySource(pairs)).rows, [["4"], ["5"]]);

  const rows = Array.from({ length: 1024 }, (_, row) => row);
  const columns = [rows, rows.map((row) => (row === 3 ? null : -1))].map(
    (values) => new ValueColumn(TYPES.int, values, TimeZone.utc),
  );
  let evaluate = (): unknown[] => [];
  const building = cpuMs(() => {
    const node = buildExpr(call("InInt", list), [TYPES.int, TYPES.int], testContext());
    evaluate = () => node.evaluate({ columns, rows }).slice(0, 4);
  });
  // Going through the list for each row would cost some hundred times as much as building it once.
  const evaluating = cpuMs(() => assert.equal(evaluate(), [1, 0, 1, null]));
  assert.ok(evaluating < 3 * building, `${evaluating} ms against ${building} ms`);
});

test("every function with a list takes a long one", () => {
  const many = (arg: Argument): Argument[] => new Array<Argument>(MANY).fill(arg);
  const isConstant = (place: number): boolean => place > 0;
  for (const [name, type, args, expected] of [
    ["GreatestInt", TYPES.int, [int(1), ...many(int(2))], "2"],
    ["CaseWhenInt", TYPES.int, [...many(int(0)), int(7)], "7"],
    ["FieldInt", TYPES.int, [int(1), ...many(int(2)), int(1)], String(MANY + 1)],
    ["Concat", TYPES.text, many(text("x")), "x".repeat(MANY)],
  ] as const) {
    assert.ok(answerOf(name, type, args, { isConstant }) === expected, name);
  }
});

test("a list of many columns is evaluated in parts, for the right rows", () => {
  const pairs = tableOf(Array.from({ length: 700 }, (_, i) => [i, i % 100 === 0 ? i : -1]));
  const list = [columnExpr(0, TYPES.int), ...new Array(1000).fill(columnExpr(1, TYPES.int))];
  const { rows } = runPlan([tableScan(2), filter(call("InInt", list))], [0], arraySource(pairs));
  assert.equal(rows.join(), "0,100,200,300,400,500,600");
});

test("a result that no packet holds, and a plan of very many executors, are refused", () => {
  const megabytes = new Array<Argument>(100).fill(text("x".repeat(1 << 20)));
  assert.is(answerOf("Concat", TYPES.text, megabytes), "ERROR 1301");
  const plan = [tableScan(1), ...new Array(20_000).fill(filter(columnExpr(0, TYPES.int)))];
  assert.throws(
    () => runPlan(plan, [0], arraySource([])),
    (error: unknown) => error instanceof PlanError,
  );
});

test("documents as deep as TiDB stores them work with every function", () => {
  const depth = 9999;
  const arrays = (inner: string): string => "[".repeat(depth) + inner + "]".repeat(depth);
  const objects = (inner: string): string => '{"a": '.repeat(depth) + inner + "}".repeat(depth);
  const [array, object] = [json(arrays("1")), json(objects("1"))];
  for (const [name, type, args, expected] of [
    ["CastJsonAsString", TYPES.text, [object], objects("1")],
    ["JsonDepthSig", TYPES.int, [array], String(depth + 1)],
    ["JsonValidStringSig", TYPES.int, [text(arrays("[]"))], "1"],
    ["LTJson", TYPES.int, [array, json(arrays("2"))], "1"],
    ["EQJson", TYPES.int, [object, object], "1"],
    ["JsonContainsSig", TYPES.int, [array, json("1")], "1"],
    ["JsonExtractSig", TYPES.json, [object, text(`$${".a".repeat(depth)}`)], "1"],
    ["JsonExtractSig", TYPES.json, [object, text("$**.a**.a**.b")], "NULL"],
    ["JsonSetSig", TYPES.json, [array, text(`$${"[0]".repeat(5 * depth)}`), json("2")], arrays("2")],
    ["JsonMergeSig", TYPES.json, [object, object], objects("[1, 1]")],
    ["JsonMergePatchSig", TYPES.json, [object, json(objects("3"))], objects("3")],
  ] as const) {
    assert.ok(answerOf(name, type, args) === expected, name);
  }
});

test("a document that holds itself is damaged; long strings and deep patterns are no fault", () => {
  const loop = fromHex("03010000000d0000000300000000");
  assert.throws(
    () => decodeJson(loop),
    (error: unknown) => error instanceof EvaluationError,
  );
  assert.is(answerOf("JsonValidStringSig", TYPES.int, [text(`"${"x".repeat(12 << 20)}"`)]), "1");
  const pattern = text(`${"(".repeat(20_000)}a${")".repeat(20_000)}`);
  assert.is(answerOf("RegexpLikeSig", TYPES.int, [text("a"), pattern]), "ERROR 1139");
});

test.run();
