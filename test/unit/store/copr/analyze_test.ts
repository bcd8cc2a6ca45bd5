/** ANALYZE requests over rows in memory: what is counted, and in which form values are hashed. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, fromHex, toHex, utf8 } from "../../../../src/base/index.js";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { TYPE } from "../../../../src/store/copr/field_type.js";
import { type OpenPairs, openAnalyze, PlanError } from "../../../../src/store/copr/index.js";
import { h1, h2, murmur3 } from "../../../../src/store/copr/statistics/murmur3.js";
import { arraySource, clusteredKey, indexKey, intDatum, rowKey, textDatum } from "../../../support/copr/plans.js";
import { intCell, newRow } from "../../../support/copr/rows.js";
import { seedOf } from "../../../support/seeds.js";

const { AnalyzeType } = tipb;
const SEED = seedOf(1);

function analyzed(request: tipb.IAnalyzeReq, open: OpenPairs): Uint8Array {
  const run = openAnalyze(tipb.AnalyzeReq.decode(tipb.AnalyzeReq.encode(request).finish()), {
    open,
    seed: BigInt(SEED),
  });
  while (!run.step());
  return run.response();
}

function hashOf(bytes: Uint8Array): readonly [bigint, bigint] {
  murmur3(bytes);
  const whole = ({ high, low }: typeof h1): bigint => (BigInt(high >>> 0) << 32n) + BigInt(low >>> 0);
  return [whole(h1), whole(h2)];
}

const ROWS = 1500;
const PRICE = "0602800c22";
/** The handle; -1, 0, 1 and NULL in turn; two spellings of one text, and NULL; a decimal(6,2). */
const COLUMNS = [
  { columnId: 9, tp: TYPE.longlong, pkHandle: true },
  { columnId: 1, tp: TYPE.longlong },
  { columnId: 2, tp: TYPE.varchar, collation: -45 },
  { columnId: 3, tp: TYPE.decimal },
];
const PAIRS = Array.from({ length: ROWS }, (_, i) => ({
  key: rowKey(i),
  value: newRow([
    [1, i % 4 === 3 ? null : intCell((i % 4) - 1)],
    [2, [utf8("a"), utf8("A  "), null][i % 3] ?? null],
    [3, fromHex(PRICE)],
  ]),
}));

function sampled(more: tipb.IAnalyzeColumnsReq): tipb.IRowSampleCollector {
  const colReq = { columnsInfo: COLUMNS, sketchSize: 100, ...more };
  const response = analyzed({ tp: AnalyzeType.TypeFullSampling, colReq }, arraySource(PAIRS, 700));
  return tipb.AnalyzeColumnsResp.decode(response).rowCollector ?? {};
}

test("full sampling counts NULLs, sizes and different values of columns and of groups", () => {
  const columnGroups = [{ columnOffsets: [2] }, { columnOffsets: [1, 2] }];
  const { count, fmSketch, nullCounts, totalSize } = sampled({ columnGroups, sampleRate: 0.1 });
  assert.is(Number(count), ROWS);
  assert.equal(nullCounts?.map(Number), [0, 375, 500, 0, 500, 0]);
  assert.equal(totalSize?.map(Number), [12_000, 9000, 3000, 7500, 3000, 12_000]);
  const hashes = (fmSketch ?? []).map(({ hashset }) => (hashset ?? []).map(toBigInt));
  assert.equal(
    hashes.slice(1).map(({ length }) => length),
    [3, 1, 1, 1, 8],
  );
  assert.equal(hashes[2], [hashOf(fromHex("0041"))[0]], "a text by its sort key");
  assert.ok(hashes[5]?.includes(hashOf(concatBytes(intDatum(-1), fromHex("00")))[0]), "NULL in a group");
  const mask = toBigInt(fmSketch?.[0]?.mask ?? 0);
  const kept = PAIRS.map((_, i) => hashOf(intDatum(i))[0]).filter((hash) => (hash & mask) === 0n);
  assert.equal(hashes[0]?.toSorted(), kept.toSorted());
  assert.ok(kept.length > 30 && kept.length <= 100);
});

test("a sample has whole rows as they are stored: all, a share, or a number with weights", () => {
  const all = sampled({ sampleRate: 1 }).samples ?? [];
  assert.is(all.length, ROWS);
  assert.equal(all[1201]?.row?.map(toHex), [toHex(intDatum(1201)), toHex(intDatum(0)), "0206412020", `06${PRICE}`]);
  assert.ok(Math.abs((sampled({ sampleRate: 0.2 }).samples?.length ?? 0) - 300) < 90);
  const weights = sampled({ sampleSize: 20, sampleRate: 1 }).samples?.map(({ weight }) => String(weight));
  assert.is(new Set(weights).size, 20);
});

test("a sample has each type in the datum by which TiDB looks its values up", () => {
  const wide = (flag: string, hex: string): string => flag + hex.padStart(16, "0");
  const vector = "010000000000803f";
  const cases: readonly (readonly [tipb.IColumnInfo, cell: string | undefined, datum: string])[] = [
    [{ tp: TYPE.year, flag: 96 }, "ef07", toHex(intDatum(2031))],
    [{ tp: TYPE.tiny, flag: 32 }, "fe", wide("04", "fe")],
    [{ tp: TYPE.tiny }, "fe", toHex(intDatum(-2))],
    [{ tp: TYPE.bit, columnLen: 8 }, "81", wide("04", "81")],
    [{ tp: TYPE.enum, collation: -45, elems: ["x", "y"] }, "02", wide("04", "2")],
    [{ tp: TYPE.set, elems: ["x", "y"] }, "03", wide("04", "3")],
    [{ tp: TYPE.duration }, "ff", "077fffffffffffffff"],
    [{ tp: TYPE.vector }, vector, `14${vector}`],
    [{ tp: TYPE.json }, "0401", "0a0401"],
    [{ tp: TYPE.varchar, collation: -28 }, "e5ad97", "0206e5ad97"],
    // A column that was added later, and a virtual one.
    [{ tp: TYPE.longlong, defaultVal: fromHex("080e") }, undefined, "080e"],
    [{ tp: TYPE.varchar, collation: -255, flag: 1, defaultVal: fromHex("00") }, undefined, "00"],
  ];
  const columnsInfo = cases.map(([info], i) => ({ columnId: i + 1, ...info }));
  const cells = cases.flatMap(([, cell], i) => (cell === undefined ? [] : [[i + 1, fromHex(cell)] as const]));
  const colReq = { columnsInfo, sketchSize: 10, sampleRate: 1 };
  const open = arraySource([{ key: rowKey(1), value: newRow(cells) }]);
  const response = analyzed({ tp: AnalyzeType.TypeFullSampling, colReq }, open);
  assert.equal(
    tipb.AnalyzeColumnsResp.decode(response).rowCollector?.samples?.[0]?.row?.map(toHex),
    cases.map(([, , datum]) => datum),
  );
});

test("full sampling reads a clustered key from the key, but a prefix of it from the row", () => {
  const columnsInfo = [
    { columnId: 1, tp: TYPE.longlong, flag: 1 },
    { columnId: 2, tp: TYPE.varchar, collation: -309, flag: 1 },
  ];
  const key = clusteredKey(intDatum(6), textDatum("a"));
  const open = arraySource([{ key, value: newRow([[2, utf8("ab")]]) }]);
  const keys = { primaryColumnIds: [1, 2], primaryPrefixColumnIds: [2] };
  const colReq = { columnsInfo, sampleRate: 1, ...keys };
  const response = analyzed({ tp: AnalyzeType.TypeFullSampling, colReq }, open);
  const [sample] = tipb.AnalyzeColumnsResp.decode(response).rowCollector?.samples ?? [];
  assert.equal(sample?.row?.map(toHex), [toHex(intDatum(6)), "02046162"]);
});

test("the primary key alone has a histogram and no collector", () => {
  const colReq = { columnsInfo: COLUMNS.slice(0, 1), bucketSize: 4 };
  const response = analyzed({ tp: AnalyzeType.TypeColumn, colReq }, arraySource(PAIRS));
  const { collectors, pkHist } = tipb.AnalyzeColumnsResp.decode(response);
  assert.equal([collectors.length, Number(pkHist?.ndv)], [0, ROWS]);
  assert.is(Number(pkHist?.buckets?.at(-1)?.count), ROWS);
});

test("the frequent values of an index leave its sketch, which also counts their first columns", () => {
  const pairs = [10, 11, 11, 11, 11, 12, 20, 20, 30].map((value, handle) => ({
    key: indexKey(...[Math.floor(value / 10), value, handle].map(intDatum)),
    value: utf8("0"),
  }));
  const sizes = { bucketSize: 9, cmsketchDepth: 2, cmsketchWidth: 64, topNSize: 2 };
  const idxReq = { numColumns: 2, version: 2, ...sizes };
  const response = analyzed({ tp: AnalyzeType.TypeIndex, idxReq }, arraySource(pairs, 4));
  const { cms, hist } = tipb.AnalyzeIndexResp.decode(response);
  assert.equal(
    hist?.buckets?.map(({ count }) => Number(count)),
    [1, 5, 6, 8, 9],
  );
  assert.equal(
    cms?.topN?.map(({ count, data }) => [toHex(data as Uint8Array), Number(count)]),
    [
      [toHex(concatBytes(intDatum(1), intDatum(11))), 4],
      [toHex(concatBytes(intDatum(2), intDatum(20))), 2],
    ],
  );
  const sums = cms?.rows?.map(({ counters }) => counters?.reduce((sum, each) => sum + each));
  assert.equal(sums, [12, 12]);
});

test("a group with a column that the request lacks is refused", () => {
  assert.throws(
    () => sampled({ columnGroups: [{ columnOffsets: [0, 4] }] }),
    (error: unknown) => error instanceof PlanError,
  );
});

test("the count-min sketch of a column has a value where TiDB looks for it", () => {
  const width = 1000n;
  const colReq = {
    columnsInfo: COLUMNS,
    bucketSize: 4,
    sampleSize: 5,
    sketchSize: 9,
    cmsketchDepth: 5,
    cmsketchWidth: Number(width),
  };
  const response = analyzed({ tp: AnalyzeType.TypeColumn, colReq }, arraySource(PAIRS));
  const { collectors } = tipb.AnalyzeColumnsResp.decode(response);
  for (const [place, datum, count] of [
    [0, "0801", 375],
    [1, "02040041", 1000],
  ] as const) {
    const [first, second] = hashOf(fromHex(datum));
    const counts = collectors[place]?.cmSketch?.rows?.map(
      ({ counters }, i) => counters?.[Number(BigInt.asUintN(64, first + BigInt(i) * second) % width)],
    );
    assert.equal(counts, new Array(5).fill(count), datum);
  }
});

test("a mixed request sees every key, so it gives the store no decoder", () => {
  const pairs = ["a", "b"].map((key) => ({
    key: clusteredKey(textDatum(key)),
    value: newRow([[2, utf8(key)]]),
  }));
  const open: OpenPairs = (options) => {
    assert.is(options.decoder, undefined);
    return arraySource(pairs)(options);
  };
  const colReq = { columnsInfo: COLUMNS.slice(2, 3), primaryColumnIds: [2] };
  const idxReq = { bucketSize: 4, numColumns: 1 };
  const response = analyzed({ tp: AnalyzeType.TypeMixed, colReq, idxReq }, open);
  assert.is(Number(tipb.AnalyzeMixedResp.decode(response).indexResp?.hist?.ndv), 2);
});

test.run();
