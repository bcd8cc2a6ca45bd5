/** The log of a continuous backup against a map: segments, the state of a moment, and the rules of bases. */
import { inflateRawSync } from "node:zlib";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { GIB, HOUR_MS, Prng, toHex } from "../../../../src/base/index.js";
import type { LoggedChange } from "../../../../src/client/internal.js";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { composeTs } from "../../../../src/format/codec/index.js";
import { pauseMs, wantsBase } from "../../../../src/tools/backup/continuous/rules/base_times.js";
import { oldestNeeded } from "../../../../src/tools/backup/continuous/rules/retention.js";
import { packChanges, SegmentBuilder, type SegmentHead } from "../../../../src/tools/backup/log/segment.js";
import { type BaseMark, LogTarget } from "../../../../src/tools/backup/log/target.js";
import { pastPairs } from "../../../../src/tools/backup/restore/past.js";
import type { Manifest, Part } from "../../../../src/tools/backup/snapshot/manifest.js";
import { RangeSet } from "../../../../src/tools/import_export/index.js";
import { seedsFrom } from "../../../support/seeds.js";
import { tmpDirInMemory } from "../../../support/tmp.js";

const PARTS: readonly Part[] = [
  { kind: "txn", cf: "", keyspace: "ü" },
  { kind: "raw", cf: "", keyspace: "ü" },
];

function headOf(number: number, more: Partial<SegmentHead> = {}): SegmentHead {
  return {
    number,
    id: `${number}`,
    previousId: "",
    fromTs: 0n,
    toTs: 0n,
    wholeSinceTs: 0n,
    logBytes: 0,
    lastId: 0,
    ...more,
  };
}

test("the pairs of a moment are those of a map, however little memory there is", async () => {
  for (const seed of seedsFrom(0, 8)) {
    const prng = new Prng(BigInt(seed));
    const key = seed % 2 === 0 ? undefined : new Uint8Array(32).fill(seed);
    const target = new LogTarget(backupLocation(tmpDirInMemory("log"), { key }));
    await target.log.make();
    const at = BigInt(prng.range(100, 400));
    const model = new Map<string, LoggedChange>();
    let ts = 0n;
    for (let number = 1; number <= 4; number++) {
      const builder = new SegmentBuilder();
      for (let count = number === 2 ? 0 : 150; count > 0; count--) {
        const length = prng.ratio(1, 200) ? 1_200_000 : prng.pick([0, 1, 300]);
        const change = {
          key: Uint8Array.from({ length: prng.range(1, 4) }, () => prng.pick([0, 1, 0x80, 0xff])),
          value: prng.ratio(1, 4) ? undefined : new Uint8Array(length).fill(count),
          ...{ ts: ++ts, expiresTs: prng.pick([0n, 2n ** 64n - 1n]) },
        };
        const part = prng.pick(PARTS);
        builder.add(part, packChanges([change]));
        if (part === PARTS[0] && ts <= at) model.set(toHex(change.key), change);
      }
      assert.ok(await target.append(headOf(number), await builder.finish(headOf(number))));
    }
    const rival = headOf(4, { id: "rival" });
    assert.not.ok(await target.append(rival, await new SegmentBuilder().finish(rival)));
    const manifest = { files: [], timestamp: `${at}` } as unknown as Manifest;
    const point = {
      manifest,
      base: target.bases,
      notes: [],
      log: { target, baseTs: 0n, first: 1, last: 4, bytes: 0 },
    };
    const line = ({ expiresTs, key: name, value }: Omit<LoggedChange, "ts">): string =>
      `${toHex(name)} ${value?.length} ${value?.[0]} ${expiresTs}`;
    const expected = [...model.values()]
      .filter(({ value }) => value !== undefined)
      .map(line)
      .sort();
    for (const bytesMax of [undefined, 4000]) {
      const found: string[] = [];
      for await (const pair of pastPairs(point, PARTS[0] as Part, new RangeSet([{}]), bytesMax)) found.push(line(pair));
      assert.equal(found, expected);
    }
  }
});

test("a segment has the format that a writer of 0.8.0 can continue", async () => {
  const file = Buffer.from(await new SegmentBuilder().finish(headOf(7)));
  assert.is(file.toString("latin1", 0, 12), "RUTILE-LOG\n\x01");
  assert.is(JSON.parse(inflateRawSync(file.subarray(20)).toString()).id, "7");
});

const TIMING = { intervalMs: 5000, retentionMs: 168 * HOUR_MS };
const hour = (count: number): bigint => composeTs(BigInt(count * HOUR_MS), 0n);

function markAt(hours: number): BaseMark {
  const ts = hour(hours);
  return {
    name: "",
    number: 1,
    previousId: "",
    isWhole: true,
    fromTs: ts,
    snapshotTs: ts,
    firstTs: ts,
    bytes: GIB,
    logBytes: 0,
  };
}

test("a base is wanted after a gap, and when the log has grown long or old", () => {
  const wants = (more: Partial<SegmentHead>): boolean =>
    wantsBase([markAt(1)], headOf(2, { toTs: hour(2), ...more }), TIMING);
  const reasons = [{ wholeSinceTs: hour(1.5) }, { logBytes: 3 * GIB }, { number: 30_000 }, { toTs: hour(200) }];
  assert.equal([{}, { logBytes: 2 * GIB }, ...reasons].map(wants), [false, false, true, true, true, true]);
});

test("constant gaps cause about a base an hour, and a rare one a base at once", () => {
  const marks: BaseMark[] = [];
  for (let nowMs = 0; nowMs < 48 * HOUR_MS; nowMs += 10_000) {
    const toTs = composeTs(BigInt(nowMs), 0n);
    if (pauseMs(marks, headOf(2, { toTs }), TIMING) === 0) marks.push({ ...markAt(0), firstTs: toTs });
  }
  assert.ok(marks.length > 48 && marks.length < 80, `${marks.length}`);
  assert.is(pauseMs(marks, headOf(2, { toTs: hour(49) }), TIMING), 0);
});

test("the base before the retention is kept, because its first moments need it", () => {
  const marks = [0, 100, 200].map(markAt);
  assert.equal(
    [167, 267, 268].map((now) => oldestNeeded(marks, hour(now), TIMING)),
    [undefined, marks[0], marks[1]],
  );
});

test.run();
