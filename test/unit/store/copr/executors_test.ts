/** Each executor over values of each type: signs, collations, enums, bit strings, sets, vectors. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex, utf8 } from "../../../../src/base/index.js";
import { fromBigInt } from "../../../../src/format/pb/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { fieldTypeOf, TYPE } from "../../../../src/store/copr/field_type.js";
import { PlanError } from "../../../../src/store/copr/index.js";
import { decimal, int, json, real, TYPES, text, vector } from "../../../support/copr/calls.js";
import { COLLATIONS, columnExpr, constantExpr } from "../../../support/copr/expressions.js";
import {
  aggregate,
  ascending,
  call,
  descending,
  grouped,
  limitBy,
  project,
  TypedTable,
  topBy,
  where,
} from "../../../support/copr/typed_table.js";

const { EncodeType, ExecType, ExprType } = tipb;
const [HALF, MOST] = [2n ** 63n, 2n ** 64n - 1n];
const COLOR = fieldTypeOf({ tp: TYPE.enum, collate: -45, elems: ["red", "Green", "blue"] });
const MASK = fieldTypeOf({ tp: TYPE.bit, flag: 32, flen: 10 });
const POINTS = [[1, 2], [0, 0], null, [1, 2], [3, 0], [-1, 0], [2, 2]];

const TABLE = new TypedTable({
  small: [TYPES.int, [3, null, -2, 3, null, 8, -2]],
  large: [TYPES.uint, [MOST, 7, HALF, null, HALF - 1n, 0, 7]],
  ratio: [TYPES.real, [0.5, null, -0, 0, 2.25, -4, 0.5]],
  color: [COLOR, [2, 1, null, 3, 2, 0, 1]],
  mask: [MASK, [513, 2, null, 513, 0, 1023, 2]],
  point: [vector().type, POINTS.map((floats) => floats && vector(...floats).value)],
  tags: [fieldTypeOf({ tp: TYPE.set, elems: ["a", "b", "c"] }), [1, 3, 0, null, 5, 1, 2]],
  note: [TYPES.text, ["1.5", null, "-4", "10", null, "0.5", "0"].map((each) => (each === null ? null : utf8(each)))],
  document: [TYPES.json, ['{"k": "x"}', "[]", '{"k": 2}'].map((each) => json(each).value)],
});
const { color, document, id, large, mask, note, point, ratio, small, tags } = TABLE.columns;

const number = (value: number): tipb.IExpr => constantExpr(int(value));
const nullOf = (type = TYPES.int): tipb.IExpr => constantExpr({ type, value: null });
const plus = (a: tipb.IExpr, b: tipb.IExpr): tipb.IExpr => call("PlusInt", TYPES.int, a, b);
const count = (argument = number(1)): tipb.IExpr => aggregate("Count", argument, TYPES.int);
const top = (limit: number, ...orderBy: tipb.IByItem[]): tipb.IExecutor => topBy({ limit, orderBy });
/** It is out of range in the first row, and in no other. */
const OVERFLOW = call("PlusInt", TYPES.uint, large, number(1));
const NO_ROWS = where(number(0));

/** The executors above the scan, and their answer. It has as many columns as are expected. */
type Case = readonly [executors: readonly tipb.IExecutor[], expected: string];

function table(title: string, cases: readonly Case[]): void {
  test(title, () => {
    const answers = cases.map(([executors, expected]) => {
      const width = expected.startsWith("ERROR") ? 1 : expected.split("|")[0]?.split(" ").length;
      return TABLE.answer(executors, width);
    });
    assert.equal(
      answers,
      cases.map(([, expected]) => expected),
    );
  });
}

table("a selection takes constants, and evaluates nothing for rows that are gone", [
  [[where()], "1|2|3|4|5|6|7"],
  [[where(number(-1))], "1|2|3|4|5|6|7"],
  [[where(nullOf())], ""],
  [[where(ratio, small)], "1|6|7"],
  [[where(small, ratio)], "1|6|7"],
  [[where(OVERFLOW)], "ERROR 1690"],
  [[where(call("GTInt", TYPES.int, id, number(5)), OVERFLOW)], "6|7"],
  [[NO_ROWS, where(OVERFLOW)], ""],
]);

const BLUE = { tp: ExprType.MysqlEnum, val: fromHex("0000000000000003"), fieldType: COLOR };
const BITS_513 = { tp: ExprType.MysqlBit, val: fromHex("0201"), fieldType: MASK };
const IGNORING_CASE = { ...TYPES.int, collate: -45 };

table("conditions on enums and bit strings, with constants of their own types", [
  [[where(color)], "1|2|4|5|7"],
  [[where(mask)], "1|2|4|6|7"],
  [[where(call("EQString", IGNORING_CASE, color, constantExpr(text("GREEN"))))], "1|5"],
  [[where(call("LTString", IGNORING_CASE, BLUE, color))], "1|2|5|7"],
  [[where(call("LTInt", TYPES.int, color, BLUE))], "1|2|5|6|7"],
  [[where(call("InString", IGNORING_CASE, color, BLUE, constantExpr(text(""))))], "4|6"],
  [[where(call("LikeSig", IGNORING_CASE, color, constantExpr(text("%R%")), number(92)))], "1|2|5|7"],
  [[where(call("StringIsNull", TYPES.int, color))], "3"],
  [[where(call("EQInt", TYPES.int, mask, BITS_513))], "1|4"],
  [[where(call("InInt", TYPES.int, mask, BITS_513, number(0)))], "1|4|5"],
]);

const MEMBER = call("JsonExtractSig", TYPES.json, document, constantExpr(text("$.k")));
const FIRST_THREE = limitBy({ limit: 3 });

table("a projection repeats constants, and passes on columns that no expression can use", [
  [
    [where(ratio), project(number(9), nullOf(), plus(id, small), id)],
    "9 NULL 4 1|9 NULL NULL 5|9 NULL 14 6|9 NULL 5 7",
  ],
  [
    [FIRST_THREE, project(call("JsonUnquoteSig", TYPES.text, call("CastJsonAsString", TYPES.text, MEMBER)))],
    "x|NULL|2",
  ],
  [[FIRST_THREE, project(tags, id, tags)], "1 1 1|3 2 3|0 3 0"],
  [[where(small), project(tags, color, mask, plus(id, id)), FIRST_THREE], "1 2 513 2|0 NULL NULL 6|NULL 3 513 8"],
  [[project(id, OVERFLOW)], "ERROR 1690"],
  [[NO_ROWS, project(OVERFLOW)], ""],
]);

test("enums, bit strings and vectors leave in chunks; a set makes the answer one of rows", () => {
  const chunked = (...exprs: tipb.IExpr[]): tipb.SelectResponse => {
    const plan = [limitBy({ limit: 1 }), project(...exprs)];
    return TABLE.run(plan, exprs.length, { encodeType: EncodeType.TypeChunk }).response;
  };
  const column = (hex: string): string =>
    `01${"00".repeat(15)}${toHex(Uint8Array.of(hex.length / 2))}${"00".repeat(7)}${hex}`;
  const cells = [`0200000000000000${toHex(utf8("Green"))}`, "0201", "020000000000803f00000040"];
  const { chunks, encodeType } = chunked(color, mask, point);
  assert.is(encodeType, EncodeType.TypeChunk);
  assert.is(toHex(chunks[0]?.rowsData as Uint8Array), cells.map(column).join(""));
  assert.is(chunked(id, tags).encodeType, EncodeType.TypeDefault);
});

const DISTANCE = call("VecL2DistanceSig", TYPES.real, point, constantExpr(vector(3, 1)));

table("top n orders by several items, with NULL as the smallest value", [
  [[top(9, ascending(large), descending(id))], "4|6|7|2|5|3|1"],
  [[top(3, descending(large))], "1|3|5"],
  [[top(7, descending(small), ascending(ratio))], "6|4|1|3|7|2|5"],
  [[top(3, ascending(call("IntIsNull", TYPES.int, small)), descending(plus(small, id)))], "6|4|7"],
  [[top(4, ascending(ratio), descending(id))], "2|6|4|3"],
  [[top(2, ascending(number(1)), descending(id))], "7|6"],
  [[top(3, descending(mask), ascending(id))], "6|1|4"],
  [[top(4, descending(point), ascending(id))], "5|7|1|4"],
  [[top(3, ascending(DISTANCE))], "3|5|7"],
  [[project(id, DISTANCE, tags), top(1, descending(columnExpr(1, TYPES.real)))], `6 ${Math.sqrt(17)} 1`],
  [[NO_ROWS, top(3, ascending(id))], ""],
]);

test("top n of many batches keeps the first rows, in whatever order they come", () => {
  const rows = 3000;
  const places = Array.from({ length: rows }, (_, row) => (row * 1237) % rows);
  const many = new TypedTable({ place: [TYPES.int, places] });
  for (const by of [many.columns.place, many.columns.id]) {
    for (const limit of [1, 40, 1025]) {
      const got = many.run([top(limit, descending(by)), project(by)], 1).rows;
      const largest = by === many.columns.id ? rows : rows - 1;
      assert.equal(
        got.map(Number),
        Array.from({ length: limit }, (_, i) => largest - i),
      );
    }
  }
});

const THIRDS = [ascending(call("IntDivideInt", TYPES.int, id, number(3)))];
const BOTH = [call("IntIsNull", TYPES.int, small), call("IntIsNull", TYPES.int, color)].map(ascending);

table("partitions are runs of rows in which all their expressions are equal", [
  [[topBy({ limit: 2, partitionBy: THIRDS, orderBy: [descending(large)] })], "1|2|3|5|7|6"],
  [[topBy({ limit: 2, partitionBy: [ascending(number(1))], orderBy: [descending(id)] })], "7|6"],
  [[limitBy({ limit: 1, partitionBy: BOTH })], "1|2|3|4|5|6"],
  [[limitBy({ limit: 0, partitionBy: THIRDS })], ""],
]);

const NO_BOUND = fromBigInt(MOST);

table("the largest limit, by which SQL asks for all rows after an offset, passes all", [
  [[limitBy({ limit: NO_BOUND })], "1|2|3|4|5|6|7"],
  [[where(ratio), limitBy({ limit: NO_BOUND, truncateKeyExpr: [small] })], "1|5|6|7"],
  [[where(ratio), limitBy({ limit: NO_BOUND, partitionBy: THIRDS })], "1|5|6|7"],
  [[topBy({ limit: NO_BOUND, orderBy: [descending(id)] })], "7|6|5|4|3|2|1"],
]);

const extremes = (argument: tipb.IExpr): tipb.IExecutor =>
  grouped([aggregate("Min", argument), aggregate("Max", argument)]);
const bits = (argument: tipb.IExpr): tipb.IExecutor =>
  grouped((["Agg_BitAnd", "Agg_BitOr", "Agg_BitXor"] as const).map((name) => aggregate(name, argument, TYPES.uint)));
const ofReals = (name: "Avg" | "Sum" | "VarPop", argument: tipb.IExpr): tipb.IExpr =>
  aggregate(name, argument, TYPES.real);
const ONLY_NULLS = where(call("IntIsNull", TYPES.int, small));
const AS_TEXT = (offset: number): tipb.IExpr => call("VecAsTextSig", TYPES.text, columnExpr(offset, vector().type));

table("aggregates of constants, of nothing but NULL, and of each type", [
  [[grouped([count(), count(nullOf()), count(color), count(point), count(document)])], "7 0 6 6 3"],
  [[grouped([ofReals("Avg", constantExpr(real(1.5))), aggregate("Avg", nullOf(TYPES.decimal))])], "7 10.5 0 NULL"],
  [[ONLY_NULLS, grouped([aggregate("Avg", small, TYPES.decimal), aggregate("SumInt", small)])], "0 NULL NULL"],
  [[ONLY_NULLS, grouped([ofReals("VarPop", small), aggregate("Max", small)])], "0 NULL NULL NULL"],
  [[ONLY_NULLS, grouped([aggregate("First", ratio), aggregate("First", color)])], "NULL 1"],
  [[ONLY_NULLS, bits(small)], `${MOST} 0 0`],
  [[bits(small)], `0 ${MOST} 8`],
  [[bits(mask)], "0 1023 1023"],
  [[grouped([aggregate("Sum", large, TYPES.decimal), aggregate("SumInt", small)])], `${2n * MOST + 14n} 10`],
  [[grouped([ofReals("Sum", note), ofReals("Sum", mask), ofReals("Avg", color)])], "8 2053 6 9"],
  [[FIRST_THREE, grouped([ofReals("VarPop", note), ofReals("VarPop", color)])], "2 -2.5 7.5625 2 3 0.25"],
  [[extremes(large)], `0 ${MOST}`],
  [[extremes(mask)], "0 1023"],
  [[extremes(point), project(AS_TEXT(0), AS_TEXT(1))], "[-1,0] [3,0]"],
]);

table("groups by expressions, constants and each type, with or without functions", [
  [[grouped([], [small])], "3|NULL|-2|8"],
  [[grouped([count()], [number(4)])], "7 4"],
  [[grouped([count(ratio)], [plus(small, number(1)), number(4)])], "2 4 4|1 NULL 4|2 -1 4|1 9 4"],
  [[grouped([count()], [ratio])], "2|1|2|1|1"],
  [[grouped([count()], [color])], "2 2|2 1|1 NULL|1 3|1 0"],
  [[grouped([count()], [mask, color])], "1 513 2|2 2 1|1 NULL NULL|1 513 3|1 0 2|1 1023 0"],
  [[grouped([count()], [point])], "2|1|1|1|1|1"],
  [
    [
      grouped(
        [],
        BOTH.map(({ expr }) => expr ?? {}),
        ExecType.TypeStreamAgg,
      ),
    ],
    "0 0|1 0|0 1|0 0|1 0|0 0",
  ],
  [[NO_ROWS, grouped([count()], [number(4)])], ""],
  [[NO_ROWS, grouped([count()], [small], ExecType.TypeStreamAgg)], ""],
]);

const WORDS = ["b", "a ", "A", null, "a", "一", "啊", "B"];
/** The handles of those words in ascending order; equal words stand together. */
const RUNS: Readonly<Record<string, string>> = {
  binary: "4 3 8 5 2 1 6 7",
  utf8mb4_0900_bin: "4 3 8 5 2 1 6 7",
  utf8mb4_bin: "4 3 8 25 1 6 7",
  utf8mb4_general_ci: "4 235 18 6 7",
  utf8mb4_unicode_ci: "4 235 18 6 7",
  utf8mb4_0900_ai_ci: "4 35 2 18 6 7",
  gbk_bin: "4 3 8 25 1 7 6",
  gbk_chinese_ci: "4 235 18 7 6",
  gb18030_chinese_ci: "4 235 18 7 6",
};

for (const [collation, order] of Object.entries(RUNS)) {
  test(`${collation} decides orders, groups, partitions, ties and extremes`, () => {
    const type = { ...TYPES.text, collate: COLLATIONS[collation] as number };
    const words = new TypedTable({
      word: [type, WORDS.map((each) => (each === null ? null : utf8(each)))],
    });
    const { word } = words.columns;
    const runs = order.split(" ");
    const sorted = top(9, ascending(word), ascending(id));
    const handles = (some: readonly string[]): string => [...some.join("")].join("|");
    assert.is(words.answer([sorted]), handles(runs));

    const functions = [aggregate("First", id), count()];
    const groups = runs.map((run) => `${run[0]} ${run.length}`);
    for (const groupBy of [[word], [number(1), word]]) {
      assert.is(words.answer([grouped(functions, groupBy)], 2), groups.toSorted().join("|"));
      const inOrder = grouped(functions, groupBy, ExecType.TypeStreamAgg);
      assert.is(words.answer([sorted, inOrder], 2), groups.join("|"));
    }

    const partitionBy = [ascending(word)];
    const [firsts, lasts] = [runs.map((run) => run.charAt(0)), runs.map((run) => run.slice(-1))];
    assert.is(words.answer([sorted, limitBy({ limit: 1, partitionBy })]), handles(firsts));
    const last = topBy({ limit: 1, partitionBy, orderBy: [descending(id)] });
    assert.is(words.answer([sorted, last]), handles(lasts));
    const withTies = limitBy({ limit: 2, truncateKeyExpr: [word] });
    assert.is(words.answer([sorted, withTies]), handles(runs.slice(0, 2)));
    const [least, greatest] = [firsts[1], firsts.at(-1)].map((each) => WORDS[Number(each) - 1]);
    assert.is(words.answer([extremes(word)], 2), `${least} ${greatest}`);
  });
}

test("the flags of a request make a text that is cut nothing, a warning or an error", () => {
  const cut = call("CastStringAsInt", TYPES.int, constantExpr(text("6th")));
  const outcomes = [1, 2, 0].map((flags) => {
    const { response, rows } = TABLE.run([where(call("GTInt", TYPES.int, id, cut))], 1, { flags });
    return [rows.join(), response.warnings.length, response.error?.code];
  });
  assert.equal(outcomes, [
    ["7", 0, undefined],
    ["7", 1, undefined],
    ["", 0, 1292],
  ]);
});

test("a decimal leaves the store in nine words at most", () => {
  const [wide, tiny] = [`${"9".repeat(72)}.5`, `0.${"0".repeat(80)}7`];
  const decimals = new TypedTable({
    wide: [TYPES.decimal, [wide, wide].map((each) => decimal(each).value)],
    huge: [TYPES.decimal, [0, 1].map(() => decimal("9".repeat(81)).value)],
  });
  const sum = (argument: tipb.IExpr): string => decimals.answer([grouped([aggregate("Sum", argument)])]);
  assert.is(sum(decimals.columns.wide), `1${"9".repeat(72)}`);
  assert.is(sum(decimals.columns.huge), "ERROR 1690");

  const plan = [limitBy({ limit: 1 }), project(constantExpr(decimal(tiny)))];
  const [rows, chunk] = [EncodeType.TypeDefault, EncodeType.TypeChunk].map((encodeType) =>
    toHex(decimals.run(plan, 1, { encodeType }).response.chunks[0]?.rowsData as Uint8Array),
  );
  assert.is(rows, `06515180${"00".repeat(34)}07`);
  assert.is(chunk, `010000000000000000515100${"00".repeat(32)}07000000`);
});

test("arguments and results of the wrong type are refused by name", () => {
  const misdeclared = call("PlusInt", TYPES.text, id, id);
  const cases: readonly (readonly [tipb.IExecutor, RegExp])[] = [
    [where(call("PlusInt", TYPES.int, id)), /sig PlusInt with 1 arguments/],
    [where(call("PlusInt", TYPES.int, id, id, id)), /argument 3 of PlusInt/],
    [where(plus(id, ratio)), /argument 2 of PlusInt: real, not int/],
    [where(call("InInt", TYPES.int, id, id, note)), /argument 3 of InInt: string, not int/],
    [where(call("InInt", TYPES.int, id)), /sig InInt with 1 arguments/],
    [where(tags), /Unsupported type: 248/],
    [project(misdeclared), /computes int, but its field type is 253/],
    [grouped([], [misdeclared]), /computes int, but its field type is 253/],
    [grouped([aggregate("Max", misdeclared)]), /computes int, but its field type is 253/],
    [grouped([aggregate("First", misdeclared)]), /computes int, but its field type is 253/],
    [grouped([aggregate("SumInt", note, TYPES.int)]), /SumInt takes and returns integers/],
    [grouped([aggregate("SumInt", id, TYPES.real)]), /SumInt takes and returns integers/],
    [grouped([aggregate("Sum", note, TYPES.decimal)]), /Unexpected return field type 246/],
    [grouped([{ ...count(), children: [id, id] }]), /Expect 1 parameter, but got 2/],
  ];
  const unrefused = cases.filter(([executor, message]) => {
    try {
      TABLE.run([executor], 1);
      return true;
    } catch (error) {
      return !(error instanceof PlanError && message.test(error.message));
    }
  });
  assert.equal(
    unrefused.map(([, message]) => message.source),
    [],
  );
});

test.run();
