/**
 * Resource groups, as TiDB lists, makes and uses them; timestamps and settings that SQL nodes share.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { fromBigInt, resource_manager as rm, toBigInt } from "../../../src/format/pb/index.js";
import { eventually } from "../../support/eventually.js";
import { collect, startTestPd, type TestPd, testRegion, testStore, withPdOnDisk } from "../../support/pd/embedded.js";
import { mustAsk } from "../../support/pd/http.js";
import { FakeClock } from "../../support/time/fake_clock.js";

const SERVICE = "resource_manager.ResourceManager";
const keyspaceId = { value: 0xffff_ffff };

function groupOf(name: string, fillRate: number, burstLimit = fillRate): rm.IResourceGroup {
  const settings = { fillRate, burstLimit };
  return { name, mode: rm.GroupMode.RUMode, rUSettings: { rU: { settings } }, keyspaceId };
}

test("default is there; others are made, changed, deleted, and kept over a restart", () =>
  withPdOnDisk(async (first, again) => {
    const name = "default";
    const get = { resourceGroupName: name, keyspaceId, withRuStats: true };
    const { group } = await first.client.callRaw(SERVICE, "GetResourceGroup", get);
    assert.is(toBigInt(group?.rUSettings?.rU?.settings?.burstLimit ?? 0), -1n);
    assert.is(group?.RUStats?.rRU, 0, "TiDB reads it without a check");
    const add = { group: groupOf("oltp", 500) };
    assert.is((await first.client.callRaw(SERVICE, "AddResourceGroup", add)).body, "Success!");
    const change = { group: { ...groupOf("oltp", 700), priority: 16 } };
    await first.client.callRaw(SERVICE, "ModifyResourceGroup", change);
    const pd = await again();
    const list = { keyspaceId };
    const listed = await pd.client.callRaw(SERVICE, "ListResourceGroups", list);
    const shown = listed.groups.map(({ name, priority }) => [name, priority]);
    assert.equal(shown, [
      ["default", 8],
      ["oltp", 16],
    ]);
    const key = utf8("resource_group/settings/oltp");
    const range = await pd.client.callRaw("etcdserverpb.KV", "Range", { key });
    const watched = rm.ResourceGroup.decode(range.kvs[0]?.value ?? new Uint8Array(0));
    const rate = watched.rUSettings?.rU?.settings?.fillRate ?? 0;
    assert.is(toBigInt(rate), 700n, "where clients watch it");
    const drop = (name: string) =>
      pd.client.callRaw(SERVICE, "DeleteResourceGroup", { resourceGroupName: name, keyspaceId });
    await drop("oltp");
    const wrong = await drop("default").catch((error: Error) => error.message);
    assert.match(String(wrong), /cannot delete reserved group/);
    const gone = await drop("oltp").catch((error: Error) => error.message);
    assert.match(String(gone), /the oltp resource group does not exist/);
  }));

test("what a unit costs is where clients read it at their start", () =>
  withPdOnDisk(async (pd) => {
    const key = utf8("resource_group/controller");
    const read = () => pd.client.callRaw("etcdserverpb.KV", "Range", { key });
    await eventually("it is saved", async () => (await read()).kvs.length === 1);
    const text = utf8Decode((await read()).kvs[0]?.value ?? new Uint8Array(0));
    assert.is(JSON.parse(text)["request-unit"]["write-base-cost"], 1);
  }));

test("tokens: without limit for default, at the group's rate for others; use is summed up", async () => {
  // The bucket fills with the time between two requests.
  const pd = await startTestPd({ deps: { clock: new FakeClock(Date.now()) } });
  try {
    await pd.client.call("Bootstrap", { store: testStore(1, "h:1"), region: testRegion(1) });
    await pd.client.callRaw(SERVICE, "AddResourceGroup", { group: groupOf("slow", 100) });
    const stream = pd.client.duplex(SERVICE, "AcquireTokenBuckets");
    const answers = collect(stream);
    const ask = (resourceGroupName: string, value: number) => ({
      clientUniqueId: fromBigInt(7n),
      targetRequestPeriodMs: 5000,
      requests: [
        {
          ...{ resourceGroupName, keyspaceId },
          ruItems: { requestRU: [{ value }] },
          consumptionSinceLastRequest: { rRU: 2 },
        },
      ],
    });
    for (const name of ["default", "slow", "slow", "none"]) stream.write(ask(name, 1e9));
    stream.end();
    const { error, messages } = await answers;
    assert.is(error, undefined);
    const tokens = (messages as rm.TokenBucketsResponse[]).map(
      ({ responses }) => responses[0]?.grantedRUTokens[0]?.grantedTokens?.tokens,
    );
    assert.is(tokens[0], 1e9);
    assert.ok(Number(tokens[1]) <= 100 + 5 * 100 + 1, `the burst and a loan: ${tokens[1]}`);
    assert.ok(Number(tokens[2]) >= 250 && Number(tokens[2]) < 300, `in debt: ${tokens[2]}`);
    assert.is(tokens[3], undefined, "a group that is gone gets no answer");
    const get = { resourceGroupName: "slow", keyspaceId, withRuStats: true };
    const { group } = await pd.client.callRaw(SERVICE, "GetResourceGroup", get);
    assert.is(group?.RUStats?.rRU, 4);
  } finally {
    await pd.stop();
  }
});

test("the external timestamp grows, never above now, and survives a restart", () =>
  withPdOnDisk(async (first, again) => {
    const now = await first.client.timestamp();
    const set = async (pd: TestPd, ts: bigint): Promise<string> => {
      const timestamp = fromBigInt(ts);
      const { header } = await pd.client.call("SetExternalTimestamp", { timestamp });
      return header?.error?.message ?? "";
    };
    assert.is(await set(first, now), "");
    assert.match(await set(first, now + (1n << 40n)), /should not be larger than global ts/);
    assert.match(await set(first, now - 1n), /should be larger than current/);
    const pd = await again();
    const { timestamp } = await pd.client.call("GetExternalTimestamp", {});
    assert.is(toBigInt(timestamp), now);
  }));

test("min-resolved-ts: not enabled until all leading stores report, then the least", () =>
  withPdOnDisk(async (pd) => {
    const path = "v1/min-resolved-ts";
    const off = { min_resolved_ts: 0, persist_interval: "0s", stores_min_resolved_ts: null };
    assert.equal(await mustAsk(pd, "GET", path), off);
    const stream = pd.client.stream("RegionHeartbeat");
    const answers = collect(stream);
    const leader = { id: 3, storeId: 1 };
    stream.write({ header: pd.client.header, region: testRegion(1), leader });
    stream.end();
    await answers;
    await pd.client.call("ReportMinResolvedTS", { storeId: 1, minResolvedTs: 42 });
    const on = await mustAsk(pd, "GET", `${path}?scope=1,7`);
    const stores_min_resolved_ts = { "1": 42, "7": 0 };
    const expected = { is_real_time: true, min_resolved_ts: 42, persist_interval: "1s" };
    assert.equal(on, { ...expected, stores_min_resolved_ts });
  }));

test("global config: stored, loaded by name and whole, only below its own path", () =>
  withPdOnDisk(async (pd) => {
    const item = { name: "enable_resource_metering", value: "true" };
    await pd.client.callRaw("pdpb.PD", "StoreGlobalConfig", { changes: [item] });
    const load = (request: object) => pd.client.callRaw("pdpb.PD", "LoadGlobalConfig", request);
    const named = await load({ names: [item.name, "none"] });
    assert.is(utf8Decode(named.items[0]?.payload ?? new Uint8Array(0)), "true");
    assert.is(named.items[1]?.error?.message, "key none not found");
    const all = await load({ configPath: "/global/config" });
    assert.equal(
      all.items.map(({ name }) => name),
      [`/global/config/${item.name}`],
    );
    const outside = load({ configPath: "/tidb" }).catch((error: Error) => error.message);
    assert.match(String(await outside), /is not allowed/);
  }));

test.run();
