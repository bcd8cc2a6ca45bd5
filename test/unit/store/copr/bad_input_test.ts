/** Malformed plans and values end in typed errors, quickly and without much memory. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import type { tipb } from "../../../../src/format/pb/tipb/index.js";
import { StoredColumn, type ValueColumn } from "../../../../src/store/copr/datum/column.js";
import { RowReader } from "../../../../src/store/copr/datum/row.js";
import type { Value } from "../../../../src/store/copr/datum/value.js";
import { TimeZone } from "../../../../src/store/copr/datum/zone.js";
import { EvaluationError, PlanError } from "../../../../src/store/copr/errors.js";
import { buildExpr } from "../../../../src/store/copr/expr/build.js";
import { type Signature, signatureOf } from "../../../../src/store/copr/expr/signature.js";
import { fieldTypeOf, TYPE } from "../../../../src/store/copr/field_type.js";
import { decodeJson, encodeJson } from "../../../../src/store/copr/json/binary.js";
import type { JsonNode } from "../../../../src/store/copr/json/node.js";
import { parseJson } from "../../../../src/store/copr/json/text.js";
import { damaged } from "../../../support/copr/damage.js";
import { constantExpr, functionExpr, testContext } from "../../../support/copr/expressions.js";
import { RandomExpressions } from "../../../support/copr/random_expressions.js";
import { TIKV_FUNCTIONS } from "../../../support/copr/signatures.js";
import { testPrng } from "../../../support/seeds.js";

const isTyped = (error: unknown): boolean =>
  (error instanceof PlanError || error instanceof EvaluationError) && error.message !== "";

/** Returns the value of an expression without columns, or its typed error; others are thrown. */
function evaluate(expr: tipb.IExpr, columns: readonly ValueColumn[] = [], rows = [0]): Value | Error {
  try {
    const types = columns.map(({ type }) => type);
    return buildExpr(expr, types, testContext()).evaluate({ columns, rows })[0] as Value;
  } catch (error) {
    if (isTyped(error)) return error as Error;
    throw error;
  }
}

const TEXT = fieldTypeOf({ tp: TYPE.varString, collate: -46 });
const INT = fieldTypeOf({ tp: TYPE.longlong });
const text = (value: string): tipb.IExpr => constantExpr({ type: TEXT, value: utf8(value) });
const int = (value: number): tipb.IExpr => constantExpr({ type: INT, value });
const call = (name: string, ...children: tipb.IExpr[]): tipb.IExpr =>
  functionExpr({ name, args: [], type: name.endsWith("Sig") ? INT : TEXT }, children);

const DAMAGES = 1500;
/** No damaged plan may take more time of the CPU; waits on a busy machine do not count. */
const SLOW_MS = 2000;

function cpuMs(): number {
  const { system, user } = process.cpuUsage();
  return (system + user) / 1000;
}

test("damaged plans are refused, or answer something", () => {
  const prng = testPrng(1);
  const signatures = TIKV_FUNCTIONS.map(({ number }) => signatureOf(number) as Signature).filter(
    ({ args }) => !args.includes("vector"),
  );
  const random = new RandomExpressions(prng, signatures);
  let refused = 0;
  for (let i = 0; i < DAMAGES; i++) {
    const plan = random.plan(prng.pick(signatures), 1 + (i % 2));
    const expr = damaged(prng, prng.ratio(1, 2) ? plan.expr : damaged(prng, plan.expr));
    const begun = cpuMs();
    let answer: Value | Error;
    try {
      answer = evaluate(expr, plan.columns, [0, 1, 2]);
    } catch (error) {
      console.log(JSON.stringify(expr));
      throw error;
    }
    assert.ok(cpuMs() - begun < SLOW_MS, JSON.stringify(expr));
    if (answer instanceof Error) refused++;
  }
  assert.ok(refused > DAMAGES / 10 && refused < DAMAGES, `${refused} plans were refused`);
});

test("huge texts are not made", () => {
  for (const count of [2 ** 31, Number.MAX_SAFE_INTEGER]) {
    assert.is(evaluate(call("Repeat", text("abc"), int(count))), null);
    assert.is(evaluate(call("Lpad", text("abc"), int(count), text("x"))), null);
    assert.is(evaluate(call("RpadUTF8", text("abc"), int(count), text("x"))), null);
    assert.is(evaluate(call("Space", int(count))), null);
  }
});

test("deep expressions are refused", () => {
  let expr = int(1);
  for (let depth = 0; depth < 100_000; depth++) expr = call("BitNegSig", expr);
  assert.instance(evaluate(expr), PlanError);
});

test("hostile regular expressions end", () => {
  const begun = cpuMs();
  const answer = evaluate(call("RegexpLikeSig", text(`${"a".repeat(40)}!`), text("^(a+)+$")));
  assert.ok(answer === 0 || answer instanceof Error);
  assert.instance(evaluate(call("RegexpLikeSig", text("a"), text("("))), Error);
  assert.ok(cpuMs() - begun < SLOW_MS);
});

test("documents that are nested too deeply are none", () => {
  const deep = "[".repeat(100_000) + "]".repeat(100_000);
  assert.is(evaluate(call("JsonValidStringSig", text(deep))), 0);
});

test("damaged rows and documents are reported", () => {
  const prng = testPrng(2);
  const row = Buffer.from("800003000000010203020006000700616200000100ff", "hex");
  const document = encodeJson(parseJson('{"b": 2, "a": [1, "x"]}') as JsonNode);
  for (let i = 0; i < 5000; i++) {
    const bytes = Uint8Array.from(prng.ratio(1, 2) ? row : document);
    for (let n = 0; n <= i % 3; n++) bytes[prng.below(bytes.length)] = prng.below(256);
    const cut = bytes.subarray(0, prng.ratio(1, 2) ? bytes.length : prng.below(bytes.length));
    const types = [TYPE.varchar, TYPE.longlong, TYPE.decimal, TYPE.json, TYPE.datetime, TYPE.double];
    const columns = types.map((tp) => new StoredColumn(fieldTypeOf({ tp }), TimeZone.utc));
    try {
      decodeJson(cut);
    } catch (error) {
      assert.ok(isTyped(error), String(error));
    }
    try {
      const ids = types.map((_, at) => (at % 3) + 1);
      new RowReader(ids, columns, (column) => columns[column]?.pushNull()).read(cut);
      for (const column of columns) column.at(0);
    } catch (error) {
      assert.ok(isTyped(error), `${(error as Error).stack} ${Buffer.from(cut).toString("hex")}`);
    }
  }
});

test.run();
