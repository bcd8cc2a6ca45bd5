/**
 * PD merges small regions of real stores under load.
 * @full
 * @cluster
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { QUICK_BACK_MS, underLoad } from "../../support/cluster_load.js";
import { eventually } from "../../support/eventually.js";

const test = suite("merge");

test("regions that were split are merged again; no write is lost", async () => {
  await underLoad({}, async (cluster, load) => {
    const before = (await cluster.regions()).length;
    assert.ok(before > 1);
    // Set at the start, it would let the regions merge before a slow load has begun.
    const body = JSON.stringify({ "schedule.split-merge-interval": "10s" });
    const url = `http://${cluster.pdEndpoints[0]}/pd/api/v1/config`;
    assert.is((await fetch(url, { method: "POST", body })).status, 200);
    await eventually("one region", async () => (await cluster.regions()).length === 1);
    await load.back(QUICK_BACK_MS);
    await load.reaches(load.history.acknowledged + 100);
  });
});

test.run();
