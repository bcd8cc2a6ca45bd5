/**
 * Reads of several shapes on one server that outgrows its caches, beside PostgreSQL: index pages, large values, rows
 * with many versions, rows among deleted keys, and the head of a range after a range delete.
 */
import { strictEqual } from "node:assert";
import { randomBytes, randomInt } from "node:crypto";
import { basename } from "node:path";
import { chosen } from "../failover/support/options.js";
import { BINDINGS, goalOptions, positive } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import * as servers from "../network/support/servers.js";
import { figure } from "../server/support/loads.js";
import { mainThreadUs } from "../server/support/processes.js";
import { type Pair, type Table, tableOf } from "./support/table.js";
import { timesOf } from "./support/timing.js";

const [CALLERS, LOADERS, PAGE_ROWS, LIST_ROWS, LISTS] = [16, 4, 20, 100, 20];
const NOISE = randomBytes(1 << 22).toString("base64");

const pad = (n: number): string => `${n}`.padStart(10, "0");
const skewed = (n: number): number => Math.floor(n ** Math.random()) - 1;
const noise = (bytes: number, at = randomInt(NOISE.length - bytes)): string => NOISE.slice(at, at + bytes);

class Run {
  readonly reports: Report[] = [];

  constructor(
    private readonly series: string,
    private readonly served: servers.Served,
    readonly db: Table,
    private readonly ms: number,
  ) {}

  /** Calls `write` for the numbers up to `count`, `size` at a time. */
  async inBatches(count: number, size: number, write: (numbers: number[]) => Promise<unknown>): Promise<void> {
    let next = 0;
    await timesOf(LOADERS, 0, async () => {
      while (next < count) await write(Array.from({ length: Math.min(size, count - next) }, () => next++));
    });
  }

  fill(count: number, size: number, pairsOf: (n: number) => Pair | Pair[]): Promise<void> {
    return this.inBatches(count, size, (numbers) => this.db.batchPut(numbers.flatMap(pairsOf)));
  }

  async scan(prefix: string, limit: number, reverse = false): Promise<Pair[]> {
    const rows = await this.db.scan(prefix, limit, reverse);
    strictEqual(rows.length, limit);
    return rows;
  }

  /** The rate is that of a second round. The longest call is of both. */
  async measure(name: string, call: () => Promise<unknown>, callers = CALLERS): Promise<void> {
    const [pid] = this.served.pids;
    const first = await timesOf(callers, this.ms, call);
    const [beganMs, beganUs, beganLoopUs] = [performance.now(), servers.treeUs(pid), mainThreadUs(pid)];
    const times = await timesOf(callers, this.ms, call);
    const cpuUs = servers.treeUs(pid) - beganUs;
    const cost = (what: string, value: number, unit: string): Report =>
      figure(`${name}: ${what}`, this.series, [value], "-", unit, "lower");
    const reports = [
      figure(name, this.series, [(1000 * times.length) / (performance.now() - beganMs)], "-"),
      cost("CPU", cpuUs / times.length, "us"),
      cost(
        "longest call",
        first.concat(times).reduce((a, b) => Math.max(a, b)),
        "ms",
      ),
    ];
    if (this.served.target.kind === "rutile")
      reports.push(cost("event loop", (100 * (mainThreadUs(pid) - beganLoopUs)) / (cpuUs || 1), "%"));
    console.log(`${this.series}, ${name}: ${reports.map((it) => `${Math.round(it.median)} ${it.unit}`).join(", ")}`);
    this.reports.push(...reports);
  }
}

const LOADS = {
  async pages(run: Run, records: number): Promise<void> {
    const tenants = Math.floor(records / 30);
    const idOf = (n: number): string => pad((n * 7919) % records);
    await run.fill(records, 500, (n) => [
      { key: `doc/${idOf(n)}`, value: noise(800) },
      { key: `by/${pad(n % tenants)}/${pad(n)}`, value: idOf(n) },
    ]);
    const page = async (): Promise<void> => {
      const index = await run.scan(`by/${pad(skewed(tenants))}/`, PAGE_ROWS);
      const values = await run.db.batchGet(index.map(({ value }) => `doc/${value}`));
      strictEqual(values.filter((value) => value?.length === 800).length, PAGE_ROWS);
    };
    await run.measure("index page", page);
    await run.measure("index page, one caller", page, 1);
  },

  async blobs(run: Run, records: number): Promise<void> {
    const count = Math.ceil(records / 75);
    await run.fill(count, 1, (n) => ({
      key: `blob/${pad((n * 7919) % count)}`,
      value: noise(65_536),
    }));
    await run.measure("get of 64 kB", async () =>
      strictEqual((await run.db.get(`blob/${pad(randomInt(count))}`))?.length, 65_536),
    );
  },

  async versions(run: Run, records: number): Promise<void> {
    const rows = LISTS * LIST_ROWS;
    const rowOf = (n: number): Pair => ({
      key: `state/${pad(n % LISTS)}/${pad(n % rows)}`,
      value: noise(300),
    });
    const list = (reverse = false) => run.scan(`state/${pad(randomInt(LISTS))}/`, LIST_ROWS, reverse);
    await run.fill(rows, 100, rowOf);
    await run.measure("scan of new rows", list);
    await run.fill(records, 50, rowOf);
    await run.measure("scan of updated rows", list);
    await run.measure("scan of updated rows, in reverse", () => list(true));
    await run.measure("scan beside updates", () => (randomInt(2) ? list() : run.db.batchPut([rowOf(randomInt(rows))])));
  },

  async deleted(run: Run, records: number): Promise<void> {
    const step = Math.max(2, Math.ceil(records / 12_000));
    const count = LISTS * LIST_ROWS * step;
    const keyOf = (n: number): string => `task/${pad(Math.floor(n / (LIST_ROWS * step)))}/${pad(n)}`;
    await run.fill(count, 500, (n) => ({ key: keyOf(n), value: noise(100) }));
    await run.inBatches(count, 500, (numbers) => run.db.batchDelete(numbers.filter((n) => n % step > 0).map(keyOf)));
    await run.measure("scan among deleted rows", () => run.scan(`task/${pad(randomInt(LISTS))}/`, LIST_ROWS));
  },

  async events(run: Run, records: number): Promise<void> {
    const dropped = Math.floor(records / 2);
    await run.fill(dropped + 1000, 500, (n) => ({ key: `event/${pad(n)}`, value: noise(150) }));
    await run.db.deleteRange("event/", `event/${pad(dropped)}`);
    await run.measure("scan after a range delete", () => run.scan("event/", PAGE_ROWS));
  },
};

export async function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const { bindings, builds, hasPeers } = goalOptions(context);
  const records = positive("records", flags.records ?? (mode === "smoke" ? 600 : 600_000));
  const ms = mode === "smoke" ? 0 : 1000 * positive("seconds", flags.seconds ?? 5);
  const loads = chosen("rows", flags.rows ?? "all", LOADS);
  const starts = new Map<string, () => Promise<servers.Served | undefined>>();
  if (hasPeers && mode !== "smoke") starts.set("PostgreSQL", servers.postgres);
  for (const build of builds)
    for (const name of bindings)
      starts.set(builds.length > 1 ? `${basename(build)} ${name}` : name, () =>
        servers.server({ build, binding: BINDINGS[name] }),
      );
  const reports: Report[] = [];
  for (const [series, start] of starts) {
    const served = await start();
    if (served === undefined) continue;
    let db: Table | undefined;
    try {
      db = await tableOf(served.target);
      const one = new Run(series, served, db, ms);
      for (const load of loads) await LOADS[load](one, records);
      reports.push(...one.reports);
    } finally {
      await db?.close();
      await served.stop();
    }
  }
  return reports;
}
