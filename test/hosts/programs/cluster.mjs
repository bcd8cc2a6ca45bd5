// A cluster of rutile/testing on disk survives its faults, and leaves nothing behind.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { Cluster } from "rutile/testing";

const cleanStops = new Set();
const onLog = (member, line) => /stopped.*clean\W+true/.test(line) && cleanStops.add(member);
const cluster = new Cluster({ stores: 3, config: { "log.level": "info" }, onLog });
await cluster.start();
try {
  // The second and third store get their replicas as snapshots.
  await cluster.ready(300_000);
  const client = await cluster.client({ timeoutMs: 300_000 });
  await client.put("k", "v");
  const leader = await cluster.leaderOf("k");
  await cluster.kill(leader);
  equal(await client.text.get("k"), "v");
  await cluster.restart(leader);
  for (const store of [0, 1]) cluster.pause(store);
  await rejects(client.put("no", "majority", { timeoutMs: 1000 }));
  cluster.resume(0);
  await client.put("k", "w");
} finally {
  await cluster.stop();
}
deepEqual(cluster.deaths, []);
deepEqual(readdirSync(tmpdir()).filter((name) => name.startsWith("rutile-")), []);
console.log([...cleanStops].sort().join(" "));
