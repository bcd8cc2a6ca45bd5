import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  isRestoredAfter,
  newClusterId,
  restoredClusterId,
  whyOtherTimeline,
} from "../../../../src/format/region/index.js";

const NOW_MS = Date.UTC(2026, 0);

test("a restored cluster has a later id of the same family, whatever its clock says", () => {
  const original = newClusterId(NOW_MS, 0xabc12345);
  for (const nowMs of [0, NOW_MS, NOW_MS + 1e9]) {
    const child = restoredClusterId(original, nowMs, 0xabc12345);
    const grandchild = restoredClusterId(child, nowMs, 7);
    assert.ok(isRestoredAfter(child, original) && isRestoredAfter(grandchild, original));
    assert.not.ok(isRestoredAfter(original, child) || isRestoredAfter(child, child));
  }
  assert.not.ok(isRestoredAfter(newClusterId(NOW_MS + 1e9, 7), original));
});

test("a client follows a cluster that grows or recovers, and goes neither back nor to a copy", () => {
  const timelines = {
    unknown: { epoch: 0, soleAddress: "" },
    alone: { epoch: 0, soleAddress: "a" },
    copy: { epoch: 0, soleAddress: "b" },
    joined: { epoch: 1, soleAddress: "" },
    recovered: { epoch: 2, soleAddress: "" },
  };
  const refusedAfter = (known: keyof typeof timelines) =>
    Object.entries(timelines).flatMap(([name, found]) =>
      whyOtherTimeline(timelines[known], found) ? name : [],
    );
  assert.equal(refusedAfter("unknown"), []);
  assert.equal(refusedAfter("alone"), ["copy"]);
  assert.equal(refusedAfter("joined"), ["alone", "copy"]);
  assert.equal(refusedAfter("recovered"), ["alone", "copy", "joined"]);
});

test.run();
