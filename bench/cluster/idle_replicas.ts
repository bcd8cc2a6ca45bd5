/** What 10,000 Regions that nobody uses cost three stores and PD. The builds of `--server` run side by side. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Host } from "../../test/support/procedures/host.js";
import { Cluster } from "../failover/support/cluster.js";
import { buildsOf, positive, programOf } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { usageOf } from "../server/support/processes.js";

/** A minute holds one report of each Region to PD. */
const USUAL = { real: { regions: 10_000, seconds: 60 }, smoke: { regions: 10, seconds: 0.1 } };

const SETTLE_MS = 130_000;

function total(hosts: readonly Host[], what: "cpuUs" | "rss"): number {
  return hosts.reduce((sum, { pid }) => sum + usageOf(pid)[what], 0);
}

async function measure(build: string, cluster: Cluster, ms: number): Promise<Report[]> {
  const { pds, stores } = cluster;
  const [storesUs, pdUs] = [total(stores, "cpuUs"), total(pds, "cpuUs")];
  await sleep(ms);
  const row = (name: string, value: number, unit: string): Report =>
    figure(`idle replicas: ${name}`, build, [value], "-", unit, "lower");
  const reports = [
    row("three stores", (total(stores, "cpuUs") - storesUs) / 10 / ms, "% of a core"),
    row("PD", (total(pds, "cpuUs") - pdUs) / 10 / ms, "% of a core"),
    row("memory of three stores", total(stores, "rss") / 1e6, "MB"),
  ];
  console.log(`${build}: ${await cluster.sleepingRegions()} Regions sleep at the end`);
  return reports;
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const regions = positive("regions", flags.regions ?? USUAL[mode].regions);
  const ms = positive("seconds", flags.seconds ?? USUAL[mode].seconds) * 1000;
  const sides = buildsOf(flags).map((build) => ({
    build,
    cluster: new Cluster({ hasSinglePd: true, program: { main: programOf(build), env: {} } }),
  }));
  try {
    // One after the other: so many Regions that are awake leave the next cluster no processor.
    for (const { build, cluster } of sides) {
      await cluster.start();
      await cluster.split(regions);
      if (mode === "real") await cluster.asleep(regions);
      console.log(`${build}: ${await cluster.sleepingRegions()} of ${regions} Regions sleep`);
    }
    // The first reports and checks of new Regions are no cost of idle ones.
    await sleep(mode === "real" ? SETTLE_MS : 0);
    return (await Promise.all(sides.map(({ build, cluster }) => measure(build, cluster, ms)))).flat();
  } finally {
    await Promise.all(sides.map(({ cluster }) => cluster.close()));
  }
}
