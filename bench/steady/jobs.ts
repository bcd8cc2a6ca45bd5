/** The rows of single jobs beside requests: a split check, many locks, and a watch over many Regions. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { EMPTY_BYTES, MIB, utf8 } from "../../src/base/index.js";
import { keyFromRaw } from "../../src/format/codec/index.js";
import { fromBigInt } from "../../src/format/pb/index.js";
import { open } from "../../src/open/index.js";
import { openChannel, PdClient } from "../../src/pd_client/index.js";
import { mustPd } from "../../src/tools/import_export/pd_retry.js";
import { ANY_PORTS, type Ready } from "../../test/support/process/rutile.js";
import { unary } from "../../test/support/store/tikv_server.js";
import { growRegions, keyOf } from "../cluster/pd_delay.js";
import type { GoalOptions } from "../goals/options.js";
import { BOTH_TIMES, figureIn, type Line, type Load, type Rows, type Sample } from "../goals/rows.js";
import type { Mode } from "../harness.js";
import { MemberProcesses } from "./support/members.js";
import { sampleOf } from "./support/sample.js";

const BATCH = 1000;
const VALUE_BYTES = 1000;
const POLL_MS = 100;
/** A get leaves so often, whether the last one is answered or not. So a long turn delays many. */
const GET_INTERVAL_MS = 2;

interface Node {
  readonly ready: Ready;
  readonly db: Awaited<ReturnType<typeof open>>;
  readonly pd: PdClient;
  cpuUs(): Promise<number>;
}

/** Returns the loads before and after a change of circumstances. They share one life of a node. */
function pairOf(names: readonly [string, string], live: (node: Node) => Promise<Sample[]>): [Load, Load] {
  const lives = new Map<object, Sample[]>();
  const loadOf = (at: 0 | 1): Load => ({
    name: names[at],
    peers: [],
    isOnce: true,
    async measure(side) {
      if (side.build === undefined) throw new Error("this load has no peers");
      if (!lives.has(side)) lives.set(side, await withNode(new MemberProcesses(side), live));
      return lives.get(side)?.[at] as Sample;
    },
  });
  return [loadOf(0), loadOf(1)];
}

async function withNode<T>(members: MemberProcesses, use: (node: Node) => Promise<T>): Promise<T> {
  const env = { RUTILE_RAFTSTORE_SPLIT_REGION_CHECK_TICK_INTERVAL: "1s" };
  const ready = await members.spawn("node", ["start", ...ANY_PORTS], { env }).ready();
  const db = await open(`rutile://${ready.pd}`, { connectTimeoutMs: 60_000, timeoutMs: 600_000 });
  const pd = new PdClient({ endpoints: [ready.pd as string], requestTimeoutMs: 60_000 });
  try {
    return await use({ ready, db, pd, cpuUs: async () => members.cpuUs() });
  } finally {
    pd.close();
    await db.close();
    await members.stop();
  }
}

async function configure({ ready }: Node, key: string, value: string): Promise<void> {
  const body = JSON.stringify({ [key]: value });
  const answer = await fetch(`http://${ready.status}/config`, { method: "POST", body });
  if (!answer.ok) throw new Error(await answer.text());
}

/** Gets one cached key until `job` has ended. The figure is the 99th percentile. */
async function getsDuring(node: Node, job: Promise<unknown>): Promise<Sample> {
  const get = async (): Promise<number> => {
    const startMs = performance.now();
    await node.db.get("cached");
    return 1000 * (performance.now() - startMs);
  };
  const gets = [get()];
  const timer = setInterval(() => gets.push(get()), GET_INTERVAL_MS);
  const sample = await sampleOf(node, () => job.finally(() => clearInterval(timer)).then(() => gets.length));
  const times = (await Promise.all(gets)).sort((a, b) => a - b);
  const [p50Us = 0, p99Us = 0] = [0.5, 0.99].map((share) => times[Math.floor(share * times.length)]);
  return { ...sample, p50Us, p99Us, figure: p99Us };
}

function getLines(
  what: string,
  seconds: number,
  fill: (node: Node) => Promise<void>,
  job: (node: Node) => Promise<void>,
): Line[] {
  const [quiet, busy] = pairOf([`before ${what}`, `during ${what}`], async (node) => {
    await node.db.put("cached", "value");
    // A job begins with such a call. The first one loads the code for HTTP, in this process and in the node.
    await configure(node, "coprocessor.region-split-size", "1GiB");
    await fill(node);
    await getsDuring(node, sleep(1000 * seconds));
    return [await getsDuring(node, sleep(1000 * seconds)), await getsDuring(node, job(node))];
  });
  const line = (load: Load): Line => ({
    title: `p99 of a cached get ${load.name}`,
    load,
    metric: figureIn("us"),
  });
  return [line(quiet), { ...line(busy), goals: [{ factor: 3, of: quiet }] }];
}

function splitCheckLines(bytes: number, seconds: number): Line[] {
  const fill = async ({ db }: Node): Promise<void> => {
    for (let from = 0; from * VALUE_BYTES < bytes; from += BATCH) {
      await db.batchPut(
        Array.from({ length: BATCH }, (_, i) => ({
          key: keyOf(from + i),
          value: randomBytes(VALUE_BYTES),
        })),
      );
    }
  };
  return getLines(`a split check of ${bytes / MIB} MiB`, seconds, fill, async (node) => {
    await configure(node, "coprocessor.region-split-size", `${bytes / 2}B`);
    do await sleep(POLL_MS);
    while (mustPd(await node.pd.scanRegions(EMPTY_BYTES, EMPTY_BYTES, 0)).length < 2);
  });
}

async function prewrite({ pd, ready }: Node, locks: number): Promise<void> {
  const region = mustPd(await pd.getRegion(EMPTY_BYTES));
  if (region?.leader === undefined) throw new Error("PD knows no leader");
  const context = { regionId: region.id, regionEpoch: region, peer: region.leader };
  const startVersion = fromBigInt(mustPd(await pd.getTimestamps(1)));
  const request = { context, startVersion, primaryLock: keyOf(0), lockTtl: 3_600_000 };
  const channel = openChannel(ready.store as string);
  try {
    for (let from = 0; from < locks; from += BATCH) {
      const mutations = Array.from({ length: BATCH }, (_, i) => ({
        key: keyOf(from + i),
        value: utf8("v"),
      }));
      const { errors, regionError } = await unary(channel, "KvPrewrite", { mutations, ...request });
      if (regionError || errors.length > 0) throw new Error("a prewrite was refused");
    }
  } finally {
    channel.close();
  }
}

function lockLines(locks: number, seconds: number): Line[] {
  return getLines(
    `rounds of resolved timestamps over ${locks} locks`,
    seconds,
    (node) => prewrite(node, locks),
    async (node) => {
      await configure(node, "resolved-ts.advance-ts-interval", "100ms");
      await sleep(1000 * seconds);
    },
  );
}

/** The store has all Regions in both loads, so that they differ only in what the watch covers. */
function watchLines(regions: number, seconds: number): Line[] {
  const changesUnder = async (node: Node, watched: number): Promise<Sample> => {
    const watch = node.db.watch({ start: keyOf(0), end: keyOf(watched) });
    await watch.ready;
    const round = async (): Promise<number> => {
      let count = 0;
      for (const endMs = performance.now() + 1000 * seconds; performance.now() < endMs; count++) {
        await Promise.all([node.db.put(keyOf(1), "value"), watch.next()]);
      }
      return count;
    };
    await round();
    return sampleOf(node, round).finally(() => watch.return());
  };
  const nameOf = (count: number): string => `a change under a watch of ${count} Regions`;
  const [few, many] = pairOf([nameOf(regions / 10), nameOf(regions)], async (node) => {
    await node.db.put("cached", "value");
    await growRegions(node.ready, regions + 1, keyFromRaw);
    return [await changesUnder(node, regions / 10), await changesUnder(node, regions)];
  });
  const line = (load: Load): Line => ({
    title: `${load.name}, store and client`,
    load,
    metric: BOTH_TIMES,
  });
  return [line(few), { ...line(many), goals: [{ factor: 2, of: few }] }];
}

export function jobRows({ seconds }: GoalOptions, mode: Mode): Rows {
  const isSmoke = mode === "smoke";
  return {
    split_check: splitCheckLines((isSmoke ? 4 : 40) * MIB, seconds),
    many_locks: lockLines(isSmoke ? 2000 : 60_000, seconds),
    wide_watch: watchLines(isSmoke ? 40 : 2000, seconds),
  };
}
