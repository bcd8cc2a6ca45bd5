/**
 * The change feed of three stores on disk: a leader that moves, hibernates, and is cut off.
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @cluster
 */
import { Client, credentials } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { librocksdbPresent } from "../../../src/engine/index.js";
import { fromBigInt } from "../../../src/format/pb/index.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { EventFeedCall } from "../../support/feed/calls.js";
import { requires } from "../../support/requires.js";
import { startTxnCluster, Wire, wiredClient } from "../../support/txn/cluster.js";

const binding = process.env.RUTILE_ENGINE ?? "rocksdb";
const present = binding !== "librocksdb" || requires("librocksdb", librocksdbPresent);
const config = {
  "engine.binding": binding,
  "cdc.min-ts-interval": "50ms",
  "raftstore.raft-log-gc-tick-interval": "100ms",
  "raftstore.split-region-check-tick-interval": "100ms",
  "schedule.leader-schedule-limit": 0,
};

(present ? test : test.skip)("a feed resumes at a new leader, and never falls silent", async () => {
  const { cluster, stop } = await startTxnCluster({
    stores: 3,
    memory: false,
    shortTicks: true,
    config,
  });
  const client = await wiredClient(cluster, new Wire(), NO_DEADLINES);
  const channels = cluster.stores.map(({ address }) => new Client(address, credentials.createInsecure()));
  const put = (value: string) => client.transaction((txn) => txn.put("k", value));
  const [region] = await cluster.regions();
  assert.ok(region);
  const subscribe = (store: number, checkpointTs: bigint): EventFeedCall => {
    const call = new EventFeedCall(channels[store] as Client);
    const regionEpoch = { version: Number(region.version) };
    const header = { ticdcVersion: "5.0.0" };
    call.stream.write({
      header,
      regionId: Number(region.id),
      regionEpoch,
      checkpointTs: fromBigInt(checkpointTs),
    });
    return call;
  };
  /** Follows the leader, which a stall of the machine may move at any time. */
  const atLeader = (checkpointTs: bigint) =>
    eventually("the leader serves the feed", async () => {
      const store = await cluster.leaderOf("k").catch(() => 0);
      const call = subscribe(store, checkpointTs);
      const lines = await call.scanned();
      return lines.at(-1) === "INITIALIZED" && { call, lines, store };
    });
  const values = (lines: string[]): string[] => lines.flatMap((line) => / k=(.*) \S+$/.exec(line)?.[1] ?? []);
  try {
    await put("1");
    await put("L".repeat(1000));
    const first = await atLeader(0n);
    assert.equal(values(first.lines), ["L*1000 old=1", "1"]);
    const next = (first.store + 1) % 3;
    await cluster.transferLeader(region.id, next);
    assert.equal(await first.call.scanned(), ["END notLeader"]);
    await eventually("a follower names the leader", async () => {
      const leader = await cluster.leaderOf("k").catch(() => 0);
      const call = subscribe((leader + 1) % 3, 0n);
      await call.scanned();
      const named = call.errors[0]?.notLeader?.leader?.storeId ?? 0;
      return Number(named) === cluster.stores[leader]?.id;
    });

    const checkpointTs = (await client.begin()).startTs;
    await put("3");
    const second = await atLeader(checkpointTs);
    assert.equal(values(second.lines), ["3 old=L*1000"]);

    const { statusAddress } = cluster.stores[second.store] as { statusAddress: string };
    const sleeps = async (): Promise<boolean> => {
      const text = await (await fetch(`http://${statusAddress}/metrics`)).text();
      return /^tikv_raftstore_hibernated_peer_state\{state="hibernated"\} 1/m.test(text);
    };
    await eventually("the watched region hibernates", sleeps);
    const nowTs = (await client.begin()).startTs;
    const { call } = second;
    await eventually("its feed goes on", () => call.errors.length > 0 || call.resolved.some(({ ts }) => ts > nowTs));

    for (const other of cluster.stores.keys()) {
      if (other !== second.store) cluster.cut({ from: second.store, to: other });
    }
    assert.equal(await call.scanned(), ["END notLeader"]);
  } finally {
    for (const channel of channels) channel.close();
    await client.close();
    await stop();
  }
});

test.run();
