/** The cost of an idle `rutile start`: CPU time of all its threads, memory. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ANY_PORTS, Rutile } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "./support/loads.js";
import { usageOf } from "./support/processes.js";

/** Bench entry. */
export async function run({ mode }: BenchContext): Promise<Report[]> {
  // V8 collects the garbage of the start during the first quiet seconds.
  const [settleMs, ms] = mode === "smoke" ? [0, 200] : [30_000, 30_000];
  const node = new Rutile(["start", ...ANY_PORTS, "--data-dir", join(tmpDir("idle"), "data")]);
  try {
    const { engine } = await node.ready();
    await delay(settleMs);
    const before = usageOf(node.child.pid);
    const start = performance.now();
    await delay(ms);
    const { cpuUs, rss } = usageOf(node.child.pid);
    const percent = (cpuUs - before.cpuUs) / 10 / (performance.now() - start);
    const megabytes = rss / 1e6;
    console.log(
      `idle all-in-one, engine ${engine}: CPU ${percent.toFixed(2)} % of a core, RSS ${Math.round(megabytes)} MB`,
    );
    return [
      figure("idle CPU", "rutile start", [percent], "-", "% of a core", "lower"),
      figure("idle RSS", "rutile start", [megabytes], "-", "MB", "lower"),
    ];
  } finally {
    await node.stop();
  }
}
