/** A cluster that grows under a steady, skewed load, with production's scheduler and limits on fake stores. */
import { MINUTE_MS } from "../../../src/base/index.js";
import { SCHEDULE_DEFAULTS } from "../../../src/pd/schedule/index.js";
import { HostsCluster } from "../../support/pd/fake_hosts.js";

// The lengths of the three lists are coprime, so that 60 seeds in a row have every combination.
/** The stores before, and those that join, by their hosts. */
const LAYOUTS = [
  ["abc", "de"],
  ["abc", "d"],
  ["abc", "de"],
  ["abc", "aabbcc"],
  ["a", "aa"],
] as const;
/** Keys a second of the busiest Region. The one of rank n has an n-th of that. */
const MIXES = [
  { read: 20_000, write: 0 },
  { read: 0, write: 4000 },
  { read: 20_000, write: 4000 },
  { read: 2000, write: 400 },
] as const;
const REGIONS = [24, 40, 60] as const;
const WARM_MS = 10 * MINUTE_MS;
/** A cluster is at rest after so long without a copy or a change of leader. It gets so many such periods. */
const QUIET_MS = 15 * MINUTE_MS;
const PERIODS = 6;

export interface Growth {
  readonly name: string;
  readonly copies: number;
  /** The replicas that the new stores have in an even balance. */
  readonly needed: number;
  /** The load that the busiest store leads, as a multiple of the least that is possible. */
  readonly busiest: number;
  readonly isAtRest: boolean;
}

export async function grow(seed: number): Promise<Growth> {
  const { storeLimitAddPerMinute, storeLimitRemovePerMinute } = SCHEDULE_DEFAULTS;
  const cluster = new HostsCluster({
    seed: BigInt(seed),
    config: { storeLimitAddPerMinute, storeLimitRemovePerMinute },
  });
  const { prng } = cluster;
  const [before, added] = LAYOUTS[seed % LAYOUTS.length] as (typeof LAYOUTS)[number];
  const mix = MIXES[seed % MIXES.length] as (typeof MIXES)[number];
  const count = REGIONS[seed % REGIONS.length] as number;
  await (await cluster.found(before, count)).rest();
  const regions = [...cluster.regions.values()];
  for (const flow of ["read", "write"] as const) {
    const ranked = regions.map((region) => ({ region, lot: prng.nextU32() })).sort((a, b) => a.lot - b.lot);
    for (const [at, { region }] of ranked.entries()) region.load[flow] = mix[flow] / (at + 1);
  }
  await cluster.run(WARM_MS);

  let copies = 0;
  const { onChange } = cluster;
  cluster.onChange = (region, old) => {
    onChange(region, old);
    if (region.meta.peers.length > old.peers.length) copies++;
  };
  const moves = (): number => regions.reduce((sum, { term }) => sum + Number(term), copies);
  await cluster.add(added);
  let isAtRest = false;
  for (let period = 0; period < PERIODS && !isAtRest; period++) {
    const movesBefore = moves();
    await cluster.run(QUIET_MS);
    isAtRest = moves() === movesBefore;
  }

  const stores = cluster.stores.size;
  const mean = (count * before.length) / stores;
  const weights = regions.map(({ leader, load }) => ({ leader, weight: load.read + 4 * load.write }));
  const sumOf = (some: typeof weights): number => some.reduce((sum, { weight }) => sum + weight, 0);
  const least = Math.max(sumOf(weights) / stores, ...weights.map(({ weight }) => weight));
  const led = Map.groupBy(weights, ({ leader }) => leader).values();
  return {
    name: `seed ${seed}: ${before} and ${added}, ${count} Regions, ${JSON.stringify(mix)}`,
    copies,
    needed: mean * added.length,
    busiest: Math.max(...led.map(sumOf)) / least,
    isAtRest,
  };
}
