/** The laws of sums accept a right history, and name what is wrong with others. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CheckFailed } from "../../sim/cluster/view.js";
import type { Add, Call, Version, Write } from "../../sim/sums/history.js";
import { checkSums } from "../../sim/sums/laws.js";

type Row = Partial<Omit<Call, "writes">> & { readonly writes?: Record<string, Write> };

const add = (by: bigint, more: Partial<Add> = {}): Write => ({ kind: "add", by, ...more });
const put = (value: string): Write => ({ kind: "put", value });
const version = (key: string, commitTs: bigint, value: string, startTs = commitTs - 1n): Version => {
  return { key, startTs, commitTs, value, expiresTs: 0n };
};
const reading = (key: string, value: string | undefined, mode: "snapshot" | "serializable" = "serializable"): Row => ({
  txn: { startTs: 15n, mode },
  reads: [{ key, value }],
});
const refused = (sum: bigint, calledUs = 0): Row => ({
  calledUs,
  outcome: "aborted",
  writes: { x: add(-6n, { min: 0n }) },
  refusal: { key: "x", sum },
});

/** Returns the checker that fails. Two calls have written 5 and then 12 to x; by default the rows overlap both. */
function verdict(rows: readonly Row[], ...more: readonly Version[]): string {
  const end = { returnedUs: 100, untilTs: 99n };
  const first: Row[] = [{ writes: { x: put("5") } }, { writes: { x: add(7n) }, end: { ...end, returnedUs: 50 } }];
  const calls = [...first, ...rows].map((row, id): Call => {
    const writes = new Map(Object.entries(row.writes ?? {}));
    return { id, calledUs: 0, fromTs: 1n, outcome: "committed", end, reads: [], ...row, writes };
  });
  const versions = [version("x", 10n, "5"), version("x", 20n, "12"), ...more];
  try {
    checkSums(
      calls,
      versions.sort((a, b) => Number(a.commitTs - b.commitTs)),
    );
    return "";
  } catch (error) {
    if (error instanceof CheckFailed) return error.checker;
    throw error;
  }
}

test("an add takes effect once, on the newest value, and within its bounds", () => {
  const next = version("x", 30n, "15");
  assert.is(verdict([{ writes: { x: add(3n, { min: 15n, max: 15n }) } }], next), "");
  assert.is(verdict([{ writes: { x: add(3n) }, outcome: "unknown" }]), "");
  assert.is(verdict([{ writes: { x: add(3n) } }]), "once");
  assert.is(verdict([{ writes: { x: add(3n) }, outcome: "aborted" }], next), "once");
  assert.is(verdict([{ writes: { x: add(3n) } }], next, version("x", 40n, "18")), "once");
  assert.is(verdict([{ writes: { x: add(3n), y: add(3n) }, outcome: "unknown" }], next), "once");
  assert.is(verdict([{ writes: { x: add(3n) }, commitTs: 31n }], next), "once");
  assert.is(verdict([{ writes: { x: add(3n) } }], version("x", 30n, "8")), "sums");
  assert.is(verdict([{ writes: { x: add(3n) } }], version("x", 30n, "3")), "sums");
  assert.is(verdict([{ writes: { x: add(3n) }, sum: 8n }], next), "sums");
  assert.is(verdict([{ writes: { x: add(3n, { ttlSeconds: 1 }) } }], next), "sums");
  assert.is(verdict([{ writes: { x: add(3n, { max: 14n }) } }], next), "bounds");
});

test("a refusal is true at some time in its call", () => {
  assert.is(verdict([refused(-1n)]), "");
  assert.is(verdict([refused(-1n, 60)]), "refusals");
  assert.is(verdict([refused(-2n)]), "refusals");
  assert.is(verdict([refused(6n)]), "refusals");
  assert.is(verdict([{ ...refused(0n), refusal: { key: "x" } }]), "refusals");
});

test("reads follow timestamps, and timestamps follow real time", () => {
  const writes = { y: add(1n) };
  assert.is(verdict([reading("x", "5")]), "");
  assert.is(verdict([reading("x", "12")]), "snapshots");
  assert.is(verdict([{ reads: [{ key: "x", value: "5" }], calledUs: 60 }]), "snapshots");
  assert.is(verdict([{ ...reading("x", "5"), calledUs: 60 }]), "real time");
  assert.is(verdict([{ writes, calledUs: 60 }], version("y", 18n, "1")), "real time");
  assert.is(verdict([{ ...reading("x", "5"), writes }], version("y", 20n, "1", 15n)), "");
  assert.is(verdict([{ ...reading("x", "5"), writes }], version("y", 30n, "1")), "serializable");
  assert.is(verdict([{ ...reading("x", "5", "snapshot"), writes }], version("y", 30n, "1")), "");
  const blind: Row = { txn: { startTs: 15n, mode: "snapshot" }, writes: { x: put("1") } };
  assert.is(verdict([blind], version("x", 30n, "1")), "serializable");
  const skewed = [
    { ...reading("z", undefined), writes },
    { ...reading("y", undefined), writes: { z: add(2n) } },
  ];
  assert.is(verdict(skewed, version("y", 30n, "1"), version("z", 30n, "2", 28n)), "serializable");
});

test.run();
