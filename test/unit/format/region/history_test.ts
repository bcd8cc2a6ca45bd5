import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  isRestoredAfter,
  LINEAGE_MAX,
  lineageAfter,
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
    assert.ok(isRestoredAfter([child], [original]) && isRestoredAfter([grandchild], [original]));
    assert.not.ok(isRestoredAfter([original], [child]) || isRestoredAfter([child], [child]));
  }
  assert.not.ok(isRestoredAfter([newClusterId(NOW_MS + 1e9, 7)], [original]));
});

test("a cluster that is restored while it runs replaces the original and its ancestors, and never the reverse", () => {
  const original = [newClusterId(NOW_MS, 1)];
  for (const nowMs of [0, NOW_MS, NOW_MS + 1e9]) {
    const restore = (id: bigint, from: bigint[]) => [id, ...lineageAfter(id, [], from, nowMs)];
    const child = restore(newClusterId(nowMs, 2), original);
    const grandchild = restore(newClusterId(nowMs, 3), child);
    const all = [original, child, grandchild];
    for (const [i, one] of all.entries())
      for (const [j, other] of all.entries()) assert.is(isRestoredAfter(one, other), i > j);
    assert.not.ok(isRestoredAfter(grandchild, [newClusterId(0, 4)]));
  }
});

test("a restore into a directory needs no lineage, and a lineage is bounded", () => {
  const original = newClusterId(NOW_MS, 1);
  assert.equal(lineageAfter(restoredClusterId(original, NOW_MS, 0), [], [original], NOW_MS), []);
  let lineage: readonly bigint[] = [];
  for (let family = 2; family < 20; family++)
    lineage = lineageAfter(original, lineage, [newClusterId(NOW_MS, family)], NOW_MS);
  assert.is(lineage.length, LINEAGE_MAX);
  assert.ok(isRestoredAfter(lineage, [newClusterId(NOW_MS, 19)]));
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
    Object.entries(timelines).flatMap(([name, found]) => (whyOtherTimeline(timelines[known], found) ? name : []));
  assert.equal(refusedAfter("unknown"), []);
  assert.equal(refusedAfter("alone"), ["copy"]);
  assert.equal(refusedAfter("joined"), ["alone", "copy"]);
  assert.equal(refusedAfter("recovered"), ["alone", "copy", "joined"]);
});

test.run();
