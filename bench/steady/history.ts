/** The rows of costs that must not grow with history: the heads of queues, and GC of one key. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { BINDINGS, type GoalOptions } from "../goals/options.js";
import { type Line, type Load, type Rows, type Sample, SERVER_TIME, type Side, shown } from "../goals/rows.js";
import { etcdQueues, ownQueues, type QueueKind, type QueueServer } from "./support/queues.js";

/** Next to each other lie a head and a history, two heads, and two histories. */
const QUEUES = [false, false, true, true, false].map((reverse, i) => ({
  prefix: `queue${i}/`,
  reverse,
}));
const BATCH_JOBS = 1000;
const READERS_PER_QUEUE = 4;
const WARM_UP_READS = 1000;
const ONE_KEY = fileURLToPath(new URL("support/one_key.js", import.meta.url));

const TINY_CACHES = {
  RUTILE_IN_MEMORY_ENGINE_CAPACITY: "1MiB",
  RUTILE_STORAGE_BLOCK_CACHE_CAPACITY: "1MiB",
};
const KINDS = {
  queue: { title: "a queue", isRaw: false, env: {} },
  raw_queue: { title: "a raw queue", isRaw: true, env: {} },
  raw_queue_v2: {
    title: "a raw queue in V2",
    isRaw: true,
    env: { RUTILE_STORAGE_API_VERSION: "2" },
  },
  small_cache_queue: {
    title: "a raw queue with TTL and caches of 1 MiB",
    isRaw: true,
    env: { RUTILE_STORAGE_ENABLE_TTL: "true", ...TINY_CACHES },
  },
  uncached_queue: {
    title: "a raw queue without the range cache",
    isRaw: true,
    env: { RUTILE_IN_MEMORY_ENGINE_ENABLE: "false" },
  },
} satisfies Record<string, QueueKind>;

/** Moves the one job that each queue holds from number `from` to `to`. */
async function pass(server: QueueServer, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += BATCH_JOBS) {
    const length = Math.min(BATCH_JOBS, to - at) + 1;
    for (const { prefix, reverse } of QUEUES) {
      const keys = Array.from({ length }, (_, i) => `${prefix}${5e8 + (reverse ? -1 : 1) * (at + i)}`);
      await server.put(keys.slice(1));
      await server.delete(keys.slice(0, -1));
    }
  }
}

async function readHeads(server: QueueServer, seconds: number, readsMin = 0): Promise<Sample> {
  const [serverUs, startMs] = [await server.cpuUs(), performance.now()];
  let count = 0;
  const read = async ({ prefix, reverse }: (typeof QUEUES)[number]): Promise<void> => {
    do {
      if (!(await server.head(prefix, reverse))) throw new Error(`${prefix} has lost its job`);
      count++;
    } while (count < readsMin || performance.now() < startMs + 1000 * seconds);
  };
  await Promise.all(QUEUES.flatMap((queue) => Array.from({ length: READERS_PER_QUEUE }, () => read(queue))));
  const perSecond = (1000 * count) / (performance.now() - startMs);
  return { perSecond, serverUs: ((await server.cpuUs()) - serverUs) / count, clientUs: 0 };
}

/** Returns the samples after a tenth of the jobs, after all, and after a restart. The first reads do not count. */
async function lifeOf(side: Side, kind: QueueKind, jobs: number, seconds: number): Promise<Sample[]> {
  const server = await (side.build === undefined ? etcdQueues() : ownQueues(side, kind));
  const samples: Sample[] = [];
  const measure = async (): Promise<void> => {
    await readHeads(server, seconds / 3, Math.min(jobs / 4, WARM_UP_READS));
    samples.push(await readHeads(server, seconds / 6));
  };
  try {
    await pass(server, 0, jobs / 10);
    await measure();
    await pass(server, jobs / 10, jobs);
    await measure();
    await server.restart?.().then(measure);
    return samples;
  } finally {
    await server.stop();
  }
}

/** Gives each line after the first the goal of at most twice its cost. */
function steadyLines(first: Load, ...later: Load[]): Line[] {
  const lineOf = (load: Load): Line => ({ title: load.name, load, metric: SERVER_TIME });
  return [lineOf(first), ...later.map((load) => ({ ...lineOf(load), goals: [{ factor: 2, of: first }] }))];
}

function queueLines(kind: QueueKind, { records, seconds }: GoalOptions): Line[] {
  const jobs = 10 * Math.ceil(records / QUEUES.length / 10);
  const lives = new Map<string, Sample[]>();
  const loadOf = (stage: number, after: string): Load => ({
    name: `the head of ${kind.title}, after ${after}`,
    peers: kind.isRaw || stage === 2 ? [] : ["etcd"],
    isOnce: true,
    async measure(side) {
      const label = `${side.name} ${side.build}`;
      if (!lives.has(label)) lives.set(label, await lifeOf(side, kind, jobs, seconds));
      return lives.get(label)?.[stage] as Sample;
    },
  });
  return steadyLines(
    loadOf(0, `${shown(jobs / 10)} jobs`),
    loadOf(1, `${shown(jobs)} jobs`),
    loadOf(2, "those and a restart"),
  );
}

/** It runs the code of this checkout, whatever the side's build. */
function gcLoad(versions: number): Load {
  return {
    name: `GC of one key, for each of ${shown(versions)} versions`,
    peers: [],
    isOnce: true,
    async measure(side) {
      if (side.build === undefined) throw new Error("this load has no peers");
      const args = [ONE_KEY, BINDINGS[side.name], `${versions}`];
      return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout) as Sample;
    },
  };
}

export function historyRows(options: GoalOptions): Rows {
  const { records } = options;
  return {
    ...Object.fromEntries(Object.entries(KINDS).map(([name, kind]) => [name, queueLines(kind, options)])),
    gc_one_key: steadyLines(gcLoad(Math.ceil(records / 10)), gcLoad(records)),
  };
}
