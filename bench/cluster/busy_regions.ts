/**
 * Puts and gets in one region alone, in one beside 10,000 idle ones, and spread over 1,000 of these.
 * Two nodes take turns.
 */

import { setTimeout as delay } from "node:timers/promises";
import { type Client, connect } from "../../src/client/index.js";
import type { Rutile } from "../../test/support/process/rutile.js";
import { repeat } from "../client/repeat.js";
import type { BenchContext, Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { startNode, usageOf } from "../server/support/processes.js";
import { growRegions, keyOf } from "./pd_delay.js";

const VALUE = Buffer.alloc(100);
const WORKERS = 64;
const KEYS = 10_000;

interface Side {
  readonly series: string;
  readonly node: Rutile;
  readonly client: Client;
  readonly keys: readonly Uint8Array[];
}

async function sideOf(series: string, node: Rutile, regions: number): Promise<Side> {
  const client = await connect({ pdEndpoints: [(await node.ready()).pd as string] });
  return {
    series,
    node,
    client,
    keys: Array.from({ length: KEYS }, (_, i) => keyOf(i % regions, `-${i}`)),
  };
}

async function compare(name: "put" | "get", sides: readonly Side[], rounds: number, ms: number): Promise<Report[]> {
  const results = sides.map((side) => ({ ...side, rates: [] as number[], costs: [] as number[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { client, costs, keys, node, rates } of results) {
      const operation = (i: number): Promise<unknown> => {
        const key = keys[i % KEYS] as Uint8Array;
        return name === "put" ? client.put(key, VALUE) : client.get(key);
      };
      const { cpuUs } = usageOf(node.child.pid);
      const count = await repeat(operation, WORKERS, ms);
      rates.push((1000 * count) / ms);
      costs.push((usageOf(node.child.pid).cpuUs - cpuUs) / count);
    }
  }
  return results.flatMap(({ costs, rates, series }) => [
    figure(name, series, rates, "-"),
    figure(`${name}, server`, series, costs, "-", "us/op", "lower"),
  ]);
}

/** Bench entry. */
export async function run({ mode }: BenchContext): Promise<Report[]> {
  const [regions, settleMs, rounds, ms] = mode === "smoke" ? [20, 0, 1, 10] : [10_000, 45_000, 7, 2000];
  const [alone, crowded] = [startNode(), startNode()];
  const sides: Side[] = [];
  try {
    await growRegions(await crowded.ready(), regions);
    await delay(settleMs);
    sides.push(await sideOf("alone", alone, 1));
    sides.push(await sideOf("beside idle", crowded, 1));
    sides.push(await sideOf("spread", crowded, regions / 10));
    return [...(await compare("put", sides, rounds, ms)), ...(await compare("get", sides, rounds, ms))];
  } finally {
    for (const { client } of sides) client.close();
    await Promise.all([alone.stop(), crowded.stop()]);
  }
}
