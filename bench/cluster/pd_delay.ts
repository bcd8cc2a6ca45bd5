/**
 * How long PD returns outdated regions after a split: from the answer to SplitRegion until PD knows
 * the new region and its leader, while the store reports 2,000 or 10,000 regions every 2 s. PD and
 * the store share one process, `rutile start`, so that the work of both counts.
 */
import { setTimeout as delay } from "node:timers/promises";
import { equalBytes, utf8 } from "../../src/base/index.js";
import { methodInfo } from "../../src/format/pb/index.js";
import { callUnary, type LocatedRegion, openChannel, PdClient } from "../../src/pd_client/index.js";
import type { Ready } from "../../test/support/process/rutile.js";
import { startRutile } from "../../test/support/process/rutile_process.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";

const CONFIG = `[raftstore]\npd-heartbeat-tick-interval = "2s"\n`;
const SPLIT_REGION = methodInfo("tikvpb.Tikv", "SplitRegion");
/** New regions per request. */
const SPLIT_KEYS = 500;
/**
 * Pause between samples. Not a divisor of the heartbeat interval, so that samples hit all phases of
 * it.
 */
const PAUSE_MS = 170;
const POLL_MS = 2;
const RETRY_MS = 1000;
const TIMEOUT_MS = 60_000;

export function keyOf(index: number, suffix = ""): Uint8Array {
  return utf8(`r${String(index).padStart(6, "0")}${suffix}`);
}

class Cluster {
  constructor(readonly pd: PdClient) {}

  async regionOf(key: Uint8Array) {
    const region = await this.pd.getRegion(key);
    return region.ok ? region.value : undefined;
  }

  /** Splits the region that holds `keys`. On a busy machine its leader may change meanwhile. */
  async split(keys: readonly Uint8Array[]): Promise<void> {
    const last = keys.at(-1) as Uint8Array;
    const endMs = performance.now() + TIMEOUT_MS;
    for (;;) {
      const region = await this.regionOf(last);
      if (region !== undefined && equalBytes(region.startKey, last)) return;
      const problem = region === undefined ? "PD has no region" : await this.trySplit(region, keys);
      if (problem === undefined) return;
      if (performance.now() > endMs) throw new Error(problem);
      console.log(`a split is repeated: ${problem}`);
      await delay(RETRY_MS);
    }
  }

  private async trySplit(
    { confVer, id, leader, version }: LocatedRegion,
    keys: readonly Uint8Array[],
  ): Promise<string | undefined> {
    if (leader === undefined) return "PD knows no leader";
    const store = await this.pd.getStoreAddress(leader.storeId);
    if (!store.ok) return store.error.message;
    const context = { regionId: id, regionEpoch: { confVer, version }, peer: leader };
    const request = { context, splitKeys: [...keys], isRawKv: true };
    const channel = openChannel(store.value.address);
    const reply = await callUnary(channel, SPLIT_REGION, request, TIMEOUT_MS);
    channel.close();
    return reply.ok ? reply.value.regionError?.message : reply.error.message;
  }

  /** Waits until PD knows the region that starts at `key` and its leader; returns the time, ms. */
  async known(key: Uint8Array): Promise<number> {
    const started = performance.now();
    for (;;) {
      const region = await this.regionOf(key);
      const waited = performance.now() - started;
      const isThere = region?.leader !== undefined && equalBytes(region.startKey, key);
      if (isThere) return waited;
      if (waited > TIMEOUT_MS) throw new Error("PD does not learn of a split");
      await delay(POLL_MS);
    }
  }

  /** Creates `count` more regions by splits. */
  async grow(from: number, count: number, encode = (key: Uint8Array) => key): Promise<void> {
    for (let start = from; start < from + count; start += SPLIT_KEYS) {
      const size = Math.min(SPLIT_KEYS, from + count - start);
      const keys = Array.from({ length: size }, (_, i) => encode(keyOf(start + i)));
      await this.split(keys);
      await this.known(keys.at(-1) as Uint8Array);
    }
  }
}

/** Splits the only region of a new store. Transactions need encoded bounds. */
export async function growRegions(
  { pd }: Pick<Ready, "pd">,
  regions: number,
  encode?: (key: Uint8Array) => Uint8Array,
): Promise<void> {
  const client = new PdClient({ endpoints: [pd as string] });
  const cluster = new Cluster(client);
  try {
    await cluster.known(new Uint8Array());
    await cluster.grow(0, regions, encode);
  } finally {
    client.close();
  }
}

async function sample(cluster: Cluster, regions: number, samples: number): Promise<number[]> {
  const times: number[] = [];
  for (let i = 0; i < samples; i++) {
    await delay(PAUSE_MS);
    const index = Math.floor((i * regions) / samples);
    // The suffix keeps the keys of different sizes apart.
    const key = keyOf(index, `m${regions}`);
    await cluster.split([key]);
    times.push(await cluster.known(key));
  }
  return times;
}

/** Bench entry. */
export async function run({ mode }: BenchContext): Promise<Report[]> {
  const [sizes, samples] = mode === "smoke" ? [[10], 2] : [[2000, 10_000], 30];
  const node = await startRutile({ config: CONFIG });
  const pd = new PdClient({ endpoints: [node.ready.pd] });
  const reports: Report[] = [];
  let regions = 0;
  try {
    const cluster = new Cluster(pd);
    for (const size of sizes) {
      await cluster.grow(regions, size - regions);
      regions = size;
      const times = await sample(cluster, size, samples);
      const name = `PD knows of a split, ${size} regions`;
      reports.push(figure(name, "rutile start", times, "-", "ms", "lower"));
    }
    return reports;
  } finally {
    pd.close();
    await node.stop();
  }
}
