/**
 * A leader is cut off from followers of another version or with other timers, while clients still reach it. Once
 * its successor has acknowledged a write, it must not answer a read. Timers are the defaults unless a case sets them.
 * @full
 * @timeout 600
 * @cluster
 */
import type { Client } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Cluster } from "../../../bench/failover/support/cluster.js";
import { utf8 } from "../../../src/base/index.js";
import { type kvrpcpb, methodInfo } from "../../../src/format/pb/index.js";
import { callUnary, type LocatedRegion, openChannel } from "../../../src/pd_client/index.js";
import { type Host, LIMIT_MS, type Program, THIS_PROGRAM } from "../../support/procedures/host.js";
import { programOf } from "../../support/procedures/old_builds.js";
import { until } from "../../support/procedures/site.js";
import { requires } from "../../support/requires.js";

/** The last commit whose leases rest on the election timeout alone. */
const OLD = "b517c8b1";
const RAW_GET = methodInfo("tikvpb.Tikv", "RawGet");
const RAW_PUT = methodInfo("tikvpb.Tikv", "RawPut");
/** For the read that must fail. A lease would answer it at once. */
const REFUSAL_MS = 1000;
const RENEW_MS = 100;
const ALIVE = 'rutile_raftstore_neighbours{state="alive"}';

/** Calls one peer of the only Region, whether it leads or not. */
class Replica {
  private readonly channel: Client;
  private readonly context: kvrpcpb.IContext;

  constructor(store: Host, { confVer, id, peers, version }: LocatedRegion) {
    this.channel = openChannel(store.address);
    const peer = peers.find(({ storeId }) => storeId === store.id) ?? null;
    this.context = { regionId: id, regionEpoch: { confVer, version }, peer };
  }

  async put(key: string, value: string): Promise<boolean> {
    const request = { context: this.context, key: utf8(key), value: utf8(value) };
    const reply = await callUnary(this.channel, RAW_PUT, request, LIMIT_MS);
    return reply.ok && !reply.value.regionError && !reply.value.error;
  }

  /** Returns undefined if the store refuses or is silent. */
  async get(key: string, timeoutMs = LIMIT_MS): Promise<string | undefined> {
    const reply = await callUnary(this.channel, RAW_GET, { context: this.context, key: utf8(key) }, timeoutMs);
    if (!reply.ok || reply.value.regionError || reply.value.error) return undefined;
    return Buffer.from(reply.value.value).toString();
  }

  close(): void {
    this.channel.close();
  }
}

async function servesNoStaleRead(cluster: Cluster): Promise<void> {
  const { stores } = cluster;
  const [region] = (await cluster.regions()) as [LocatedRegion];
  const replicas = stores.map((store) => new Replica(store, region));
  const [leader, ...followers] = replicas as [Replica, Replica, Replica];
  // Writes keep the lease at its full length, and followers with short ticks from campaigning.
  const renewal = setInterval(() => void leader.put("other", "v"), RENEW_MS);
  try {
    await until("the first store serves", async () => {
      await cluster.gatherRegions();
      return (await leader.put("k", "old")) && (await leader.get("k")) === "old";
    });
    await cluster.cut((...ends) => ends.includes(stores[0]) && stores.slice(1).some((it) => ends.includes(it)));
    clearInterval(renewal);
    await until("a successor takes a write", async () =>
      (await Promise.all(followers.map((follower) => follower.put("k", "new")))).includes(true),
    );
    assert.is(await leader.get("k", REFUSAL_MS), undefined, "the former leader answers no read");
    assert.equal(cluster.deaths, []);
  } finally {
    clearInterval(renewal);
    for (const replica of replicas) replica.close();
  }
}

async function withCluster(
  prepare: (store: Host, index: number) => void,
  work: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const cluster = new Cluster({ hasCable: true, hasSinglePd: true, prepare });
  try {
    await cluster.start();
    await work(cluster);
  } finally {
    await cluster.close();
  }
}

/** Waits until each of the three stores has beats from both others. */
async function beatsFlow(cluster: Cluster): Promise<void> {
  await until("the stores watch each other", async () => (await cluster.metric(ALIVE)) === 6);
}

const isLinux = requires("Linux", () => process.platform === "linux");
const old = isLinux ? await programOf(OLD) : undefined;
const onLinux = isLinux ? test : test.skip;
const withOld = old === undefined ? test.skip : test;

function oldAt(...indexes: number[]): (store: Host, index: number) => void {
  return (store, index) => {
    if (indexes.includes(index)) store.program = old as Program;
  };
}

withOld("an old leader beside new followers serves no stale read", () => withCluster(oldAt(0), servesNoStaleRead));

withOld("a new leader beside old followers serves no stale read", () => withCluster(oldAt(1, 2), servesNoStaleRead));

onLinux("a leader beside followers with much shorter ticks serves no stale read", () =>
  withCluster((store, index) => {
    if (index > 0) store.settings["raftstore.raft-base-tick-interval"] = '"50ms"';
  }, servesNoStaleRead),
);

withOld("the upgrade of the last store turns the capability on, and no read is stale then", () =>
  withCluster(oldAt(0), async (cluster) => {
    const last = cluster.stores[0] as Host;
    assert.is(await cluster.metric(ALIVE), 0);
    await last.restart(THIS_PROGRAM);
    await beatsFlow(cluster);
    await servesNoStaleRead(cluster);
  }),
);

test.run();
