/** Several stores on one host, in a closed loop with PD. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS } from "../../../../src/base/index.js";
import { PdFakeCluster } from "../../../support/pd/fake_cluster.js";
import { seedOf } from "../../../support/seeds.js";

/** Replicates 12 Regions over the first three of stores on these hosts, and then adds the others. */
async function grown(hosts: readonly string[]) {
  const hostById = new Map<number, string>();
  const addressOf = (id: number): string => {
    hostById.set(id, hosts[hostById.size] as string);
    return `${hostById.get(id)}:${id}`;
  };
  const cluster = new PdFakeCluster({ seed: BigInt(seedOf(1)), addressOf });
  await cluster.bootstrap();
  await cluster.splitInto(12, 90n);
  await Promise.all([cluster.join(), cluster.join()]);
  await cluster.until(5 * MINUTE_MS, "three replicas", () => cluster.isReplicated(3));
  while (hostById.size < hosts.length) await cluster.join();
  const isApart = (): boolean =>
    [...cluster.regions.values()].every(
      ({ meta }) => new Set(meta.peers.map(({ storeId }) => hostById.get(storeId))).size === 3,
    );
  const isShared = (): boolean => Math.min(...cluster.peerCounts().values()) >= 3;
  return { cluster, isApart, isShared };
}

test("further stores of a host share that host's replicas, and get no others", async () => {
  const { cluster, isApart, isShared } = await grown(["a", "b", "c", "a", "a"]);
  await cluster.until(5 * MINUTE_MS, "all stores have replicas", () => {
    assert.ok(isApart());
    return isShared();
  });
  await cluster.run(MINUTE_MS);
  assert.ok(isApart());
});

test("replicas that share a host move apart when other hosts come", async () => {
  const { cluster, isApart } = await grown(["a", "a", "a", "b", "c"]);
  await cluster.until(10 * MINUTE_MS, "three hosts", () => isApart() && cluster.isReplicated(3));
});

test("the stores of one machine all get replicas", async () => {
  const { cluster, isShared } = await grown(["a", "a", "a", "a", "a"]);
  await cluster.until(5 * MINUTE_MS, "a balance", () => isShared() && cluster.isReplicated(3));
});

test.run();
