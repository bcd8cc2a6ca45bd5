/** Transactions of several processes that meet on the same keys, beside PostgreSQL's row locks. */
import { fileURLToPath } from "node:url";
import { runCtl } from "../../test/support/client/ctl.js";
import { until } from "../../test/support/procedures/site.js";
import { chosen } from "../failover/support/options.js";
import { BINDINGS, type Binding, goalOptions, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import * as servers from "../network/support/servers.js";
import { figure } from "../server/support/loads.js";
import { ANY_CORE, Child, pinned, profilerFlags } from "../server/support/processes.js";
import { LOADS, type MODES, ROWS } from "./support/shop.js";
import type { Round } from "./support/shopper.js";

const PROGRAM = fileURLToPath(new URL("./support/shopper.js", import.meta.url));
const PROCESSES = 4;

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

async function splitByTable(place: string): Promise<void> {
  const ctl = (...words: string[]) =>
    runCtl("--pd", place.replace("rutile://", ""), "--json", ...words);
  const regions = async (): Promise<{ id: number }[]> => JSON.parse((await ctl("regions")).out);
  const tables = Object.keys(ROWS);
  await until("a Region for each table", async () => {
    const all = await regions();
    if (all.length === 1)
      await ctl("operator", "add", "--txn", "split-region", `${all[0]?.id}`, ...tables);
    return all.length > tables.length;
  });
}

async function play(
  programs: readonly Child[],
  round: Round,
): Promise<{ rate: number; p99Ms: number }> {
  const [used, beganMs] = [programs.slice(0, round.callers), performance.now()];
  const order = JSON.stringify({ ...round, callers: Math.ceil(round.callers / used.length) });
  const times = (await Promise.all(used.map((it) => it.ask<number[]>(order)))).flat();
  const rate = (1000 * times.length) / (performance.now() - beganMs);
  return { rate, p99Ms: times.sort((a, b) => a - b)[Math.floor(0.99 * times.length)] as number };
}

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
  const loads = Object.keys(LOADS) as Round["load"][];
  const [programs, reports] = [[] as Child[], [] as Report[]];
  const processes = [];
  try {
    for (let i = 0; i < PROCESSES; i++) {
      const rowsMax = i > 0 ? 0 : isSmoke ? ROWS.teller : ROWS.account;
      const child = pinned(ANY_CORE, process.execPath, [
        ...profilerFlags(),
        PROGRAM,
        JSON.stringify({ target, rowsMax }),
      ]);
      processes.push(child);
      programs.push(new Child(child));
      await programs[i]?.read();
    }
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
  } finally {
    await Promise.all(processes.map((child, i) => child.exitCode === null && programs[i]?.stop()));
  }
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
