/** The rows of large values: many gets at once, full collections, and more load than a store can serve. */
import { setTimeout as sleep } from "node:timers/promises";
import { KIB, MIB, utf8 } from "../../src/base/index.js";
import type { GoalOptions } from "../goals/options.js";
import {
  figureIn,
  type Line,
  type Load,
  type Metric,
  RATE,
  type Rows,
  type Sample,
  SERVER_TIME,
  type Side,
} from "../goals/rows.js";
import { type Mode, randomBytes, seededU32 } from "../harness.js";
import { usageOf } from "../server/support/processes.js";
import { sampleOf } from "./support/sample.js";
import { peakMib, startValueServer, type ValueServer } from "./support/value_servers.js";

const VALUE_BYTES = 256 * KIB;
const KEYS = 10;
/** Enough to keep a store busy, and few enough that none of their gets waits for the budget. */
const READERS = 16;
const OVERLOAD = 10;
const TICK_MS = 5;
const TICK_GETS_MAX = 2000;
const REFUSAL_TIME: Metric = { ...figureIn("ms"), of: ({ p50Us = Number.NaN }) => p50Us / 1000 };

const keyOf = (index: number): Uint8Array => utf8(`picture/${index % KEYS}`);

/** Gets values, `atOnce` at a time, while `goesOn`. Returns how many. */
async function read(server: ValueServer, atOnce: number, goesOn: (count: number) => boolean): Promise<number> {
  let count = 0;
  const reader = async (): Promise<void> => {
    do {
      if (!(await server.get(keyOf(count++)))) throw new Error("the store is busy");
    } while (goesOn(count));
  };
  await Promise.all(Array.from({ length: atOnce }, reader));
  return count;
}

function measured({ pid }: ValueServer, work: () => Promise<number>): Promise<Sample> {
  return sampleOf({ cpuUs: async () => usageOf(pid).cpuUs }, work);
}

/** Returns a load on a new server that has served `warmUp` gets. Its figure is the peak of memory, or its own. */
function loadOf(name: string, warmUp: number, run: (server: ValueServer, side: Side) => Promise<Sample>): Load {
  const measure: Load["measure"] = async (side) => {
    const server = await startValueServer(side);
    try {
      const random = seededU32();
      for (let i = 0; i < KEYS; i++) await server.put(keyOf(i), randomBytes(random, VALUE_BYTES));
      await read(server, KEYS, (count) => count < warmUp);
      const sample = await run(server, side);
      return { figure: peakMib(server), ...sample };
    } finally {
      await server.stop();
    }
  };
  return { name, peers: [], isOnce: true, measure };
}

function lineOf(load: Load, metric: Metric): Line {
  return { title: load.name, load, metric };
}

function memoryLine(load: Load): Line {
  return { title: `${load.name}: peak memory`, load, metric: figureIn("MiB") };
}

function getsLines(gets: number): Line[] {
  const [few, all] = [KEYS, gets].map(
    (atOnce): Load => ({
      ...loadOf(`gets of 256 KiB, ${atOnce} at a time`, gets, (server) =>
        measured(server, () => read(server, atOnce, (count) => count < 2 * gets)),
      ),
      peers: ["etcd"],
    }),
  ) as [Load, Load];
  const goals = [{ factor: 2, of: few }];
  return [lineOf(few, SERVER_TIME), { ...lineOf(all, SERVER_TIME), goals }, memoryLine(few), memoryLine(all)];
}

function collectionsLine(values: number): Line {
  const load = loadOf(`${values} puts and gets of 1 MiB`, 0, async (server) => {
    const value = randomBytes(seededU32(), MIB);
    const before = server.fullCollections();
    const sample = await measured(server, async () => {
      for (let i = 0; i < values; i++) await server.put(utf8(`k${i}`), value);
      for (let i = 0; i < values; i++) await server.get(utf8(`k${i}`));
      return 2 * values;
    });
    return { ...sample, figure: server.fullCollections() - before };
  });
  return { ...lineOf(load, figureIn("full collections")), goals: [] };
}

/** Sends gets at a fixed rate, whether or not the store keeps up. The latency is that of refusals. */
async function flood(server: ValueServer, perSecond: number, seconds: number): Promise<Sample> {
  const refusalsUs: number[] = [];
  let [sent, served] = [0, 0];
  let failure: unknown;
  const get = async (): Promise<void> => {
    const sentMs = performance.now();
    if (await server.get(keyOf(sent++))) served++;
    else refusalsUs.push(1000 * (performance.now() - sentMs));
  };
  const onError = (error: unknown): void => {
    failure = error;
  };
  const startMs = performance.now();
  const round = async (): Promise<number> => {
    const [before, endMs] = [served, performance.now() + 1000 * seconds];
    while (performance.now() < endMs || served === before) {
      await sleep(TICK_MS);
      if (failure !== undefined) throw failure;
      const due = (perSecond * (performance.now() - startMs)) / 1000 - sent;
      for (let i = 0; i < Math.min(due, TICK_GETS_MAX); i++) get().catch(onError);
    }
    return served - before;
  };
  // The first round fills the queue.
  await round();
  const sample = await measured(server, round);
  const p50Us = refusalsUs.sort((a, b) => a - b)[refusalsUs.length >>> 1] ?? Number.NaN;
  return { ...sample, p50Us, failedShare: refusalsUs.length / sent };
}

function overloadLines(warmUp: number, { seconds }: GoalOptions): Line[] {
  const bestRates = new Map<string, number>();
  const best = loadOf("gets of 256 KiB, best rate", warmUp, async (server, { build, name }) => {
    const endMs = performance.now() + 1000 * seconds;
    const sample = await measured(server, () => read(server, READERS, () => performance.now() < endMs));
    bestRates.set(name + build, sample.perSecond);
    return sample;
  });
  const over = loadOf(`gets of 256 KiB, ${OVERLOAD} times that load`, warmUp, (server, { build, name }) =>
    flood(server, OVERLOAD * (bestRates.get(name + build) as number), seconds),
  );
  return [
    lineOf(best, RATE),
    { ...lineOf(over, RATE), goals: [{ factor: 0.8, of: best }] },
    { title: `${over.name}: median refusal`, load: over, metric: REFUSAL_TIME },
    memoryLine(over),
  ];
}

export function largeValueRows(options: GoalOptions, mode: Mode): Rows {
  const gets = mode === "smoke" ? 20 : 600;
  return {
    large_gets: getsLines(gets),
    collections: [collectionsLine(mode === "smoke" ? 2 : 48)],
    overload: overloadLines(gets, options),
  };
}
