/**
 * Transactions whose functions await an outside call of 20 ms, beside PostgreSQL at the same isolation level. All read
 * one key that changes every second, and a tenth write a hot key. The series take turns.
 */
import { basename } from "node:path";
import { BINDINGS, type Binding, goalOptions, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import * as servers from "../network/support/servers.js";
import { figure } from "../server/support/loads.js";
import type { Child } from "../server/support/processes.js";
import { PROCESSES, play, withShoppers } from "./support/shoppers.js";

const LEVELS = ["snapshot", "serializable"] as const;

type Start = readonly [name: string, start: () => Promise<servers.Served | undefined>];
type Series = readonly [name: string, programs: readonly Child[]];

async function measure(
  all: readonly Series[],
  widths: readonly number[],
  context: BenchContext,
): Promise<Report[]> {
  const { flags = {} } = context;
  const isSmoke = context.mode === "smoke";
  const ms = isSmoke ? 0 : 1000 * positive("seconds", flags.seconds ?? 3);
  const rounds = positive("rounds", flags.rounds ?? (isSmoke ? 1 : 2));
  // The load itself is too slow to make the 10,000 calls that V8 needs to compile a path.
  for (const [, programs] of all)
    await play(programs, { load: "uncontended", mode: "default", callers: 32, ms });
  const reports: Report[] = [];
  for (const mode of LEVELS)
    for (const callers of widths) {
      const taken = all.map(([name, programs]) => ({
        name,
        programs,
        rates: [] as number[],
        p99s: [] as number[],
      }));
      for (let round = 0; round < rounds; round++)
        for (const { p99s, programs, rates } of taken) {
          const { p99Ms, rate } = await play(programs, {
            load: "awaiting",
            changesPrice: true,
            mode,
            callers,
            ms,
          });
          rates.push(rate);
          p99s.push(p99Ms);
        }
      const row = `${mode}, ${callers} at a time`;
      for (const { name, p99s, rates } of taken)
        reports.push(
          figure(row, name, rates, "-"),
          figure(`${row}: p99`, name, p99s, "-", "ms", "lower"),
        );
    }
  return reports;
}

export function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const { builds, hasPeers } = goalOptions(context);
  const binding = BINDINGS[(flags.binding ?? "npm") as Binding];
  const widths = (flags.clients ?? (mode === "smoke" ? "4" : "32,8"))
    .split(",")
    .map((it) => positive("clients", it));
  // A session for each caller, since a function keeps its own while it awaits, and one for the price.
  const sessions = Math.ceil(Math.max(...widths) / PROCESSES) + 1;
  const startAll = async (
    [next, ...rest]: readonly Start[],
    started: readonly Series[],
  ): Promise<Report[]> => {
    if (next === undefined) return measure(started, widths, context);
    const [name, start] = next;
    const served = await start();
    if (served === undefined) return startAll(rest, started);
    return withShoppers({ target: served.target, rowsMax: 1, sessions }, (programs) =>
      startAll(rest, [...started, [name, programs]]),
    ).finally(served.stop);
  };
  const own = builds.map(
    (build): Start => [
      builds.length > 1 ? basename(build) : "server",
      () => servers.server({ build, binding }),
    ],
  );
  return startAll(
    hasPeers && mode !== "smoke" ? [["postgres", servers.postgres], ...own] : own,
    [],
  );
}
