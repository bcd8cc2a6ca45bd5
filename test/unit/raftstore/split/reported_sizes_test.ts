/** The sizes in the first reports of regions whose data is on the disk. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../src/base/index.js";
import { dataKey } from "../../../../src/codec/index.js";
import { DiskReads } from "../../../../src/raftstore/log/disk_reads.js";
import { SplitController } from "../../../../src/raftstore/split/controller.js";
import { ReportedSizes } from "../../../../src/raftstore/store/reported_sizes.js";
import type { Region } from "../../../../src/region/index.js";
import { coldEngine } from "../../../support/engine/cached_engine.js";
import { eventually } from "../../../support/eventually.js";
import { testScheduler } from "../../../support/time/scheduler.js";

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
  for (const peer of [...peers, ...peers])
    assert.equal(sizes.of(peer), { sizeBytes: 102, keys: 0 });
  assert.is(engine.stats().snapshotsOpen, 1);
  await eventually("all samples", () => measured.length === peers.length);
  assert.equal(measured, [1, 2, 3]);
  for (const peer of peers) assert.equal(sizes.of(peer), { sizeBytes: 102, keys: 1 });
  await engine.close();
});

test.run();
