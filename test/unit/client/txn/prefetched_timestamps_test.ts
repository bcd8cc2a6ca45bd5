/** A spare timestamp names one write, and only while GC cannot have passed it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  PREFETCHED_AGE_MAX_MS,
  PrefetchedTimestamps,
} from "../../../../src/client/txn/direct/prefetched_timestamps.js";
import { WINDOW_CALLS } from "../../../../src/client/txn/order/window.js";

test("each is taken once, the newest first, and none that is too old", () => {
  const prefetched = new PrefetchedTimestamps();
  for (const ms of [0, 1, 2, 3]) prefetched.add(BigInt(10 + ms), ms);
  const taken = Array.from({ length: 4 }, () => prefetched.take(1 + PREFETCHED_AGE_MAX_MS));
  assert.equal(taken, [13n, 12n, undefined, undefined]);
});

test("no more are kept than writes can run at once", () => {
  const prefetched = new PrefetchedTimestamps();
  for (let i = 0; i < 2 * WINDOW_CALLS; i++) prefetched.add(BigInt(i), 0);
  let count = 0;
  while (prefetched.take(0) !== undefined) count++;
  assert.is(count, WINDOW_CALLS);
});

test.run();
