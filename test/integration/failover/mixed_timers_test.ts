/**
 * A leader is cut off from followers with other timers, while clients still reach it. Once its successor has
 * acknowledged a write, it must not answer a read.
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
import { type Host, LIMIT_MS } from "../../support/procedures/host.js";
import { until } from "../../support/procedures/site.js";
import { requires } from "../../support/requires.js";

const RAW_GET = methodInfo("tikvpb.Tikv", "RawGet");
const RAW_PUT = methodInfo("tikvpb.Tikv", "RawPut");
/** For the read that must fail. A lease would answer it at once. */
const REFUSAL_MS = 1000;
const RENEW_MS = 100;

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

const onLinux = requires("Linux", () => process.platform === "linux") ? test : test.skip;

onLinux("a leader beside followers with much shorter ticks serves no stale read", async () => {
  const prepare = (store: Host, index: number): void => {
    if (index > 0) store.settings["raftstore.raft-base-tick-interval"] = '"50ms"';
  };
  const cluster = new Cluster({ hasCable: true, hasSinglePd: true, prepare });
  try {
    await cluster.start();
    await servesNoStaleRead(cluster);
  } finally {
    await cluster.close();
  }
});

test.run();
