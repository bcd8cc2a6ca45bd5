/** The bytes copied to new replicas, and the time left. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CopyProgress } from "../../../../src/pd/tolerance/index.js";

/** A Region of 100 MiB with so many replicas, of which the last `pending` still wait for their snapshots. */
function region(length: number, pending = 0): never {
  const peers = Array.from({ length }, (_, i) => ({ id: 10 + i, storeId: 1 + i }));
  return {
    meta: { peers },
    downPeers: [],
    pendingPeers: peers.slice(length - pending),
    stats: { approximateSizeMiB: 100n },
  } as never;
}

const storesWith = (...incomingMiB: number[]) =>
  new Map(incomingMiB.map((size, i) => [1 + i, { incomingBytes: size << 20 }]));

test("only replicas that have caught up count, and each copy has its own rate", () => {
  const progress = new CopyProgress();
  const at = (seconds: number, ...regions: never[]) =>
    progress.observe(regions, storesWith(0, 0, 0), 3, 1000 * seconds);
  assert.is(at(0, region(2, 1), region(1)), "0B of about 400MiB are copied; ask again for the time left.");
  assert.is(at(10, region(3, 1), region(1)), "100MiB of about 400MiB are copied, about 30 s left.");
  assert.is(at(40, region(3), region(4)), undefined);
  assert.match(at(9000, region(2), region(2)) ?? "", "ask again");
  assert.match(at(9300, region(3), region(2)) ?? "", "about 5 min left");
  assert.is(progress.observe([region(1)], storesWith(0), 3, 0), undefined);
});

test("snapshots count while they are on their way, up to the sizes of their Regions", () => {
  const progress = new CopyProgress();
  const at = (seconds: number, size: number) =>
    progress.observe([region(2, 1), region(2, 1)], storesWith(0, size, size), 3, 1000 * seconds);
  at(0, 0);
  assert.is(at(10, 75), "50MiB of about 400MiB are copied, about 70 s left.");
  assert.match(at(20, 900) ?? "", /^66MiB/);
});

for (const [transferS, applyS] of [
  [10, 20],
  [10, 45],
  [40, 5],
] as const) {
  test(`two replicas that take ${transferS} s to transfer and ${applyS} s to apply: the time left is right`, () => {
    const progress = new CopyProgress();
    const eachS = transferS + applyS;
    for (let second = 0; second < 2 * eachS; second++) {
      const within = second % eachS;
      const incoming = {
        incomingBytes: (100 << 20) * Math.min(1, within / transferS),
        appliedBytes: (100 << 20) * Math.max(0, (within - transferS) / applyS),
      };
      const stores = new Map([
        [1, undefined],
        [2, undefined],
        [3, incoming],
      ]);
      const text = progress.observe([region(second < eachS ? 2 : 3, 1)], stores, 3, 1000 * second);
      const isKnown = second > transferS || (second > 0 && applyS === 2 * transferS);
      if (isKnown) assert.match(text ?? "", `about ${2 * eachS - second} s left`, `${second}: ${text}`);
    }
  });
}

test.run();
