/** `rutile ctl drain` against a PD whose stores the test plays. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { startTestPd } from "../../../support/pd/embedded.js";
import { mustAsk } from "../../../support/pd/http.js";
import { PdLeader, startStores } from "../../../support/pd/leader.js";

test("a store that is being removed counts for a majority only while it runs", async () => {
  const pd = await startTestPd();
  await startStores(pd, 4);
  const leader = new PdLeader(pd);
  const running = [2, 4];
  const beats = setInterval(() => {
    for (const storeId of running)
      pd.client.call("StoreHeartbeat", { stats: { storeId, startTime: 9 } }).catch(() => {});
  }, 200);
  const drain = (wait: string) => runCtl("--pd", pd.pd.address, "drain", "1", "--wait", wait);
  try {
    const peers = [1, 2, 3].map((storeId) => ({ id: 100 + storeId, storeId }));
    await leader.report({ id: 2, confVer: 3, version: 1, peers, leader: 2 });
    await mustAsk(pd, "DELETE", "v1/store/3");
    await eventually("the reason", async () => {
      const { code, error } = await drain("1");
      assert.is(code, 1);
      return /would lose its majority; store 3 does not answer/.test(error);
    });
    running.push(3);
    assert.is((await drain("60")).code, 0);
  } finally {
    clearInterval(beats);
    leader.end();
    await pd.stop();
  }
});

test.run();
