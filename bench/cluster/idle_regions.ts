/**
 * What 10,000 regions that nobody uses cost a store, awake and hibernating, and how long it takes to
 * restart with them. Both stores run at the same time, each with a PD in another process.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../test/support/eventually.js";
import { ANY_STORE_PORTS, Rutile } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { profilerFlags, usageOf } from "../server/support/processes.js";
import { growRegions } from "./pd_delay.js";

const HEAP_FLAGS = ["--expose-gc", "--import", new URL("../server/process/live_heap.js", import.meta.url).href];

/** Once for a process. */
async function liveHeapOf(store: Rutile): Promise<number> {
  store.child.kill("SIGUSR2");
  return Number(await eventually("the live heap", () => /live heap (\d+)\n/.exec(store.stdout)?.[1]));
}

async function measure({ mode }: BenchContext, hibernates: boolean): Promise<Report[]> {
  // After two reports to PD. A minute holds each periodic task but GC and the alarms of sleeping leaders.
  const [regions, settleMs, ms] = mode === "smoke" ? [10, 0, 100] : [10_000, 135_000, 60_000];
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
  let store = new Rutile(args, { nodeFlags: HEAP_FLAGS });
  try {
    const ready = await store.ready();
    const emptyHeap = await liveHeapOf(store);
    await growRegions({ ...ready, pd: address }, regions);
    await store.stop();
    const stoppedMs = performance.now();
    store = new Rutile(args, { nodeFlags: [...HEAP_FLAGS, ...profilerFlags()] });
    await store.ready();
    const restartMs = performance.now() - stoppedMs;
    await delay(settleMs);
    const [storeUs, pdUs] = [usageOf(store.child.pid).cpuUs, usageOf(pd.child.pid).cpuUs];
    await delay(ms);
    const { cpuUs, rss } = usageOf(store.child.pid);
    const row = (name: string, value: number, unit: string): Report =>
      figure(`${regions} idle regions: ${name}`, hibernates ? "hibernating" : "awake", [value], "-", unit, "lower");
    return [
      row("store", (cpuUs - storeUs) / 10 / ms, "% of a core"),
      row("PD", (usageOf(pd.child.pid).cpuUs - pdUs) / 10 / ms, "% of a core"),
      row("memory", rss / 1e6, "MB"),
      row("heap", Math.max(0, (await liveHeapOf(store)) - emptyHeap) / regions / 1024, "KiB a region"),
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
