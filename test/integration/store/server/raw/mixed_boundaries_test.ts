/**
 * In API V1, both kinds of keys behave like two maps, wherever raw keys have split the Regions.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, toHex } from "../../../../../src/base/index.js";
import { keyFromRaw } from "../../../../../src/format/codec/index.js";
import { NO_DEADLINES } from "../../../../support/client/cluster.js";
import { seedOf } from "../../../../support/seeds.js";
import { startTxnCluster } from "../../../../support/txn/cluster.js";

const SEED = seedOf(1);
/** The padding and the markers of the memcomparable encoding, and a letter. */
const BYTES = [0, 0, 0, 0x61, 0xf7, 0xf8, 0xfe, 0xff];
/** Too long for a write record. */
const LONG = Buffer.alloc(300, "x");

const hexOf = (pairs: { key: Uint8Array }[]) => pairs.map(({ key }) => toHex(key));

for (const seed of [SEED, SEED + 1, SEED + 2]) {
  test(`scans, counts and range deletes match a model, SEED=${seed}`, async () => {
    const prng = new Prng(BigInt(seed));
    const draw = (most: number) => Uint8Array.from({ length: prng.range(1, most + 1) }, () => prng.pick(BYTES));
    const keys = Array.from({ length: 60 }, () => draw(18));
    /** Keeps a part of `key`, so that it falls close to it. */
    const near = (key: Uint8Array) => Uint8Array.of(...key.subarray(0, prng.below(key.length + 1)), ...draw(3));
    // A raw key is shorter than any version of a transactional key, which the store would refuse.
    const boundaries = Array.from({ length: 25 }, () => near(keyFromRaw(prng.pick(keys))));
    const rawKeys = boundaries.filter(({ length }) => length < 17);
    const { cluster, stop } = await startTxnCluster({});
    try {
      const sides = [
        { db: await cluster.client({ kind: "txn", ...NO_DEADLINES }), keys },
        { db: await cluster.client({ kind: "raw", ...NO_DEADLINES }), keys: rawKeys },
      ].map((side) => ({ ...side, model: new Set(side.keys.map(toHex)) }));
      for (const key of boundaries) await cluster.splitAt(key, { kind: "raw" });
      for (const { db, keys } of sides) await db.batchPut(keys.map((key) => ({ key, value: LONG })));
      assert.ok((await cluster.regions()).length > 1);
      for (let step = 0; step < 40; step++) {
        for (const [at, { db, keys, model }] of sides.entries()) {
          const [start, end] = [near(prng.pick(keys)), near(prng.pick(keys))].sort(Buffer.compare);
          if (!start || !end || Buffer.compare(start, end) === 0) continue;
          const range = { ...(prng.ratio(3, 4) && { start }), ...(prng.ratio(3, 4) && { end }) };
          const inside = [...model]
            .filter((key) => (!range.start || key >= toHex(start)) && (!range.end || key < toHex(end)))
            .sort();
          const what = `side ${at}, ${range.start ? toHex(start) : ""}..${range.end ? toHex(end) : ""}`;
          assert.equal(hexOf(await db.scan(range).toArray()), inside, what);
          assert.equal(hexOf(await db.scan({ ...range, reverse: true }).toArray()), inside.toReversed(), what);
          assert.is(await db.count(range), inside.length, what);
          if (!range.start || !range.end || inside.length > 8) continue;
          await db.deleteRange({ start, end });
          for (const key of inside) model.delete(key);
        }
      }
      for (const { db, keys, model } of sides)
        for (const key of keys) assert.is((await db.get(key))?.length, model.has(toHex(key)) ? LONG.length : undefined);
    } finally {
      await stop();
    }
  });
}

test.run();
