/**
 * Transactions whose functions await an outside call of 20 ms, beside PostgreSQL at the same isolation level. All read
 * one key that changes every second, and a tenth write a hot key. The series take turns.
 */
import { basename } from "node:path";
import { BINDINGS, type Binding, goalOptions, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import * as servers from "../network/support/servers.js";
import { alternate, type Series, type Start, withSeries } from "./support/series.js";
import { PROCESSES, play } from "./support/shoppers.js";

const LEVELS = ["snapshot", "serializable"] as const;

async function measure(all: readonly Series[], widths: readonly number[], context: BenchContext): Promise<Report[]> {
  const { flags = {} } = context;
  const isSmoke = context.mode === "smoke";
  const ms = isSmoke ? 0 : 1000 * positive("seconds", flags.seconds ?? 3);
  const rounds = positive("rounds", flags.rounds ?? (isSmoke ? 1 : 2));
  // The load itself is too slow to make the 10,000 calls that V8 needs to compile a path.
  for (const { programs } of all) await play(programs, { load: "uncontended", mode: "default", callers: 32, ms });
  const reports: Report[] = [];
  for (const mode of LEVELS)
    for (const callers of widths) {
      const round = { load: "awaiting", changesPrice: true, mode, callers, ms } as const;
      reports.push(...(await alternate(all, `${mode}, ${callers} at a time`, round, rounds)));
    }
  return reports;
}

export function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const { builds, hasPeers } = goalOptions(context);
  const binding = BINDINGS[(flags.binding ?? "npm") as Binding];
  const widths = (flags.clients ?? (mode === "smoke" ? "4" : "32,8")).split(",").map((it) => positive("clients", it));
  // A session for each caller, since a function keeps its own while it awaits, and one for the price.
  const sessions = Math.ceil(Math.max(...widths) / PROCESSES) + 1;
  const own = builds.map(
    (build): Start => [builds.length > 1 ? basename(build) : "server", () => servers.server({ build, binding })],
  );
  return withSeries(
    hasPeers && mode !== "smoke" ? [["postgres", servers.postgres], ...own] : own,
    { rowsMax: 1, sessions },
    (all) => measure(all, widths, context),
  );
}
