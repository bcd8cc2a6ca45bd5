/** An integer has one form, and a column from storage decodes only what is asked for. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { writeChunkColumn } from "../../../../src/store/copr/datum/chunk.js";
import { ValueColumn } from "../../../../src/store/copr/datum/column.js";
import { readDatum } from "../../../../src/store/copr/datum/datum.js";
import {
  DECIMAL_CHUNK_BYTES,
  encodeDecimal,
  parseDecimal,
  readDecimal,
  writeDecimalChunk,
} from "../../../../src/store/copr/datum/decimal.js";
import * as int from "../../../../src/store/copr/datum/integer.js";
import { parseTime } from "../../../../src/store/copr/datum/parse_time.js";
import type { Value } from "../../../../src/store/copr/datum/value.js";
import { ByteWriter } from "../../../../src/store/copr/datum/writer.js";
import { TimeZone } from "../../../../src/store/copr/datum/zone.js";
import { EvaluationError } from "../../../../src/store/copr/errors.js";
import { buildExpr } from "../../../../src/store/copr/expr/build.js";
import { type Signature, signatureOf } from "../../../../src/store/copr/expr/signature.js";
import { fieldTypeOf, isUnsigned, TYPE } from "../../../../src/store/copr/field_type.js";
import { columnExpr, testContext } from "../../../support/copr/expressions.js";
import { arraySource, INT, rowKey, runPlan, tableScan } from "../../../support/copr/plans.js";
import { RandomExpressions, type RandomPlan } from "../../../support/copr/random_expressions.js";
import { intCell, newRow } from "../../../support/copr/rows.js";
import { TIKV_FUNCTIONS } from "../../../support/copr/signatures.js";
import { testPrng } from "../../../support/seeds.js";

const EDGES = [0n, 1n << 31n, 1n << 32n, 1n << 53n, 1n << 63n, 1n << 64n].flatMap((edge) =>
  [edge - 1n, edge, edge + 1n].flatMap((value) => [value, -value]),
);
const PLANS_PER_FUNCTION = 3;
/** These keep the sign of an argument, which random plans do not give to the result as TiDB does. */
const KEEPS_SIGN = /^(Greatest|Least|IntAnyValue|Truncate)/;

/** The one form, found without the code under test. */
const formOf = (value: bigint): int.Int => (Number.isSafeInteger(Number(value)) ? Number(value) : value);

/** Object.is also tells -0 from 0. */
function isForm(value: Value, exact: bigint, what: string): void {
  if (!Object.is(value, formOf(exact))) assert.unreachable(`${what}: ${typeof value} ${value}`);
}

test("arithmetic gives a number exactly when the result is safe", () => {
  for (const a of EDGES) {
    const x = formOf(a);
    isForm(int.intOf(a), a, `${a}`);
    isForm(int.intOfNumber(-Number(a)), BigInt(-Number(a)), `the double -(${a})`);
    isForm(int.negate(x), -a, `-(${a})`);
    isForm(int.asI64(x), BigInt.asIntN(64, a), `${a} as i64`);
    isForm(int.asU64(x), BigInt.asUintN(64, a), `${a} as u64`);
    for (const b of EDGES) {
      const y = formOf(b);
      isForm(int.add(x, y), a + b, `${a} + ${b}`);
      isForm(int.subtract(x, y), a - b, `${a} - ${b}`);
      isForm(int.multiply(x, y), a * b, `${a} * ${b}`);
      if (b === 0n) continue;
      isForm(int.quotient(x, y), a / b, `${a} / ${b}`);
      isForm(int.remainder(x, y), a % b, `${a} % ${b}`);
    }
  }
});

test("bytes are read into the one form", () => {
  const bytes = Buffer.alloc(8);
  for (const edge of EDGES) {
    const [signed, unsigned] = [BigInt.asIntN(64, edge), BigInt.asUintN(64, edge)];
    bytes.writeBigUInt64LE(unsigned);
    isForm(int.readIntLe(bytes, 0, 8, true), unsigned, `u64 ${unsigned}`);
    isForm(int.readIntLe(bytes, 0, 8, false), signed, `i64 ${signed}`);
    bytes.writeBigUInt64BE(unsigned);
    isForm(int.readIntBe(bytes, 0, false), unsigned, `key ${unsigned}`);
    isForm(int.readIntBe(bytes, 0, true), unsigned - (1n << 63n), `flipped key ${unsigned}`);
  }
});

/** Returns the results of the rows that have one. */
function resultsOf({ columns, expr, flags, rows }: RandomPlan): Value[] {
  const types = columns.map(({ type }) => type);
  return Array.from({ length: rows }, (_, row) => {
    try {
      const node = buildExpr(expr, types, testContext(flags, TimeZone.utc));
      return node.evaluate({ columns, rows: [row] })[0] as Value;
    } catch (error) {
      if (error instanceof EvaluationError) return null;
      throw error;
    }
  }).filter((value) => value !== null);
}

test("every function that returns integers returns the one form, in the range of its type", () => {
  const signatures = TIKV_FUNCTIONS.map(({ number }) => signatureOf(number) as Signature).filter(
    ({ args, result }) => result === "int" && !args.includes("vector"),
  );
  const random = new RandomExpressions(testPrng(1), signatures);
  let bigints = 0;
  for (const signature of signatures) {
    for (let i = 0; i < PLANS_PER_FUNCTION; i++) {
      const plan = random.plan(signature, 1);
      const wrap = isUnsigned(fieldTypeOf(plan.expr.fieldType)) ? BigInt.asUintN : BigInt.asIntN;
      for (const value of resultsOf(plan)) {
        const exact = BigInt(value as int.Int);
        isForm(value, KEEPS_SIGN.test(signature.name) ? exact : wrap(64, exact), signature.name);
        if (typeof value === "bigint") bigints++;
      }
    }
  }
  assert.ok(bigints > 0, "the rows reach beyond 2^53");
});

test("a cell that nobody asks for is not decoded: its damage does not show", () => {
  const noInteger = Uint8Array.of(1, 2, 3);
  const pairs = [
    {
      key: rowKey(1),
      value: newRow([
        [1, intCell(0)],
        [2, noInteger],
      ]),
    },
    {
      key: rowKey(2),
      value: newRow([
        [1, intCell(1)],
        [2, intCell(7)],
      ]),
    },
  ];
  const firstIsTrue = {
    tp: tipb.ExecType.TypeSelection,
    selection: { conditions: [columnExpr(0, fieldTypeOf(INT))] },
  };
  const run = (...more: tipb.IExecutor[]) => runPlan([tableScan(2), ...more], [0, 1], arraySource(pairs));
  assert.equal(run(firstIsTrue).rows, [["1", "7"]]);
  assert.match(run().response.error?.msg ?? "", /an integer of 3 bytes/);
});

test("a result has the kind of time that its column declares, in rows and in chunks", () => {
  const zone = TimeZone.named("Asia/Kathmandu");
  for (const tp of [TYPE.datetime, TYPE.timestamp]) {
    const type = fieldTypeOf({ tp });
    const [datetime, timestamp] = (["datetime", "timestamp"] as const).map((kind) => {
      const column = new ValueColumn(type, [parseTime("2020-01-02 03:04:05", kind, 0, zone) ?? null], zone);
      const [row, chunk] = [new ByteWriter(), new ByteWriter()];
      column.writeDatum(row, 0);
      writeChunkColumn(chunk, column, [0]);
      return { read: String(readDatum(row.finish(), 0, type, zone)), chunk: chunk.finish() };
    });
    assert.equal(timestamp, datetime);
    assert.is(timestamp?.read, "2020-01-02 03:04:05");
  }
});

test("a chunk counts the digits of a stored decimal as TiDB does when it reads one", () => {
  for (const [text, precision, frac, expected] of [
    ["7.5", 20, 2, [9, 7, 500_000_000]],
    ["7.5", 6, 2, [4, 7, 500_000_000]],
    ["-0.25", 6, 2, [0, 250_000_000, 0]],
    ["0", 10, 0, [1, 0, 0]],
    ["3000000004", 12, 0, [12, 3, 4]],
    ["7.5", 65, 30, [9, 7, 500_000_000]],
    ["0.25", 65, 30, [0, 250_000_000, 0]],
  ] as const) {
    const { value } = readDecimal(encodeDecimal(parseDecimal(text).value, precision, frac), 0);
    const view = new DataView(new ArrayBuffer(DECIMAL_CHUNK_BYTES));
    writeDecimalChunk(view, 0, value);
    const got = [view.getUint8(0), view.getUint32(4, true), view.getUint32(8, true)];
    assert.equal(got, expected, `${text} in decimal(${precision}, ${frac})`);
  }
});

test.run();
