/**
 * Expressions that TiDB's own evaluator has computed (coprocessor.tsv), over constants and over columns.
 * Where TiKV answers otherwise, the last column of a row says so, and TiKV's answer counts.
 */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { tipb } from "../../src/format/pb/tipb/index.js";
import { ValueColumn } from "../../src/store/copr/datum/column.js";
import type { Value } from "../../src/store/copr/datum/value.js";
import { TimeZone } from "../../src/store/copr/datum/zone.js";
import { EvaluationError } from "../../src/store/copr/errors.js";
import { buildExpr } from "../../src/store/copr/expr/build.js";
import {
  columnExpr,
  constantExpr,
  functionExpr,
  parseExpression,
  printValue,
  testContext,
} from "../support/copr/expressions.js";

const FILE = new URL("../../../../test/compat/coprocessor.tsv", import.meta.url);
const ROWS = readFileSync(FILE, "utf8")
  .trim()
  .split("\n")
  .map((line) => line.split("\t") as [string, string, string, string])
  .filter(([kind]) => kind === "expression");

/** TiKV never hears of the strict mode, and so answers as in a SELECT. */
const isStrict = (input: string): boolean => input.includes("{insert, strict}");

/** What TiKV answers, when a row says that it differs. */
function answerOfTikv(expected: string, source: string): string {
  const [, note] = /TiKV v8\.5\.7 \(read, not run\): (.*)$/.exec(source) ?? [];
  if (note === undefined) return expected;
  if (note.startsWith("NULL")) return `NULL${note.includes("1583") ? " | 1583" : ""}`;
  if (note.startsWith("same value")) return expected.replace("8031", "1105");
  return note.replace(/,.*/, "");
}

/**
 * Texts of errors and warnings differ between TiDB and TiKV; their codes do not. Numbers and texts are
 * spelled as JavaScript does.
 */
function spelled(text: string): string {
  const [value = "", ...rest] = text
    .replace(/(warning )?\[\w+:(\d+)\].*$/, "$2")
    .trim()
    .split(" | ");
  const given = value
    .replace(/^real (.*)$/, (_, number) => `real ${Object.is(Number(number), -0) ? "-0" : Number(number)}`)
    .replace(/^string (".*")$/s, (_, quoted) => {
      return `string ${JSON.stringify(JSON.parse(quoted.replace(/\\x/g, "\\u00")))}`;
    });
  return [given, ...rest].join(" | ");
}

function run(
  expr: tipb.IExpr,
  columns: readonly ValueColumn[],
  type: ReturnType<typeof parseExpression>["type"],
): string {
  const ctx = testContext();
  try {
    const node = buildExpr(
      expr,
      columns.map((column) => column.type),
      ctx,
    );
    const [value] = node.evaluate({ columns, rows: [0] }) as [Value];
    const warning = ctx.warnings[0];
    return printValue(value, type) + (warning === undefined ? "" : ` | ${warning.code}`);
  } catch (error) {
    if (error instanceof EvaluationError) return `ERROR ${error.code}`;
    throw error;
  }
}

for (const [, input, expected, source] of ROWS) {
  if (isStrict(input)) continue;
  test(input, () => {
    const expression = parseExpression(input);
    const { args, type } = expression;
    const wanted = spelled(answerOfTikv(expected, source));
    assert.is(
      run(
        functionExpr(
          expression,
          args.map((arg) => constantExpr(arg)),
        ),
        [],
        type,
      ),
      wanted,
      "constants",
    );
    const columns = args.map((arg) => new ValueColumn(arg.type, [arg.value], TimeZone.utc));
    // The unit of an interval is always a constant.
    const isUnit = (place: number): boolean => /^(Add|Sub)Date/.test(input) && place === 2;
    const refs = args.map((arg, place) => (isUnit(place) ? constantExpr(arg) : columnExpr(place, arg.type)));
    assert.is(run(functionExpr(expression, refs), columns, type), wanted, "columns");
  });
}

test.run();
