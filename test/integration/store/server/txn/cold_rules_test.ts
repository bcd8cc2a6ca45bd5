/** Commands whose rules need more from the disk than a snapshot keeps of a finished read. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../../src/base/index.js";
import { rangeCacheLimits } from "../../../../../src/engine/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../../../src/format/pb/index.js";
import { coldEngine } from "../../../../support/engine/cached_engine.js";
import type { ColdDisk } from "../../../../support/engine/cold_disk.js";
import { type Changes, type FeedRig, mutationsOf, withRig } from "../../../../support/feed/rig.js";
import { unary } from "../../../../support/store/tikv_server.js";

const FETCHES_MAX = 20;

/** The disk fails a snapshot that keeps asking. */
function withStored(stored: Changes, use: (rig: FeedRig) => Promise<void>): Promise<void> {
  const engine = coldEngine({ hitPercent: 0, cutsShort: false }, rangeCacheLimits(0));
  const { fetcher } = engine.disk as ColdDisk;
  const fetch = fetcher.fetch.bind(fetcher);
  const counts = new Map<unknown, number>();
  fetcher.fetch = async (order, needs) => {
    const count = (counts.get(order) ?? 0) + 1;
    counts.set(order, count);
    if (count > FETCHES_MAX) throw new Error("the read makes no progress");
    await fetch(order, needs);
  };
  return withRig({ engine }, async (rig) => {
    await rig.put(stored);
    await use(rig);
  });
}

test("a large prewrite that is too late for one phase gets its locks", () => {
  const pairs = Object.fromEntries(Array.from({ length: 4000 }, (_, i) => [`k${1000 + i}`, "v".repeat(200)]));
  return withStored(pairs, async (rig) => {
    const startVersion = fromBigInt(rig.ts());
    const { errors, onePcCommitTs, regionError } = await unary(rig.client, "KvPrewrite", {
      context: rig.contextOf(),
      mutations: mutationsOf(pairs),
      primaryLock: utf8("k1000"),
      startVersion,
      tryOnePc: true,
      maxCommitTs: startVersion,
    });
    assert.equal([regionError, errors, toBigInt(onePcCommitTs)], [null, [], 0n]);
    await rig.commit(toBigInt(startVersion), Object.keys(pairs));
  });
});

test("a pessimistic lock returns large values", () =>
  withStored({ a: "a".repeat(MIB), b: "b".repeat(MIB) }, async (rig) => {
    const startVersion = fromBigInt(rig.ts());
    const { regionError, values } = await unary(rig.client, "KvPessimisticLock", {
      context: rig.contextOf(),
      mutations: ["a", "b"].map((key) => ({ op: kvrpcpb.Op.PessimisticLock, key: utf8(key) })),
      primaryLock: utf8("a"),
      startVersion,
      forUpdateTs: startVersion,
      returnValues: true,
    });
    assert.equal([regionError, values.map(({ length }) => length)], [null, [MIB, MIB]]);
  }));

test.run();
