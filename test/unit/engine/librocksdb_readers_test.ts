/** Threads that read librocksdb multiply for a slow disk alone. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { allocateFixed, loadLibrocksdb } from "../../../src/engine/librocksdb/api.js";
import { watchWaits } from "../../../src/engine/librocksdb/waits.js";
import { librocksdbLoads } from "../../support/engine/librocksdb.js";
import { requires } from "../../support/requires.js";

const check = process.platform === "linux" && requires("librocksdb", librocksdbLoads) ? test : test.skip;

check("time counts as the disk's only if the thread has slept", () => {
  const calls = { api: loadLibrocksdb(), block: allocateFixed(1024) };
  const timeOf = (work: () => unknown): number => {
    const waitedMs = watchWaits(calls);
    work();
    return waitedMs();
  };
  assert.ok(timeOf(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)) > 0);
  // V8 lets a thread sleep now and then, for a collection.
  const busy = Array.from({ length: 100 }, () => timeOf(() => calls.block.bytes.sort()));
  assert.ok(busy.includes(0));
});

test.run();
