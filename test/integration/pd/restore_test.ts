/** What BR and Lightning ask of PD's HTTP API during a restore, and what a failed one leaves behind. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LOGICAL_BITS } from "../../../src/base/index.js";
import { httpNeed } from "../../../src/rpc/access/needs.js";
import { onEverything } from "../../../src/rpc/access/rules.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { ElectedPds } from "../../support/pd/elected.js";
import { PdTestClient, startTestPd, type TestPd, withPdOnDisk } from "../../support/pd/embedded.js";
import { ask, mustAsk } from "../../support/pd/http.js";
import { PdLeader, startStores } from "../../support/pd/leader.js";
import { FakeClock } from "../../support/time/fake_clock.js";

const HOUR_TS = 3_600_000n << LOGICAL_BITS;
/** What BR 5 sends at the start of a restore. */
const PAUSED = {
  "enable-location-replacement": "false",
  "leader-schedule-limit": 12,
  "max-merge-region-keys": 0,
  "max-merge-region-size": 0,
  "max-pending-peer-count": 2_147_483_647,
  "max-snapshot-count": 40,
  "region-schedule-limit": 40,
};
/** BR means 300 seconds, and sends nanoseconds. */
const BR_DELAY = 300_000_000_000;

const schedule = (pd: TestPd) => mustAsk(pd, "GET", "v1/config/schedule");
const ctl = (pd: TestPd, ...args: string[]) => runCtl("--pd", pd.pd.address, ...args);

async function reset(pd: TestPd, ts: bigint, more: object = {}): Promise<string> {
  const { json, status } = await ask(pd, "POST", "v1/admin/reset-ts", { tso: `${ts}`, ...more });
  return `${status} ${json}`;
}

async function withHeldClock(run: (pd: TestPd, clock: FakeClock) => Promise<void>): Promise<void> {
  const clock = new FakeClock(Date.now());
  const pd = await startTestPd({ deps: { clock } });
  try {
    await startStores(pd, 4);
    await run(pd, clock);
  } finally {
    await pd.stop();
  }
}

test("config/schedule?ttlSecond: the values end by themselves", () =>
  withHeldClock(async (pd, clock) => {
    const before = await schedule(pd);
    await mustAsk(pd, "POST", "v1/config/schedule?ttlSecond=300", PAUSED);
    const paused = { ...(before as object), ...PAUSED };
    assert.equal(await schedule(pd), paused);
    clock.advance(300_000);
    await eventually("they end", async () => (await schedule(pd))["max-snapshot-count"] !== 40);
    assert.equal(await schedule(pd), before);
  }));

test("ttlSecond=0 ends them, and the values that come with it change nothing", () =>
  withPdOnDisk(async (pd, again) => {
    const before = await schedule(pd);
    const later = Object.entries(PAUSED).map(([key, value]) => [`schedule.${key}`, `${value}`]);
    await mustAsk(pd, "POST", "v1/config?ttlSecond=300", Object.fromEntries(later));
    assert.is((await schedule(pd))["max-pending-peer-count"], 2_147_483_647);
    // A second restore has read the temporary values, and takes them for the old ones.
    await mustAsk(pd, "POST", "v1/config/schedule?ttlSecond=0", PAUSED);
    assert.equal(await schedule(pd), before);
    assert.equal(await schedule(await again()), before);
  }));

test("stores/limit?ttlSecond is temporary, and refused for single stores", () =>
  withHeldClock(async (pd, clock) => {
    const limit = async () => (await mustAsk(pd, "GET", "v1/stores/limit"))[1]?.["add-peer"];
    const before = await limit();
    await mustAsk(pd, "POST", "v1/stores/limit?ttlSecond=60", { rate: 200 });
    assert.is(await limit(), 200);
    assert.is((await ask(pd, "POST", "v1/store/1/limit?ttlSecond=60", { rate: 9 })).status, 400);
    clock.advance(60_000);
    await eventually("the limit returns", async () => (await limit()) === before);
  }));

test("reset-ts: later timestamps are above it, also after a restart, and no clock is blamed", () =>
  withPdOnDisk(async (pd, again) => {
    const target = (await pd.client.timestamp()) + 23n * HOUR_TS + 200_000n;
    assert.is(await reset(pd, target), "200 Reset ts successfully.");
    const restarted = await again();
    const first = await restarted.client.timestamp();
    assert.ok(first > target && first < target + HOUR_TS);
    await eventually("the timestamps move on", async () => {
      return (await restarted.client.timestamp()) >> LOGICAL_BITS > (first >> LOGICAL_BITS) + 100n;
    });
    const log = [...pd.logs.lines, ...restarted.logs.lines].map(({ message }) => message).join("\n");
    assert.match(log, "timestamps are ahead of the clock since they were reset");
    assert.not.match(log, "set back");
  }));

test("reset-ts: 403 for the past and for a day ahead unless forced, 400 for bad input", () =>
  withPdOnDisk(async (pd) => {
    const now = await pd.client.timestamp();
    const forced = { "force-use-larger": true };
    assert.match(await reset(pd, now), /^403 .*smaller than now/);
    assert.match(await reset(pd, now, forced), /^200/);
    assert.match(await reset(pd, now + 25n * HOUR_TS), /^403 .*force-use-larger/);
    assert.match(await reset(pd, 2n ** 64n - 1n, forced), /^403 .*2200/);
    assert.match(await reset(pd, now, { "force-use-larger": "true" }), /^400/);
    for (const tso of [undefined, 5, "", "-1", "1e3", "0x10", `${2n ** 64n}`])
      assert.is(await reset(pd, 0n, { tso }), "400 invalid tso value", `${tso}`);
    assert.ok((await pd.client.timestamp()) < now + HOUR_TS, "nothing has moved");
    const far = now + 1000n * HOUR_TS;
    const answers = await Promise.all([far, far - HOUR_TS, far].map((ts) => reset(pd, ts, forced)));
    assert.equal(new Set(answers), new Set(["200 Reset ts successfully."]));
    assert.ok((await pd.client.timestamp()) > far);
  }));

test("a new leader keeps the reset and the temporary values, which a follower has passed on", async () => {
  const etcd = await startTestPd();
  const pds = await ElectedPds.start([etcd.pd.address], 2);
  const call = async (address: string, path: string, body?: object) => {
    const init = body && { method: "POST", body: JSON.stringify(body) };
    const answer = await fetch(`http://${address}/pd/api/v1/${path}`, init);
    return answer.ok && ((await answer.json()) as Record<string, unknown>);
  };
  try {
    const leader = await pds.leader();
    const { address } = pds.members.find((member) => member !== leader) ?? leader;
    const target = (BigInt(Date.now()) << LOGICAL_BITS) + HOUR_TS;
    const body = { tso: `${target}`, "force-use-larger": true };
    await eventually("the reset", () => call(address, "admin/reset-ts", body));
    await eventually("the values", () => call(address, "config/schedule?ttlSecond=900", PAUSED));
    await leader.process.kill();
    await pds.leader(leader);
    const shown = await eventually("the new leader", () => call(address, "config/schedule"));
    assert.is(shown["max-pending-peer-count"], 2_147_483_647);
    const asking = new PdTestClient(address, 0n);
    const { header } = await asking.call("GetMembers", {}).finally(() => asking.close());
    const client = new PdTestClient(address, BigInt(`${header?.clusterId}`));
    const ts = await eventually("a timestamp", () => client.timestamp().catch(() => undefined));
    client.close();
    assert.ok(ts > target);
  } finally {
    await pds.stop();
    await etcd.stop();
  }
});

test("accelerate-schedule: the regions of a range are checked before the patrol comes", () =>
  withHeldClock(async (pd) => {
    const leader = new PdLeader(pd);
    const borders = [[], [1], [2], []].map((key) => Uint8Array.from(key));
    await mustAsk(pd, "POST", "v1/schedulers/all", { delay: 600 });
    await mustAsk(pd, "POST", "v1/stores/limit", { rate: 6000 });
    for (const at of [0, 1, 2]) {
      const peers = [1, 2, 3].map((storeId) => ({ id: 100 + at * 10 + storeId, storeId }));
      const range = { startKey: borders[at] as Uint8Array, endKey: borders[at + 1] as Uint8Array };
      await leader.report({ id: 2 + at, ...range, confVer: 5, version: 3, peers, leader: 1 });
    }
    // The clock stands, so the patrol makes one round only. This shows that the last report is checked.
    await eventually("the checks of the reports", async () => {
      return JSON.stringify(await mustAsk(pd, "GET", "v1/operators/reasons")).includes('"region_id":4');
    });
    await mustAsk(pd, "POST", "v1/config", { "max-replicas": 4 });
    const repaired = async (count: number): Promise<number[]> => {
      const ids = () => [...new Set(leader.orders.map(({ regionId }) => regionId))];
      await eventually(`${count} regions get orders`, () => ids().length >= count);
      return ids();
    };
    await mustAsk(pd, "POST", "v1/regions/accelerate-schedule?limit=1", {
      start_key: "01",
      end_key: "",
    });
    assert.equal(await repaired(1), [3]);
    await mustAsk(pd, "POST", "v1/regions/accelerate-schedule/batch", [{ start_key: "02", end_key: "" }]);
    assert.equal(await repaired(2), [3, 4]);
    for (const body of [{}, { start_key: "zz", end_key: "" }, { start_key: 1, end_key: "" }])
      assert.is((await ask(pd, "POST", "v1/regions/accelerate-schedule", body)).status, 400);
    assert.is((await ask(pd, "POST", "v1/regions/accelerate-schedule/batch", {})).status, 400);
    leader.end();
  }));

test("the label schedule=deny ends with its ttl", () =>
  withHeldClock(async (pd, clock) => {
    const labels = [{ key: "schedule", value: "deny", ttl: "5m0s" }];
    const data = [{ start_key: "", end_key: "" }];
    await mustAsk(pd, "POST", "v1/config/region-label/rule", {
      id: "br",
      labels,
      rule_type: "key-range",
      data,
    });
    const shown = async () => JSON.stringify(await mustAsk(pd, "GET", "v1/region/id/2/labels"));
    assert.match(await shown(), "deny");
    clock.advance(301_000);
    assert.not.match(await shown(), "deny");
  }));

test("ctl scheduler shows what a failed restore has left, and its commands end it", () =>
  withHeldClock(async (pd) => {
    const before = await schedule(pd);
    await mustAsk(pd, "POST", "v1/schedulers/balance-leader-scheduler", { delay: BR_DELAY });
    await mustAsk(pd, "POST", "v1/schedulers/balance-region-scheduler", { delay: 1e300 });
    await mustAsk(pd, "POST", "v1/config/schedule?ttlSecond=300", PAUSED);
    assert.is((await ctl(pd, "config", "set", "--ttl", "60", "schedule.merge-schedule-limit=0")).code, 0);
    const paused = await mustAsk(pd, "GET", "v1/schedulers?status=paused&timestamp=");
    assert.equal([paused[0]?.resume_at, paused[1]?.resume_at], Array(2).fill("9999-12-31T23:59:59.000Z"));
    const { out } = await ctl(pd, "scheduler");
    assert.match(out, /^balance-leader-scheduler is paused for more than a year; /m);
    assert.match(out, /^schedule.max-pending-peer-count is 2147483647 until 2\d{3}-/m);
    assert.match(out, /^schedule.merge-schedule-limit is 0 until /m);
    assert.match((await ctl(pd, "--json", "scheduler")).out, /"resumes_at": ?"9999-/);
    for (const [, command = ""] of out.matchAll(/: rutile ctl (.*)$/gm))
      assert.is((await ctl(pd, ...command.split(" "))).code, 0, command);
    assert.not.match((await ctl(pd, "scheduler")).out, /paused|until/);
    assert.equal(await schedule(pd), before);
  }));

test("under access rules, only admins may use these routes", () => {
  for (const path of ["admin/reset-ts", "regions/accelerate-schedule", "config/schedule?ttlSecond=1"])
    assert.equal(httpNeed("POST", `/pd/api/v1/${path}`), onEverything("admin"), path);
});

test.run();
