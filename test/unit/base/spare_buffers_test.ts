import { test } from "uvu";
import * as assert from "uvu/assert";
import { SpareBuffers } from "../../../src/base/index.js";

test("a buffer that was given back, also as a view, is taken once and whole", () => {
  const spares = new SpareBuffers(4096);
  const first = spares.take(1000);
  spares.giveBack(first.subarray(0, 10));
  assert.is(spares.take(1025).length, 2048);
  const again = spares.take(1024);
  assert.ok(again.buffer === first.buffer && again.length === 1024);
  assert.ok(spares.take(1024).buffer !== first.buffer);
});

test("old spares make room for new ones, and a buffer above the bound is never kept", () => {
  const spares = new SpareBuffers(4096);
  const [old, recent, huge] = [spares.take(4096), spares.take(512), spares.take(5000)];
  for (const buffer of [old, recent, huge]) spares.giveBack(buffer);
  assert.equal(
    [old, recent, huge].map((it) => spares.take(it.length) === it),
    [false, true, false],
  );
});

test.run();
