/** The rows of a store with 4 GB: its start, and a mixed load through each kind of background work. */
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "../../src/open/index.js";
import type { GoalOptions } from "../goals/options.js";
import { figureIn, type Line, type Load, type Metric, type Rows, type Sample, shown } from "../goals/rows.js";
import { LargeStore } from "./support/large_store.js";
import { MemberProcesses, type OwnSide } from "./support/members.js";
import { MixedLoad, RECORD_BYTES } from "./support/mixed_load.js";

const JOBS = ["splits", "GC", "a backup", "a new replica"] as const;
type Stage = "small start" | "large start" | "no job" | (typeof JOBS)[number] | "all jobs done";

const SMALL_SHARE = 0.01;
const P99: Metric = { unit: "us", better: "lower", of: (it) => it.p99Us ?? Number.NaN };

/** The figure is the time from the spawn until the store is ready. */
async function restart(store: LargeStore, memtable?: string): Promise<Sample> {
  await store.settle();
  await store.stop();
  const startMs = performance.now();
  await store.start(memtable);
  const figure = performance.now() - startMs;
  return { figure, perSecond: 1000 / figure, serverUs: store.usage().cpuUs, clientUs: 0 };
}

/** Loading takes longest, so one store goes through all stages. */
async function lifeOf(side: OwnSide, { records, seconds }: GoalOptions): Promise<Map<Stage, Sample>> {
  const members = new MemberProcesses(side);
  const pd = await members.startPd();
  const store = new LargeStore(members, pd);
  const samples = new Map<Stage, Sample>();
  const stage = async (name: Stage, work: Promise<Sample>): Promise<void> => {
    const startMs = performance.now();
    samples.set(name, await work);
    console.log(`${side.name}, ${name}: ${shown((performance.now() - startMs) / 1000)} s`);
  };
  const rest = (): Promise<void> => sleep(4000 * seconds);
  await store.start();
  const db = await open(`rutile://${pd}`, { connectTimeoutMs: 60_000 });
  try {
    const load = new MixedLoad(db, store);
    await load.growTo(Math.ceil(SMALL_SHARE * records));
    await stage("small start", restart(store));
    await load.growTo(records);
    await stage("large start", restart(store, "16MiB"));
    await load.fillCaches();
    const loadedTs = await store.timestamp();
    await load.beside(rest());
    await store.settle();
    await stage("no job", load.beside(rest()));
    await stage("splits", load.beside(store.split(records * RECORD_BYTES)));
    await stage("GC", load.beside(store.collectGarbage(loadedTs)));
    await stage("a backup", load.beside(store.backUp(loadedTs)));
    await stage("a new replica", load.beside(store.replicate()));
    await load.beside(rest());
    await stage("all jobs done", load.beside(rest()));
    return samples;
  } finally {
    await db.close();
    store.close();
    await members.stop();
  }
}

export function sizeRows(options: GoalOptions): Rows {
  const lives = new Map<OwnSide, Map<Stage, Sample>>();
  const loadOf = (name: Stage): Load => ({
    name,
    peers: [],
    isOnce: true,
    async measure(side) {
      if (side.build === undefined) throw new Error("this load has no peers");
      if (!lives.has(side)) lives.set(side, await lifeOf(side, options));
      return lives.get(side)?.get(name) as Sample;
    },
  });
  const sizeOf = (share: number): string => `${shown((share * options.records * RECORD_BYTES) / 1e6)} MB`;
  const start = (name: Stage, share: number): Line => ({
    title: `a start after a clean stop, ${sizeOf(share)}`,
    load: loadOf(name),
    metric: figureIn("ms"),
  });
  const get = (load: Load): Line => ({
    title: `p99 of a cached get, ${sizeOf(1)}, with ${load.name}`,
    load,
    metric: P99,
  });
  const memory = (load: Load): Line => ({
    title: `most memory with ${load.name}`,
    load,
    metric: figureIn("MB"),
  });
  const [small, quiet, jobs] = [start("small start", SMALL_SHARE), loadOf("no job"), JOBS.map(loadOf)];
  return {
    large_store: [
      small,
      { ...start("large start", 1), goals: [{ factor: 1.25, of: small.load }] },
      get(quiet),
      ...jobs.map((job) => ({ ...get(job), goals: [{ factor: 3, of: quiet }] })),
      ...[quiet, ...jobs].map(memory),
      { ...memory(loadOf("all jobs done")), goals: [{ factor: 1.25, of: quiet }] },
    ],
  };
}
