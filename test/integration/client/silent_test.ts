/**
 * Scripted stores and PDs that fall silent. Calls have no time-outs, and most have no budget for retries,
 * so neither a deadline nor a broken connection can be what saves them.
 *
 * @full
 * @alone
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { sleep } from "../../../src/base/timers/index.js";
import { type ConnectOptions, connect } from "../../../src/client/index.js";
import { PdClient } from "../../../src/pd_client/index.js";
import { type ClientCluster, NO_DEADLINES, rejection, withCluster } from "../../support/client/cluster.js";
import { FakeCluster, type FakeRegion } from "../../support/client/fake_cluster.js";
import { ScriptedPd } from "../../support/client/scripted_pd.js";
import type { ScriptedStore } from "../../support/client/scripted_store.js";
import { eventually } from "../../support/eventually.js";
import { Cable } from "../../support/net/cable.js";
import { stall } from "../../support/time/stall.js";

interface Cabled extends ClientCluster {
  /** In front of `first`, which leads. */
  readonly cable: Cable;
  readonly first: ScriptedStore;
  readonly second: ScriptedStore;
  readonly region: FakeRegion;
}

function withCable(body: (parts: Cabled) => Promise<void>, config: ConnectOptions = {}): Promise<void> {
  const run = async (parts: ClientCluster): Promise<void> => {
    const [first, second] = parts.stores as [ScriptedStore, ScriptedStore];
    const cable = await Cable.to(first.address);
    parts.cluster.addresses.set(1, cable.address);
    const region = parts.cluster.regions[0] as FakeRegion;
    await body({ ...parts, cable, first, second, region }).finally(() => cable.close());
  };
  return withCluster(run, { storesCount: 3, retryBudgetMs: 0, ...config });
}

const count = ({ log }: ScriptedStore, command: string): number =>
  log.filter((entry) => entry.endsWith(command)).length;
const searched = (store: ScriptedStore): Promise<unknown> =>
  eventually("a follower is asked again and again", () => count(store, "RawScan") >= 3);

test("calls leave a frozen leader for the next, without PD; only a swap that has left is undetermined", () =>
  withCable(
    async ({ cable, client, pd, region, second }) => {
      await client.put("a", "1");
      await eventually("all addresses were asked for", () => pd.count("GetStore") === 3);
      await client.pd.getAllStores();
      pd.stop();
      cable.pull();
      const puts = Array.from({ length: 1000 }, (_, i) => client.put(`k${i}`, "v"));
      const early = rejection(client.compareAndSwap("early", undefined, "1"));
      await searched(second);
      const late = client.compareAndSwap("late", undefined, "1");
      region.leader = 2;
      await Promise.all([...puts, late, client.get("a")]);
      assert.match(await early, /^RUTILE:Client:Undetermined: .*another store serves/);
      assert.equal([count(second, "RawPut"), count(second, "RawCompareAndSwap")], [1000, 1]);
      assert.ok(count(second, "RawScan") < 500, "the calls share one search");
      cable.plug();
      region.leader = 1;
      await client.put("a", "2");
    },
    // Enough for one repeat of the puts that have left.
    { retryBudgetMs: 2 },
  ));

test("a swap that hangs in a handshake goes to a peer that only PD knows", () =>
  withCable(async ({ cable, client, region, second }) => {
    const { peers } = region;
    region.peers = peers.slice(0, 1);
    await client.get("a");
    cable.pull();
    Object.assign(region, { peers, confVer: 3, leader: 2 });
    await client.compareAndSwap("a", undefined, "1");
    assert.is(count(second, "RawCompareAndSwap"), 1);
  }));

test("a silent store that stays the leader executes each call once", () =>
  withCable(async ({ cable, client, first, second }) => {
    await client.delete("a");
    cable.pull();
    const write = (key: string) => [client.put(key, "1"), client.compareAndSwap(key, "0", "2")];
    const early = write("a");
    await searched(second);
    const late = write("b");
    await sleep(100);
    cable.plug();
    await Promise.all([...early, ...late]);
    assert.equal([count(first, "RawPut"), count(first, "RawCompareAndSwap")], [2, 2]);
  }));

test("a long request and a stall of the client are no silence", () =>
  withCable(async ({ client, first, second }) => {
    await client.get("a");
    first.onBatch = (stream, { requestIds }) => {
      stall(1600);
      void sleep(1800).then(() => stream.write({ requestIds, responses: [{ RawGet: {} }] }));
      return true;
    };
    await client.get("a");
    assert.equal(second.log, []);
  }));

test("calls wait for an election together, and need no PD for it", () =>
  withCable(
    async ({ client, pd, region, second }) => {
      await client.put("a", "1");
      region.leader = 0;
      const puts = Array.from({ length: 500 }, (_, i) => client.put(`k${i}`, "v"));
      await searched(second);
      assert.ok(pd.count("GetRegion") <= 2);
      region.leader = 2;
      await Promise.all(puts);
    },
    { retryBudgetMs: Infinity },
  ));

test("after storeNotMatch the name is dialled again", () =>
  withCable(
    async ({ cable, client, first, second }) => {
      cable.aim(second.address);
      const put = client.put("a", "1");
      await eventually("the wrong store has answered", () => second.log.length > 0);
      cable.aim(first.address);
      await put;
      assert.is(count(first, "RawPut"), 1);
    },
    { retryBudgetMs: 20_000 },
  ));

test("the wait for a frozen PD also reveals the store that was lost with it", () =>
  withCable(async ({ cable, cluster, pd, region }) => {
    const [next, pdCable] = [await ScriptedPd.start(cluster), await Cable.to(pd.address)];
    pd.leaderUrl = pdCable.address;
    next.leaderUrl = pdCable.address;
    const pdEndpoints = [pdCable.address, next.address];
    const client = await connect({ pdEndpoints, ...NO_DEADLINES });
    try {
      await client.put("a", "1");
      cable.pull();
      pdCable.pull();
      const timestamp = client.pd.getTimestamps(1);
      await eventually("an election's time has passed", () => next.count("GetMembers") > 20);
      next.leaderUrl = next.url;
      region.leader = 2;
      assert.ok((await timestamp).ok);
      assert.is(await rejection(client.compareAndSwap("a", "1", "2")), "resolved");
    } finally {
      await client.close();
      next.stop();
      pdCable.close();
    }
  }));

for (const when of ["under way", "in a handshake"]) {
  test(`calls and timestamps ${when} leave a frozen PD once another leads`, async () => {
    const cluster = new FakeCluster();
    const [old, next] = [await ScriptedPd.start(cluster), await ScriptedPd.start(cluster)];
    const cable = await Cable.to(old.address);
    old.leaderUrl = cable.address;
    next.leaderUrl = cable.address;
    next.physical++;
    const endless = { requestTimeoutMs: Infinity, memberTimeoutMs: Infinity };
    const client = new PdClient({ endpoints: [cable.address, next.address], ...endless });
    try {
      if (when === "under way") assert.ok((await client.getTimestamps(1)).ok);
      cable.pull();
      const calls = [client.allocId(), client.getTimestamps(1)];
      await eventually("the follower is asked again and again", () => next.count("GetMembers") > 4);
      next.leaderUrl = next.url;
      for (const reply of await Promise.all(calls)) assert.ok(reply.ok);
      assert.equal([next.count("AllocID"), next.tsoMessages], [1, 1]);
    } finally {
      await client.close();
      old.stop();
      next.stop();
      cable.close();
    }
  });
}

test.run();
