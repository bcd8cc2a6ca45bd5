/** Grows one host to three: how long the first join pauses writes, and how soon after the third all vote. */
import { positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import type { JoinedCluster } from "./support/joined.js";
import { canRun, serverOf } from "./support/options.js";
import { runText } from "./support/table.js";
import { Trial, type TrialOptions } from "./support/trial.js";

const ROUNDS = { real: 5, smoke: 1 };
const PATIENCE_MS = 45_000;
const TITLES = {
  gapMs: "longest gap in writes at the first join",
  etcdMs: "from the third start to three votes in etcd",
  regionMs: "from the third start to three votes in the Region",
};

type Times = Record<keyof typeof TITLES, number>;

async function grow(options: TrialOptions): Promise<Times> {
  const trial = new Trial({ inject: (cluster) => cluster.addStore() }, options);
  const cluster = trial.cluster as JoinedCluster;
  try {
    await trial.start();
    const result = await trial.measure();
    if (result.findings.length > 0) process.exitCode = 1;
    const startMs = performance.now();
    const elapsedMs = (): number => Math.round(performance.now() - startMs);
    const [, etcdMs, regionMs] = await Promise.all([
      cluster.addStore(),
      cluster.seated().then(elapsedMs),
      cluster.replicated().then(elapsedMs),
    ]);
    console.log(`${runText(result)}; votes: etcd ${etcdMs} ms, Region ${regionMs} ms`);
    return { gapMs: result.outcomes.get("write")?.gapMs ?? Number.NaN, etcdMs, regionMs };
  } finally {
    await trial.close();
  }
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const rounds = positive("rounds", flags.rounds ?? ROUNDS[mode]);
  const options: TrialOptions = {
    program: serverOf(flags),
    clients: ["write"],
    joinedHosts: 1,
    regions: 1,
    sleep: "allowed",
    patienceMs: PATIENCE_MS,
  };
  if (!canRun("failover/join", "etcd")) return [];
  console.log("each run: longest gap in s/slowest call in s/failed calls");
  const runs: Times[] = [];
  while (runs.length < rounds) runs.push(await grow(options));
  return (Object.keys(TITLES) as (keyof Times)[]).map((key) => {
    const times = runs.map((it) => it[key]);
    return figure(TITLES[key], "time", times, "-", "ms", "lower");
  });
}
