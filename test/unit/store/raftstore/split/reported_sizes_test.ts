/** The sizes in the first reports of regions whose data is on the disk. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../../src/base/index.js";
import { DiskReads } from "../../../../../src/engine/index.js";
import { dataKey } from "../../../../../src/format/codec/index.js";
import type { Region } from "../../../../../src/format/region/index.js";
import { SplitController } from "../../../../../src/store/raftstore/split/controller.js";
import { ReportedSizes } from "../../../../../src/store/raftstore/store/reported_sizes.js";
import { coldEngine } from "../../../../support/engine/cached_engine.js";
import { eventually } from "../../../../support/eventually.js";
import { testScheduler } from "../../../../support/time/scheduler.js";

test("a report has the size of the files at once, and the samples follow one at a time", async () => {
  const engine = coldEngine({ hitPercent: 0 });
  const batch = engine.newWriteBatch();
  const peers = [1, 2, 3].map((id) => {
    batch.put("default", dataKey(utf8(`${id}`)), new Uint8Array(100));
    const region = { id, startKey: utf8(`${id}`), endKey: utf8(`${id + 1}`) } as Region;
    return { region, split: new SplitController({ regionSplitCheckDiffBytes: MIB }) };
  });
  await engine.write(batch, { sync: false });
  const measured: number[] = [];
  const sizes = new ReportedSizes({
    engine,
    diskReads: new DiskReads(engine),
    scheduler: testScheduler(),
    onMeasured: (id) => void measured.push(id),
  });
  for (const peer of [...peers, ...peers]) {
    sizes.prepare(peer, () => {});
    assert.equal(peer.split.counted, { sizeBytes: 102, keys: 0 });
  }
  assert.is(engine.stats().snapshotsOpen, 1);
  await eventually("all samples", () => measured.length === peers.length);
  assert.equal(measured, [1, 2, 3]);
  for (const peer of peers) assert.equal(peer.split.counted, { sizeBytes: 102, keys: 1 });
  await engine.close();
});

test("a large region is measured without blocking, gets no sample, and is reported once", async () => {
  const sizes = new ReportedSizes({
    engine: {
      approximateSize: () => assert.unreachable() as never,
      approximateSizeLater: async () => 50 * MIB,
    },
    diskReads: { run: () => assert.unreachable() as never },
    scheduler: testScheduler(),
    onMeasured: () => assert.unreachable(),
  });
  const region = { id: 1, startKey: utf8("a"), endKey: utf8("b") } as Region;
  const peer = { region, split: new SplitController({ regionSplitCheckDiffBytes: MIB }) };
  await new Promise<void>((done) => sizes.prepare(peer, done));
  assert.is(peer.split.counted.sizeBytes, 100 * MIB);
  assert.ok(peer.split.isKnown);
});

test("the parts of a split by size need no estimate, and those of another split do", () => {
  const newController = () => new SplitController({ regionSplitCheckDiffBytes: MIB });
  const [parent, bySize, byClient] = [newController(), newController(), newController()];
  parent.onTick();
  parent.onChecked({ version: 1, sizeBytes: 80, keys: 8, isExact: false, splitKeys: [utf8("m")] }, 1);
  parent.onSplit(2, [bySize]);
  parent.onSplit(2, [byClient]);
  assert.equal([bySize.counted, bySize.isKnown, byClient.isKnown], [{ sizeBytes: 40, keys: 4 }, true, false]);
});

test("a Region is measured again after it has taken over one whose size this store did not know", () => {
  const newController = () => new SplitController({ regionSplitCheckDiffBytes: MIB });
  const [target, led, followed] = [newController(), newController(), newController()];
  for (const it of [target, led]) it.onEstimated({ sizeBytes: 80, keys: 8 });
  target.onMerged(led);
  assert.equal([target.counted.sizeBytes, target.isKnown], [160, true]);
  target.onMerged(followed);
  assert.not.ok(target.isKnown);
  target.onEstimated({ sizeBytes: 240, keys: 24 });
  assert.is(target.counted.sizeBytes, 240);
});

test.run();
