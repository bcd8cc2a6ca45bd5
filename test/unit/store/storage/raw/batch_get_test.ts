/** RawBatchGet of many keys: a slice at a time, within the region that its snapshot is of. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { API_VERSION } from "../../../../../src/format/codec/index.js";
import { rawFormat } from "../../../../../src/store/raw/index.js";
import { RawBatchGetRead } from "../../../../../src/store/storage/raw/batch_get.js";
import { BoundedSnapshot } from "../../../../../src/store/storage/region/kv_engine.js";
import { FakeRegions } from "../../../../support/raft/fake_regions.js";
import { memoryEngine } from "../../../../support/store/fixture.js";

const keys = ["a", "b", "c", "d", "e"].map(utf8);

test("the region may be split while it reads; a key that was outside before ends it", async () => {
  const engine = await memoryEngine();
  const batch = engine.newWriteBatch();
  for (const key of keys) batch.put("default", utf8(`z${String.fromCharCode(...key)}`), key);
  await engine.write(batch, { sync: false });
  const peer = new FakeRegions(engine).add(1, utf8("a"), utf8("e"));
  const read: number[] = [];
  const open = (wanted: readonly Uint8Array[]): RawBatchGetRead => {
    const snapshot = new BoundedSnapshot(peer, engine.snapshot(), 0n);
    const format = rawFormat(API_VERSION.V1);
    return new RawBatchGetRead(
      format,
      snapshot,
      "default",
      wanted,
      0,
      (bytes) => read.push(bytes),
      async () => undefined,
    );
  };
  const outside = open(keys);
  const inside = open(keys.slice(0, 4));
  assert.not.ok(inside.step(2));
  peer.region = { ...peer.region, endKey: utf8("c"), version: 2 };
  assert.ok(inside.step(2));
  const found = inside.result();
  assert.equal(found.ok && found.value.map(({ value }) => value), keys.slice(0, 4));
  assert.equal(read, [8]);
  assert.not.ok(outside.step(4));
  assert.ok(outside.step(4));
  const refused = outside.result();
  assert.ok(!refused.ok && refused.error.type === "region");
  assert.is(refused.error.error.kind, "keyNotInRegion");
  inside.close();
  outside.close();
  await engine.close();
});

test.run();
