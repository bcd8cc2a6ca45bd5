/**
 * From the request to the binding, with a watch on the way, each record is parsed once.
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../../src/base/index.js";
import { WRITE_BATCH_HEADER } from "../../../../../src/base/kernel/index.js";
import { BatchIndex, rangeCacheLimits } from "../../../../../src/engine/index.js";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../../../support/engine/harness.js";
import { writeRecords } from "../../../../support/engine/records.js";
import { withRig } from "../../../../support/feed/rig.js";
import { tmpDir } from "../../../../support/tmp.js";

const binding = process.env.RUTILE_ENGINE === undefined ? "rocksdb" : bindingOfEnvironment();
const check = bindingPresent(binding) ? test : test.skip;
const DATA_PREFIX = 0x7a;
const UNKNOWN_TAG = 0x07;

check("one phase, two phases and a rollback walk each of their records once", async () => {
  const engine = await openDiskEngine(binding, tmpDir("walk"), undefined, rangeCacheLimits(MIB));
  const walked: number[] = [];
  const walk = BatchIndex.of;
  BatchIndex.of = (bytes, count) => {
    const index = walk(bytes, count);
    const data = writeRecords(bytes, index).filter((it) => "key" in it && it.key[1] === DATA_PREFIX);
    if (data.length === 0) return index;
    walked.push(data.length);
    // Any other parser fails from here on, also in the worker. librocksdb itself needs the tags.
    if (binding === "rocksdb") bytes[WRITE_BATCH_HEADER] = UNKNOWN_TAG;
    return index;
  };
  await withRig({ engine }, async (rig) => {
    const watch = rig.watch(rig.ts());
    await watch.scanned();
    await rig.prewrite({ a: "1", b: "L".repeat(1000) }, { tryOnePc: true });
    assert.equal(walked.splice(0), [3]);
    const { startTs } = await rig.prewrite({ a: "2", b: null });
    await rig.commit(startTs, ["a", "b"]);
    assert.equal(walked.splice(0), [2, 4]);
    await rig.rollBack((await rig.prewrite({ c: "3" })).startTs, ["c"]);
    await watch.reaches(rig.ts());
    assert.equal(walked, [1, 2]);
    assert.equal(
      (await watch.take()).map((row) => row.replace(/ \d+$/, "")),
      ["put a=1", "put b=L*1000", "put a=2 old=1", "delete b old=L*1000"],
    );
  });
});

test.run();
