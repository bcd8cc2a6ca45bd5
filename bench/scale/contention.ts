/** Transactions of several processes that meet on the same keys, beside PostgreSQL's row locks. */
import { basename } from "node:path";
import { chosen } from "../failover/support/options.js";
import { BINDINGS, type Binding, goalOptions, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import * as servers from "../network/support/servers.js";
import { alternate, type Series, type Start, withSeries } from "./support/series.js";
import { LOADS, type MODES, ROWS, SUM_LOADS } from "./support/shop.js";
import type { Round } from "./support/shopper.js";
import { play, splitByTable } from "./support/shoppers.js";

interface Column {
  readonly start: (own: servers.Own) => Promise<servers.Served | undefined>;
  readonly isSplit?: boolean;
  readonly mode?: keyof typeof MODES;
}

/** A column without a mode has the default isolation level, which `--server` compares between builds. */
const COLUMNS: Readonly<Record<string, Column>> = {
  postgres: { start: servers.postgres },
  server: { start: servers.server },
  split: { start: servers.server, isSplit: true },
  directory: { start: servers.guest },
  hosts: { start: (own) => servers.hosts(own, 0) },
  "hosts-split": { start: (own) => servers.hosts(own, 0), isSplit: true },
  pessimistic: { start: servers.server, isSplit: true, mode: "pessimistic" },
  snapshot: { start: servers.server, isSplit: true, mode: "snapshot" },
};

async function measure(
  all: readonly Series[],
  { isSplit, mode = "default" }: Column,
  loads: readonly Round["load"][],
  context: BenchContext,
): Promise<Report[]> {
  const { flags = {} } = context;
  const isSmoke = context.mode === "smoke";
  const ms = isSmoke ? 0 : 1000 * positive("seconds", flags.seconds ?? 3);
  const widths = (flags.clients ?? (isSmoke ? "4" : "32,256,1")).split(",").map((it) => positive("clients", it));
  const rounds = positive("rounds", flags.rounds ?? 1);
  for (const { programs, served } of all) {
    if (isSplit && served.target.kind === "rutile") await splitByTable(served.target.place);
    // V8 needs some 10,000 calls to compile a path.
    for (const load of loads) await play(programs, { load, mode, callers: 32, ms: 2 * ms });
  }
  const reports: Report[] = [];
  for (const load of loads)
    for (const callers of widths)
      reports.push(...(await alternate(all, `${load}, ${callers} at a time`, { load, mode, callers, ms }, rounds)));
  return reports;
}

export const run = (context: BenchContext): Promise<Report[]> => runLoads(LOADS, context);

export async function runLoads(given: typeof LOADS | typeof SUM_LOADS, context: BenchContext): Promise<Report[]> {
  const loads = Object.keys(given) as Round["load"][];
  const { flags = {}, mode } = context;
  const { builds } = goalOptions(context);
  const binding = BINDINGS[(flags.binding ?? "npm") as Binding];
  const rowsMax = mode === "smoke" ? ROWS.teller : ROWS.account;
  const reports: Report[] = [];
  for (const name of chosen("rows", flags.rows ?? (mode === "smoke" ? "split" : "all"), COLUMNS)) {
    const column = COLUMNS[name] as Column;
    const own = name === "postgres" ? builds.slice(0, 1) : builds;
    const starts = own.map(
      (build): Start => [own.length > 1 ? `${name} ${basename(build)}` : name, () => column.start({ build, binding })],
    );
    reports.push(
      ...(await withSeries(starts, { rowsMax, hasSums: given === SUM_LOADS }, (all) =>
        measure(all, column, loads, context),
      )),
    );
  }
  return reports;
}
