/** Several servers that run at the same time and take turns at each round, so that all meet the same machine. */
import type { Report } from "../../harness.js";
import type { Served } from "../../network/support/servers.js";
import { figure } from "../../server/support/loads.js";
import type { Child } from "../../server/support/processes.js";
import type { Round } from "./shopper.js";
import { play, withShoppers } from "./shoppers.js";

export type Start = readonly [name: string, start: () => Promise<Served | undefined>];

export interface Series {
  readonly name: string;
  readonly served: Served;
  readonly programs: readonly Child[];
}

/** Runs `work` with those of `starts` that are available, and their shoppers. */
export async function withSeries(
  [next, ...rest]: readonly Start[],
  shop: Omit<Parameters<typeof withShoppers>[0], "target">,
  work: (all: readonly Series[]) => Promise<Report[]>,
): Promise<Report[]> {
  if (next === undefined) return work([]);
  const [name, start] = next;
  const served = await start();
  if (served === undefined) return withSeries(rest, shop, work);
  return withShoppers({ target: served.target, ...shop }, (programs) =>
    withSeries(rest, shop, (others) => work([{ name, served, programs }, ...others])),
  ).finally(served.stop);
}

/** Returns the rate and the 99th percentile of each series. */
export async function alternate(all: readonly Series[], row: string, round: Round, rounds: number): Promise<Report[]> {
  const taken = all.map((series) => ({ ...series, rates: [] as number[], p99s: [] as number[] }));
  for (let i = 0; i < rounds; i++)
    for (const { p99s, programs, rates } of taken) {
      const { p99Ms, rate } = await play(programs, round);
      rates.push(rate);
      p99s.push(p99Ms);
    }
  return taken.flatMap(({ name, p99s, rates }) => [
    figure(row, name, rates, "-"),
    figure(`${row}: p99`, name, p99s, "-", "ms", "lower"),
  ]);
}
