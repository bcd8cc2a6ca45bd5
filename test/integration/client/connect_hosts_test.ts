/**
 * Connecting to hosts that are busy, have no leader, or belong to two clusters.
 *
 * @alone
 */
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { connectTool } from "../../../src/client/internal.js";
import { CONNECT_TIMEOUT_MS } from "../../../src/client/options/connect.js";
import { open } from "../../../src/open/open.js";
import { rejection } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { FakeCluster } from "../../support/client/fake_cluster.js";
import { ScriptedPd } from "../../support/client/scripted_pd.js";
import { Cable } from "../../support/net/cable.js";

/** With it, a client asks no store. */
const V1 = { apiVersion: "V1" } as const;
const stops: (() => void)[] = [];

test.after.each(() => {
  for (const stop of stops.splice(0)) stop();
});

async function pdOf(clusterId: bigint): Promise<ScriptedPd> {
  const pd = await ScriptedPd.start(new FakeCluster(clusterId));
  stops.push(() => pd.stop());
  return pd;
}

async function leaderless(clusterId: bigint): Promise<ScriptedPd> {
  const pd = await pdOf(clusterId);
  pd.scripts.set("GetMembers", () => ({ code: status.UNAVAILABLE, details: "no leader" }));
  return pd;
}

/** Returns a cable to `pd` that takes connections, and answers only after plug(). */
async function frozen(pd: ScriptedPd): Promise<Cable> {
  const cable = await Cable.to(pd.address);
  stops.push(() => cable.close());
  cable.pull();
  return cable;
}

test("addresses of two clusters are refused with their ids, also if one has no leader", async () => {
  const [a, b, c] = [await pdOf(5n), await pdOf(6n), await leaderless(6n)];
  for (const other of [b, c]) {
    const addresses = [a.address, other.address];
    const text = `2 clusters: cluster 5 at ${a.address}; cluster 6 at ${other.address}. Specify only`;
    for (const connecting of [
      () => open(addresses.join(), V1),
      () => connect(addresses, V1),
      () => connectTool({ pdEndpoints: addresses, ...V1 }),
    ]) {
      const message = await rejection(connecting().then((client) => client.close()));
      assert.is(message.split(": ")[0], "RUTILE:Client:ClusterMismatch");
      assert.match(message, text);
    }
    for (const command of [["stores"], ["status"], ["get", "k"]]) {
      const { code, error } = await runCtl("--pd", a.address, "--pd", other.address, ...command);
      assert.is(code, 1);
      assert.match(error, text);
      assert.match(error, "[RUTILE:Client:ClusterMismatch]");
    }
  }
});

test("a silent address does not stop a client, which warns when it answers for another cluster", async () => {
  const [own, other] = [await pdOf(5n), await frozen(await pdOf(6n))];
  const client = await open([own.address, other.address], V1);
  stops.push(() => void client.close());
  const warned = new Promise<Error>((resolve) => {
    process.on("warning", (warning) => warning.name === "RutileWarning" && resolve(warning));
  });
  // By then the first requests to it have timed out.
  await sleep(2500);
  other.plug();
  const text = `cluster 6 at ${other.address}. This client stays with cluster 5`;
  assert.match((await warned).message, text);
});

test("it waits for hosts that answer, as long as a call would, and for no others", async () => {
  const [electing, busy, gone] = [await leaderless(5n), await frozen(await pdOf(5n)), await pdOf(5n)];
  const waiting = [electing, busy].map(({ address }) => rejection(open(address, V1).then((client) => client.close())));
  gone.stop();
  const [refused, explicit, silent, spent] = await Promise.all([
    rejection(open(gone.address, V1)),
    rejection(open(electing.address, { ...V1, connectTimeoutMs: 2500 })),
    rejection(open(busy.address, { ...V1, timeoutMs: CONNECT_TIMEOUT_MS + 1000 })),
    rejection(open((await leaderless(5n)).address, { ...V1, retryBudgetMs: 0 })),
  ]);
  electing.scripts.clear();
  busy.plug();
  assert.equal(await Promise.all(waiting), ["resolved", "resolved"]);
  assert.match(refused, /PdUnavailable: cannot connect to PD within 3000 ms: .*connection refused/);
  assert.match(explicit, /PdUnavailable: PD has answered .* no leader serves within 2500 ms/);
  assert.match(silent, /PdUnavailable: .* within 4000 ms: .*accepts the connection, but does not respond/);
  assert.match(spent, /PdUnavailable: PD has answered .* no leader serves within \d+ ms/);
});

test.run();
