/**
 * A test cluster with TLS: replication, snapshots, and faults, which its proxies apply inside TLS.
 * @full
 */

import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { connect as connectTls } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectTool } from "../../../src/client/internal.js";
import { Cluster } from "../../../src/testing/index.js";

test("three stores replicate by TLS, and requests fail on demand", async () => {
  const cluster = new Cluster({
    shortTicks: false,
    mode: "inProcess",
    memory: true,
    tls: true,
    stores: 3,
  });
  await cluster.start();
  try {
    await cluster.ready();
    const client = await cluster.client();
    await client.put("k", "v");
    cluster.injectRegionError(await cluster.leaderOf("k"), "serverIsBusy", { count: 1 });
    assert.is(Buffer.from((await client.get("k")) ?? []).toString(), "v");
    assert.is(cluster.faultsHit, 1);
    await cluster.addStore();
    // The budget counts waits alone: it allows two attempts, however long they take.
    const plain = connectTool({ pdEndpoints: cluster.pdEndpoints, retryBudgetMs: 600 });
    await plain.then(
      () => assert.unreachable("connected without TLS"),
      (error: Error) => assert.match(error.message, /may expect TLS on this port/),
    );
    // The relay in front of a store must not lend its certificate to a client that has none.
    const port = Number(cluster.stores[0]?.address.split(":")[1]);
    const socket = connectTls({
      host: "127.0.0.1",
      port,
      ALPNProtocols: ["h2"],
      ca: readFileSync(`${cluster.tls?.ca}`),
    });
    const answer = await once(socket, "data").then(String, ({ code }) => code);
    socket.destroy();
    assert.match(answer, /CERTIFICATE_REQUIRED/);
  } finally {
    await cluster.stop();
  }
  assert.not(existsSync(cluster.tls?.ca as string));
});

test.run();
