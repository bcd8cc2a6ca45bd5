/** The configuration through PD's HTTP API: changes for good and for a while, and what is shown. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS } from "../../../../src/base/index.js";
import { eventually } from "../../../support/eventually.js";
import { startTestPd, type TestPd, testRegion, testStore } from "../../../support/pd/embedded.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { tmpDir } from "../../../support/tmp.js";

const PATH = "/pd/api/v1/config";

async function post(pd: TestPd, body: object, query = "", path = PATH): Promise<string> {
  const init = { method: "POST", body: JSON.stringify(body) };
  const answer = await fetch(`http://${pd.pd.address}${path}${query}`, init);
  return `${answer.status} ${await answer.json()}`;
}

async function schedule(pd: TestPd): Promise<Readonly<Record<string, unknown>>> {
  const answer = await fetch(`http://${pd.pd.address}${PATH}`);
  return ((await answer.json()) as { schedule: Record<string, unknown> }).schedule;
}

const snapshots = async (pd: TestPd): Promise<unknown> => (await schedule(pd))["max-snapshot-count"];

const UPDATED = "200 The config is updated.";
const KEY = "schedule.max-snapshot-count";

async function withPd(run: (pd: TestPd, clock: FakeClock) => Promise<void>): Promise<void> {
  const clock = new FakeClock(Date.now());
  const pd = await startTestPd({ deps: { clock } });
  try {
    await run(pd, clock);
  } finally {
    await pd.stop();
  }
}

test("ttlSecond: in effect and shown for that time, then the lasting value returns", () =>
  withPd(async (pd, clock) => {
    assert.is(await post(pd, { [KEY]: 8 }), UPDATED);
    assert.is(await post(pd, { [KEY]: "3", "default-add-peer": 99 }, "?ttlSecond=60"), UPDATED);
    assert.is(await snapshots(pd), 3);
    const held = `400 need to clean up TTL first for ${KEY}`;
    assert.is(await post(pd, { [KEY]: 5 }), held);
    clock.offsetMs = -10 * MINUTE_MS;
    clock.advance(59_000);
    assert.is(await snapshots(pd), 3, "a wall clock that is set does not matter");
    clock.advance(1000);
    await eventually("the value returns", async () => (await snapshots(pd)) === 8);
    assert.is(await post(pd, { [KEY]: 5 }), UPDATED);
  }));

test("ttlSecond=0 ends a temporary value at once", () =>
  withPd(async (pd) => {
    assert.is(await post(pd, { [KEY]: 3 }, "?ttlSecond=600"), UPDATED);
    assert.is(await post(pd, { [KEY]: 3 }, "?ttlSecond=0"), UPDATED);
    assert.is(await snapshots(pd), 64);
  }));

test("which items may be temporary is PD's list; what is no good changes nothing", () =>
  withPd(async (pd) => {
    // What BR and Lightning send.
    const restore = {
      "schedule.max-merge-region-keys": 0,
      "schedule.max-merge-region-size": 0,
      "schedule.leader-schedule-limit": 40,
      "schedule.region-schedule-limit": 40,
      "schedule.max-pending-peer-count": 100,
      "schedule.enable-location-replacement": "false",
    };
    assert.is(await post(pd, restore, "?ttlSecond=300"), UPDATED);
    const shown = await schedule(pd);
    assert.equal([shown["leader-schedule-limit"], shown["enable-location-replacement"]], [40, "false"]);
    const cases: [object, string, RegExp][] = [
      [{ [KEY]: 1, "replication.max-replicas": 5 }, "60", /^400 unsupported ttl config repl/],
      [{ "max-snapshot-count": 1 }, "60", /^400 unsupported ttl config max-snapshot-count$/],
      [{ [KEY]: "many" }, "60", /^400 .*"many" is not a valid value$/],
      [{ [KEY]: 1 }, "soon", /^400 ttlSecond: "soon" is not a number of seconds/],
      [{ [KEY]: 1 }, "-1", /^400 ttlSecond/],
      [{}, "60", /^400 no config item is given/],
    ];
    for (const [body, ttl, expected] of cases) {
      assert.match(await post(pd, body, `?ttlSecond=${ttl}`), expected);
    }
    assert.match(
      await post(pd, { "max-replicas": 1 }, "?ttlSecond=9", `${PATH}/replicate`),
      /^400 unsupported ttl config replication.max-replicas$/,
    );
    assert.is(await snapshots(pd), 64);
  }));

test("stores ask in vain for splits while enable-tikv-split-region is off", () =>
  withPd(async (pd) => {
    await pd.client.call("Bootstrap", { store: testStore(1, "h:1"), region: testRegion(1) });
    const ask = async (): Promise<string | undefined> => {
      const request = { region: testRegion(1), splitCount: 1 };
      const { header } = await pd.client.call("AskBatchSplit", request);
      return header?.error?.message;
    };
    const off = { "schedule.enable-tikv-split-region": false };
    assert.is(await post(pd, off, "?ttlSecond=60"), UPDATED);
    assert.match(String(await ask()), /tikv split region disabled/);
    assert.is(await post(pd, off, "?ttlSecond=0"), UPDATED);
    assert.is(await ask(), undefined);
  }));

test("a restart keeps temporary values for the rest of their time", async () => {
  const dataDir = tmpDir("pd-ttl");
  const clock = new FakeClock(Date.now());
  const start = (): Promise<TestPd> => startTestPd({ options: { dataDir }, deps: { clock } });
  const first = await start();
  assert.is(await post(first, { [KEY]: 3 }, "?ttlSecond=60"), UPDATED);
  await first.stop();
  clock.advance(MINUTE_MS / 2);
  const second = await start();
  assert.is(await snapshots(second), 3);
  await second.stop();
  clock.advance(MINUTE_MS / 2);
  const third = await start();
  assert.is(await snapshots(third), 64);
  await third.stop();
});

test.run();
