/** A cluster that grows under a skewed load, with production's scheduler and limits on fake stores. */
import { MINUTE_MS } from "../../../src/base/index.js";
import { SCHEDULE_DEFAULTS } from "../../../src/pd/schedule/index.js";
import { HostsCluster } from "../../support/pd/fake_hosts.js";

// The lengths of the four lists are coprime, so that 420 seeds in a row have every combination.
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
const REGIONS = [7, 24, 60] as const;
/** Sizes in MiB; how far a report is from the load, and how far the load drifts in a minute, in percent. */
const CONDITIONS = [
  { sizes: [90, 90], noise: 5, drift: 0 },
  { sizes: [10, 260], noise: 5, drift: 0 },
  { sizes: [10, 260], noise: 30, drift: 0 },
  { sizes: [10, 260], noise: 5, drift: 30 },
  { sizes: [90, 90], noise: 30, drift: 0 },
  { sizes: [1, 2048], noise: 5, drift: 0 },
  { sizes: [90, 90], noise: 30, drift: 30 },
] as const;
const WARM_MS = 10 * MINUTE_MS;
/** A cluster is at rest after so long without a copy. It gets so many such periods. */
const QUIET_MINUTES = 30;
const PERIODS = 12;

export interface Growth {
  readonly name: string;
  readonly regions: number;
  readonly conditions: (typeof CONDITIONS)[number];
  /** The MiB that were copied, as a multiple of what the new stores have in an even balance. */
  readonly copied: number;
  /** In the last period. */
  readonly leaderMoves: number;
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
  const conditions = CONDITIONS[seed % CONDITIONS.length] as (typeof CONDITIONS)[number];
  const { drift, noise, sizes } = conditions;
  cluster.noisePercent = noise;
  await (await cluster.found(before, count)).rest();
  const regions = [...cluster.regions.values()];
  for (const region of regions) region.sizeMiB = BigInt(sizes[0] + prng.below(sizes[1] - sizes[0] + 1));
  for (const flow of ["read", "write"] as const) {
    const ranked = regions.map((region) => ({ region, lot: prng.nextU32() })).sort((a, b) => a.lot - b.lot);
    for (const [at, { region }] of ranked.entries()) region.load[flow] = mix[flow] / (at + 1);
  }
  await cluster.run(WARM_MS);

  let copiedMiB = 0;
  const { onChange } = cluster;
  cluster.onChange = (region, old) => {
    onChange(region, old);
    if (region.meta.peers.length > old.peers.length) copiedMiB += Number(region.sizeMiB);
  };
  const terms = (): number => regions.reduce((sum, { term }) => sum + Number(term), 0);
  await cluster.add(added);
  let [isAtRest, leaderMoves] = [false, 0];
  for (let period = 0; period < PERIODS && !isAtRest; period++) {
    const [copiedBefore, termsBefore] = [copiedMiB, terms()];
    for (let minute = 0; minute < QUIET_MINUTES; minute++) {
      await cluster.run(MINUTE_MS);
      for (const region of regions) {
        const factor = (1 + drift / 100) ** (prng.below(3) - 1);
        region.load = { read: region.load.read * factor, write: region.load.write * factor };
      }
    }
    [isAtRest, leaderMoves] = [copiedMiB === copiedBefore, terms() - termsBefore];
  }

  const stores = cluster.stores.size;
  const meanMiB = (regions.reduce((sum, { sizeMiB }) => sum + Number(sizeMiB), 0) * before.length) / stores;
  const weights = regions.map(({ leader, load }) => ({ leader, weight: load.read + 4 * load.write }));
  const sumOf = (some: typeof weights): number => some.reduce((sum, { weight }) => sum + weight, 0);
  const least = Math.max(sumOf(weights) / stores, ...weights.map(({ weight }) => weight));
  const led = Map.groupBy(weights, ({ leader }) => leader).values();
  return {
    name: `seed ${seed}: ${before} and ${added}, ${JSON.stringify(mix)}`,
    regions: count,
    conditions,
    copied: copiedMiB / (meanMiB * added.length),
    leaderMoves,
    busiest: Math.max(...led.map(sumOf)) / least,
    isAtRest,
  };
}
