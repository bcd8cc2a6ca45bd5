/** Counts elections under strains that should cause none, and how often a store that flaps gets leaders back. */
import { positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import type { Cluster } from "./support/cluster.js";
import { canRun, chosen, serverOf } from "./support/options.js";
import { STRAINS } from "./support/strains.js";
import { runText } from "./support/table.js";
import { type Counts, leaderChanges } from "./support/terms.js";
import { Trial, type TrialOptions } from "./support/trial.js";

const USUAL = { real: { rows: "all", seconds: 600 }, smoke: { rows: "pauses", seconds: 1 } };
/** Enough that PD balances their leaders. */
const REGIONS = 30;
const PATIENCE_MS = 60_000;

type StrainName = keyof typeof STRAINS;

async function countDuring(name: StrainName, cluster: Cluster, ms: number): Promise<Counts> {
  const before = await leaderChanges(cluster);
  const endMs = performance.now() + ms;
  const own = await STRAINS[name](cluster, () => performance.now() < endMs, ms);
  const after = Object.entries(await leaderChanges(cluster));
  const changes = after.map(([what, count]) => [what, count - (before[what] ?? 0)] as const);
  return { ...Object.fromEntries(changes), ...own };
}

async function measure(name: StrainName, ms: number, options: TrialOptions): Promise<Report[]> {
  let counts: [string, number][] = [];
  const inject = async (cluster: Cluster): Promise<void> => {
    counts = Object.entries(await countDuring(name, cluster, ms));
    console.log(`${name}, ${ms / 1000} s: ${counts.map((pair) => pair.join(" ")).join(", ")}`);
  };
  const trial = new Trial({ hasCable: name === "far", inject }, options);
  try {
    await trial.start();
    const result = await trial.measure();
    console.log(`${name}, longest gap in s/slowest call in s/failed calls: ${runText(result)}`);
    if (result.findings.length > 0) process.exitCode = 1;
  } finally {
    await trial.close();
  }
  return counts.map(([what, count]) => figure(`${name}: ${what}`, "count", [count], "-", "times", "lower"));
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const waiting = chosen("rows", flags.rows ?? USUAL[mode].rows, STRAINS);
  const ms = positive("seconds", flags.seconds ?? USUAL[mode].seconds) * 1000;
  const parallel = positive("parallel", flags.parallel ?? 1);
  const options: TrialOptions = {
    program: serverOf(flags),
    clients: ["write"],
    regions: positive("regions", flags.regions ?? (mode === "smoke" ? 1 : REGIONS)),
    sleep: flags.awake === true ? "off" : "allowed",
    patienceMs: PATIENCE_MS,
  };
  if (!canRun("failover/calm", "etcd")) return [];
  const reports: Report[][] = [];
  while (waiting.length > 0) {
    const names = waiting.splice(0, parallel);
    reports.push(...(await Promise.all(names.map((name) => measure(name, ms, options)))));
  }
  return reports.flat();
}
