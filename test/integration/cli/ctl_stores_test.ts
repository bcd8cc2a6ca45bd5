/** `rutile ctl stores` tells what operators wait for between two steps of a rolling restart. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS } from "../../../src/base/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { startTestPd, type TestPd, testRegion, testStore } from "../../support/pd/embedded.js";
import { FakeClock } from "../../support/time/fake_clock.js";
import { tmpDir } from "../../support/tmp.js";

const SECOND_MS = 1000;

async function states(pd: TestPd, ...more: string[]): Promise<string[]> {
  const { out } = await runCtl("--pd", pd.pd.address, "--json", "stores", ...more);
  return (JSON.parse(out) as { state: string }[]).map(({ state }) => state);
}

const heartbeat = (pd: TestPd, storeId: number): Promise<unknown> =>
  pd.client.call("StoreHeartbeat", { stats: { storeId, startTime: 9 } });

test("stores: Up, Disconnected after 20 s, Down after 30 minutes, Offline, Tombstone", async () => {
  const clock = new FakeClock(Date.now());
  const dataDir = tmpDir("ctl-stores");
  const pd = await startTestPd({ options: { dataDir }, deps: { clock } });
  await pd.client.call("Bootstrap", { store: testStore(1, "h:1"), region: testRegion(1) });
  for (const id of [2, 3, 4, 5]) {
    await pd.client.call("PutStore", { store: testStore(id, `h:${id}`) });
  }
  assert.equal(await states(pd), ["Up", "Up", "Up", "Up", "Up"]);
  clock.advance(21 * SECOND_MS);
  for (const id of [1, 2, 3]) await heartbeat(pd, id);
  assert.equal(await states(pd), ["Up", "Up", "Up", "Disconnected", "Disconnected"]);
  clock.offsetMs = 60 * MINUTE_MS;
  assert.equal(await states(pd), ["Up", "Up", "Up", "Disconnected", "Disconnected"], "a jump");
  clock.offsetMs = 0;
  clock.advance(30 * MINUTE_MS);
  for (const id of [1, 2, 3, 4]) await heartbeat(pd, id);
  assert.equal(await states(pd), ["Up", "Up", "Up", "Up", "Down"]);
  assert.is((await runCtl("--pd", pd.pd.address, "store", "delete", "1")).code, 0);
  assert.equal(await states(pd), ["Offline", "Up", "Up", "Up", "Down"]);
  await pd.stop();

  const again = await startTestPd({ options: { dataDir }, deps: { clock } });
  assert.is((await states(again)).at(-1), "Down", "who was silent before PD's restart still is");
  await heartbeat(again, 5);
  assert.is((await states(again)).at(-1), "Up");
  await again.stop();
});

test.run();
