/** A leader writes nothing to its log or its followers that some member does not understand. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, ok, utf8 } from "../../../../src/base/index.js";
import type { Region } from "../../../../src/format/region/index.js";
import type { AdminCommand, Peer } from "../../../../src/store/raftstore/index.js";
import { StoreCapabilities, type StoreCapabilityDeps } from "../../../../src/store/raftstore/workers/capabilities.js";
import { Consent, OLD_PD } from "../../../support/pd/consenting_pd.js";
import { FakePd } from "../../../support/pd/fake_pd.js";
import { RaftCluster } from "../../../support/raft/cluster.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

const [LEFT, RIGHT] = [100, 2];
/** More than the interval at which stores ask PD. */
const ASKING_TICKS = 11;

/** Two regions that store 1 leads. PD knows store 4 as one of the oldest version. */
async function mixed(): Promise<{ cluster: RaftCluster; consent: Consent }> {
  const cluster = await RaftCluster.open({ options: { hibernateRegions: true } });
  const consent = new Consent(cluster.pd);
  consent.register(4, "oldest");
  // Store 1 starts last, so that it gets PD's orders.
  for (const store of cluster.stores.toReversed()) store.live.startHeartbeats();
  const part = { splitKey: utf8("m"), newRegionId: LEFT, newPeerIds: [101, 102, 103] };
  await cluster.mustAdmin(RIGHT, () => ({ kind: "split", parts: [part], rightDerive: true }));
  for (const id of [LEFT, RIGHT]) await cluster.mustTransfer(id, 1);
  for (const key of ["a", "x"]) await cluster.mustPut(key, key);
  return { cluster, consent };
}

const peerOf = (cluster: RaftCluster, id: number) => cluster.store(1).peer(id) as Peer;
const regionCount = (cluster: RaftCluster) => cluster.store(1).live.delegates().length;

async function orderMerge(cluster: RaftCluster): Promise<void> {
  const { confVer, version } = peerOf(cluster, LEFT).region;
  const merge = { target: peerOf(cluster, RIGHT).region };
  cluster.pd.order({ regionId: LEFT, confVer, version, targetPeer: undefined, merge });
  await cluster.tick(10);
}

/** Returns why the leader of LEFT refuses a command, and asserts that its log has not grown. */
async function refusalOf(cluster: RaftCluster, command: AdminCommand): Promise<string> {
  const { rawNode } = peerOf(cluster, LEFT);
  const before = rawNode.lastIndex;
  const answers = cluster.admin(cluster.store(1), LEFT, command);
  await cluster.settle();
  assert.is(rawNode.lastIndex, before);
  return answers[0]?.ok === false ? answers[0].error.message : "accepted";
}

function beginnings(target: Region): AdminCommand[] {
  return [
    { kind: "prepareMerge", target, minIndex: 0 },
    { kind: "prepareFlashback", startTs: 5n },
    { kind: "finishFlashback" },
  ];
}

test("no merge or flashback enters a log beside an old store, or under an old PD", async () => {
  const { cluster, consent } = await mixed();
  const commands = beginnings(peerOf(cluster, RIGHT).region);
  for (const command of commands) {
    assert.match(await refusalOf(cluster, command), "is off because store 4 runs an older version");
  }
  consent.register(4, "this");
  consent.failure = OLD_PD;
  await cluster.restart(1);
  cluster.store(1).live.startHeartbeats();
  await cluster.mustTransfer(LEFT, 1);
  for (const command of commands) assert.match(await refusalOf(cluster, command), /upgrade PD$/);
});

test("a merge is ordered in vain until the last store is upgraded; then no old one joins", async () => {
  const { cluster, consent } = await mixed();
  await orderMerge(cluster);
  assert.is(regionCount(cluster), 2);
  consent.register(4, "this");
  await cluster.tick(ASKING_TICKS);
  assert.ok(consent.register(4, "oldest"), "nothing has been used, so a store may go back");
  await orderMerge(cluster);
  assert.is(regionCount(cluster), 2, "the leader asks PD, and does not trust its last answer");
  consent.register(4, "this");
  await orderMerge(cluster);
  assert.is(regionCount(cluster), 1);
  assert.not.ok(consent.register(5, "oldest"));
  consent.forget();
  await cluster.tick(ASKING_TICKS);
  assert.not.ok(consent.register(5, "oldest"), "the stores tell PD again what they have used");
});

test("a merge and a flashback that another version began are finished", async () => {
  for (const kind of ["prepareMerge", "prepareFlashback"]) {
    const { cluster } = await mixed();
    const { capabilities } = cluster.store(1).live;
    const command = beginnings(peerOf(cluster, RIGHT).region).find((one) => one.kind === kind);
    const { allows } = capabilities;
    capabilities.allows = () => true;
    await cluster.mustAdmin(LEFT, () => command as AdminCommand);
    capabilities.allows = allows;
    if (kind === "prepareFlashback") {
      cluster.admin(cluster.store(1), LEFT, { kind: "finishFlashback" });
    } else await cluster.until("one region is left", () => regionCount(cluster) === 1);
    await cluster.mustPut("a", "after");
  }
});

test("regions hibernate only while every store understands it", async () => {
  const { cluster, consent } = await mixed();
  const extras = new Set<string>();
  cluster.filter = (_from, _to, { extra }) => extras.add(extra).size > 0;
  await cluster.tick(80);
  assert.equal([...extras], ["none"]);
  consent.register(4, "this");
  await cluster.until("a region sleeps", () => peerOf(cluster, LEFT).isHibernating);
  assert.ok(consent.register(5, "oldest"), "hibernation leaves no trace that keeps a store out");
  await cluster.tick(ASKING_TICKS);
  cluster.put(cluster.store(1), "a", "wakes the region", LEFT);
  await cluster.tick(80);
  assert.not.ok(peerOf(cluster, LEFT).isHibernating);
});

test("a store registers again with a PD that remembers it from before its upgrade", async () => {
  const { cluster, consent } = await mixed();
  await cluster.tick(ASKING_TICKS);
  assert.equal([...cluster.pd.stores.keys()], []);
  consent.register(2, "oldest");
  await cluster.tick(ASKING_TICKS);
  assert.equal([...cluster.pd.stores.keys()], [2]);
});

test("a store knows of a use after its restart, although PD has been rebuilt", async () => {
  const { cluster, consent } = await mixed();
  consent.register(4, "this");
  const capabilities = () => cluster.store(1).store?.capabilities as StoreCapabilities;
  assert.is(await capabilities().acquire("raw-feed"), undefined);
  await cluster.settle();
  consent.rebuild(2);
  await cluster.restart(1);
  assert.is(await capabilities().isInUse("raw-feed"), true);
  assert.is(await capabilities().isInUse("flashback"), false);
});

test("a store knows what raw history is gone after its restart, although PD has been rebuilt", async () => {
  const { cluster, consent } = await mixed();
  consent.register(4, "this");
  const capabilities = () => cluster.store(1).store?.capabilities as StoreCapabilities;
  assert.is(await capabilities().isInUse("raw-feed", 70n), false);
  await cluster.settle();
  consent.rebuild(2);
  await cluster.restart(1);
  assert.is(capabilities().rawLostTs, 70n);
});

function capabilitiesUnder(pd: FakePd, onInUse?: (name: string) => void): StoreCapabilities {
  const used = new Set<string>();
  const deps = {
    marks: {
      hasUsed: (name: string) => used.has(name),
      noteUse: (name: string) => used.add(name),
      rawLostTs: 0n,
      noteRawLoss: () => {},
    },
    pd: pd as StoreCapabilityDeps["pd"],
    timers: new FakeTimers(),
    register: async () => {},
    onInUse,
  };
  return new StoreCapabilities({ storeId: 1, intervalMs: 1000 }, deps);
}

test("a store that a rebuilt PD has not heard from delays a first use, and nothing else", async () => {
  const pd = new FakePd();
  const consent = new Consent(pd);
  const capabilities = capabilitiesUnder(pd);
  assert.is(await capabilities.acquire("txn-expiry"), undefined);
  consent.rebuild(2);
  consent.rebuild(3, true);
  assert.equal(await capabilities.acquire("merge"), {
    message: "merge is waiting for store 2 to register with the rebuilt PD: start or remove it",
    isPassing: true,
  });
  assert.equal([capabilities.allows("txn-expiry"), capabilities.allows("hibernate")], [true, false]);
  consent.register(4, "oldest");
  assert.equal(await capabilities.acquire("merge"), {
    message: "merge is off because store 4 runs an older version of Rutile: upgrade or remove it",
    isPassing: false,
  });
  assert.not.ok(capabilities.allows("txn-expiry"));
  for (const id of [2, 4]) consent.register(id, "this");
  assert.is(await capabilities.acquire("merge"), undefined, "the lost store does not count");
});

test("the answer to another question does not let a store remove raw history", async () => {
  const pd = new FakePd();
  const answers = [err({ kind: "unavailable", message: "away" }), ok([])];
  Object.assign(pd, { agreeOnCapabilities: async () => answers.shift() });
  const capabilities = capabilitiesUnder(pd);
  const asked = [capabilities.isInUse("raw-feed", 70n), capabilities.isInUse("raw-feed")];
  assert.equal(await Promise.all(asked), [undefined, false]);
});

test("a store uses a lasting capability only after it has noted that on its disk", async () => {
  const pd = new FakePd();
  new Consent(pd);
  const noted: string[] = [];
  let isFull = true;
  const onInUse = (name: string): void => {
    if (isFull) throw new Error("no space left");
    noted.push(name);
  };
  const capabilities = capabilitiesUnder(pd, onInUse);
  const heldBack = await capabilities.acquire("txn-expiry");
  assert.equal([heldBack?.isPassing, capabilities.allows("txn-expiry")], [true, false]);
  assert.match(heldBack?.message ?? "", "cannot record it in its data directory: no space left");
  isFull = false;
  assert.is(await capabilities.acquire("txn-expiry"), undefined);
  assert.is(await capabilities.acquire("merge"), undefined);
  assert.equal(noted, ["txn-expiry", "merge"]);
});

test.run();
