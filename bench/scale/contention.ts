/** Transactions of several processes that meet on the same keys, beside PostgreSQL's row locks. */
import { chosen } from "../failover/support/options.js";
import { BINDINGS, type Binding, goalOptions, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import * as servers from "../network/support/servers.js";
import { figure } from "../server/support/loads.js";
import { LOADS, type MODES, ROWS } from "./support/shop.js";
import { play, splitByTable, withShoppers } from "./support/shoppers.js";

interface Series {
  readonly start: (own: servers.Own) => Promise<servers.Served | undefined>;
  readonly isSplit?: boolean;
  readonly mode?: keyof typeof MODES;
}

const SERIES: Readonly<Record<string, Series>> = {
  postgres: { start: servers.postgres },
  server: { start: servers.server },
  split: { start: servers.server, isSplit: true },
  pessimistic: { start: servers.server, isSplit: true, mode: "pessimistic" },
  serializable: { start: servers.server, isSplit: true, mode: "serializable" },
  directory: { start: servers.guest },
  hosts: { start: (own) => servers.hosts(own, 0) },
  "hosts-split": { start: (own) => servers.hosts(own, 0), isSplit: true },
};

async function measure(
  name: string,
  { target }: servers.Served,
  context: BenchContext,
): Promise<Report[]> {
  const { flags = {} } = context;
  const { isSplit, mode = "default" } = SERIES[name] as Series;
  const isSmoke = context.mode === "smoke";
  const ms = isSmoke ? 0 : 1000 * positive("seconds", flags.seconds ?? 3);
  const widths = (flags.clients ?? (isSmoke ? "4" : "32,256,1"))
    .split(",")
    .map((it) => positive("clients", it));
  const loads = Object.keys(LOADS) as (keyof typeof LOADS)[];
  const rowsMax = isSmoke ? ROWS.teller : ROWS.account;
  return withShoppers({ target, rowsMax }, async (programs) => {
    const reports: Report[] = [];
    if (isSplit && target.kind === "rutile") await splitByTable(target.place);
    // V8 needs some 10,000 calls to compile a path.
    for (const load of loads) await play(programs, { load, mode, callers: 32, ms: 2 * ms });
    for (const load of loads)
      for (const callers of widths) {
        const { p99Ms, rate } = await play(programs, { load, mode, callers, ms });
        const row = `${load}, ${callers} at a time`;
        reports.push(
          figure(row, name, [rate], "-"),
          figure(`${row}: p99`, name, [p99Ms], "-", "ms", "lower"),
        );
      }
    return reports;
  });
}

export async function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const own = {
    build: goalOptions(context).builds[0] as string,
    binding: BINDINGS[(flags.binding ?? "npm") as Binding],
  };
  const reports: Report[] = [];
  for (const name of chosen("rows", flags.rows ?? (mode === "smoke" ? "split" : "all"), SERIES)) {
    const served = await SERIES[name]?.start(own);
    if (served !== undefined)
      reports.push(...(await measure(name, served, context).finally(served.stop)));
  }
  return reports;
}
