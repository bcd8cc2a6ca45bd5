/**
 * What 10,000 regions that nobody uses cost a store, awake and hibernating, and how long it takes to
 * restart with them. Both stores run at the same time, each with a PD in another process.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { openChannel, PdClient } from "../../src/pd_client/index.js";
import { ANY_STORE_PORTS, type Ready, Rutile } from "../../test/support/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/loads.js";
import { profilerFlags, usageOf } from "../server/processes.js";
import { Cluster } from "./pd_delay.js";

async function grow(pd: string, { store }: Ready, regions: number): Promise<void> {
  const [client, channel] = [new PdClient({ endpoints: [pd] }), openChannel(store as string)];
  const cluster = new Cluster(client, channel);
  try {
    await cluster.known(new Uint8Array());
    await cluster.grow(0, regions);
  } finally {
    client.close();
    channel.close();
  }
}

async function measure({ mode }: BenchContext, hibernates: boolean): Promise<Report[]> {
  // A minute holds each periodic task but the alarms of sleeping leaders.
  const [regions, settleMs, ms] = mode === "smoke" ? [10, 0, 100] : [10_000, 75_000, 60_000];
  const folder = tmpDir("idle-regions");
  const config = join(folder, "store.toml");
  writeFileSync(config, `raftstore.hibernate-regions = ${hibernates}\n`);
  const pd = new Rutile(["pd", "--memory", "--client-urls", "127.0.0.1:0"]);
  const address = (await pd.ready()).pd as string;
  const args = [
    "store",
    ...ANY_STORE_PORTS,
    "--pd-endpoints",
    address,
    "--config",
    config,
    "--data-dir",
    join(folder, "data"),
  ];
  let store = new Rutile(args);
  try {
    await grow(address, await store.ready(), regions);
    await store.stop();
    const stoppedMs = performance.now();
    store = new Rutile(args, { nodeFlags: profilerFlags() });
    await store.ready();
    const restartMs = performance.now() - stoppedMs;
    await delay(settleMs);
    const [storeUs, pdUs] = [usageOf(store.child.pid).cpuUs, usageOf(pd.child.pid).cpuUs];
    await delay(ms);
    const { cpuUs, rss } = usageOf(store.child.pid);
    const row = (name: string, value: number, unit: string): Report =>
      figure(
        `${regions} idle regions: ${name}`,
        hibernates ? "hibernating" : "awake",
        [value],
        "-",
        unit,
        "lower",
      );
    return [
      row("store", (cpuUs - storeUs) / 10 / ms, "% of a core"),
      row("PD", (usageOf(pd.child.pid).cpuUs - pdUs) / 10 / ms, "% of a core"),
      row("memory", rss / 1e6, "MB"),
      row("restart", restartMs, "ms"),
    ];
  } finally {
    await store.stop();
    await pd.stop();
  }
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  return (await Promise.all([measure(context, false), measure(context, true)])).flat();
}
