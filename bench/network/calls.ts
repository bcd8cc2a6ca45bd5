/**
 * What a Node program pays for a call to a server or a cluster, beside PostgreSQL and etcd. Each series is a program
 * in a process of its own. They take turns in short rounds, and a verdict is the median of the rounds' ratios.
 */
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { chosen } from "../failover/support/options.js";
import { BINDINGS, type Binding, goalOptions, positive } from "../goals/options.js";
import { shown } from "../goals/rows.js";
import type { BenchContext, Report } from "../harness.js";
import { figure, medianOf } from "../server/support/loads.js";
import { ANY_CORE, Child, pinned, profilerFlags } from "../server/support/processes.js";
import type { CallName, Figures, Round } from "./support/program.js";
import * as servers from "./support/servers.js";

const PROGRAM = fileURLToPath(new URL("./support/program.js", import.meta.url));
const MANY = 32;
const SIZES = {
  real: { rounds: 7, ms: 300, warmMs: 2000, pairs: 20_000 },
  quick: { rounds: 3, ms: 200, warmMs: 1000, pairs: 5000 },
  smoke: { rounds: 1, ms: 10, warmMs: 0, pairs: 64 },
};
/** A far client would load its pairs for long, and needs no warm processor. */
const FAR_PAIRS = 64;
const TRIP = "a round trip";

/** The first series may take so many times the latency of another, or must reach so many times its rate. */
type Goals = Readonly<Record<string, number>>;
type Row = readonly [call: CallName, atOnce: number, goals?: Goals];

interface Table {
  readonly own: Readonly<Record<string, (own: servers.Own) => Promise<servers.Served | undefined>>>;
  readonly peers?: Readonly<Record<string, () => Promise<servers.Served | undefined>>>;
  readonly rows: readonly Row[];
  /** Whether lone puts come first, for ten times `warmMs`. V8 needs 10,000 of them to compile the work of hosts. */
  readonly warmsLong?: boolean;
}

const BESIDE_ETCD: readonly Row[] = [
  ["get", MANY],
  ["put", MANY],
  ["increment", MANY],
  ["get", 1, { etcd: 0.25 }],
  ["put", 1, { etcd: 1.3 }],
  ["increment", 1, { etcd: 0.75 }],
];

const TABLES: Readonly<Record<string, Table>> = {
  server: {
    own: { server: servers.server, guest: servers.guest },
    peers: { PostgreSQL: servers.postgres },
    rows: [
      ["get", MANY, { PostgreSQL: 2.5 }],
      ["put", MANY, { PostgreSQL: 1 }],
      ["increment", MANY],
      ["scan", MANY, { PostgreSQL: 1 }],
      ["transaction", MANY, { PostgreSQL: 1 }],
      ["get", 1, { PostgreSQL: 1.6 }],
      ["put", 1, { PostgreSQL: 3.5, guest: 1.3 }],
      ["increment", 1, { guest: 1.3 }],
      ["scan", 1, { guest: 1.3 }],
      ["transaction", 1, { PostgreSQL: 3.5, guest: 1.3 }],
    ],
  },
  hosts: {
    own: { "three hosts": (own) => servers.hosts(own, 0) },
    peers: { etcd: servers.etcd },
    rows: BESIDE_ETCD,
    warmsLong: true,
  },
  apart: {
    own: { "three hosts, PD's leader apart": (own) => servers.hosts(own, 1) },
    peers: { etcd: servers.etcd },
    rows: BESIDE_ETCD,
    warmsLong: true,
  },
  far: {
    own: { [`${servers.ROUND_TRIP_MS} ms away`]: servers.farServer },
    rows: [
      ...(["get", "put", "increment", "swap", "scan", "add"] as const).map((call): Row => [call, 1, { [TRIP]: 1.5 }]),
      ["transaction", 1, { [TRIP]: 2.5 }],
    ],
  },
};

interface Series {
  readonly name: string;
  readonly program: Child;
  readonly pids: readonly (number | undefined)[];
}

/** One series in one row. `values` has the latency of a lone call, or else the rate, for each round. */
interface Cell {
  readonly series: Series;
  readonly values: number[];
  readonly usage: { count: number; programUs: number; serverUs: number };
}

type Size = (typeof SIZES)["real"];

async function startSeries(
  name: string,
  served: servers.Served,
  pairs: number,
  stops: (() => Promise<unknown>)[],
): Promise<Series> {
  const start = async (): Promise<Series> => {
    const args = [...profilerFlags(), PROGRAM, JSON.stringify({ target: served.target, pairs })];
    const process_ = pinned(ANY_CORE, process.execPath, args);
    const program = new Child(process_);
    stops.push(async () => process_.exitCode === null && program.stop());
    await program.read();
    return { name, program, pids: [process_.pid] };
  };
  const { pids } = served.needsOwner ? await start() : served;
  return { ...(await start()), pids };
}

function play({ program }: Series, round: Round): Promise<Figures> {
  return program.ask(JSON.stringify(round));
}

async function measureRow([call, atOnce]: Row, all: readonly Series[], size: Size): Promise<Cell[]> {
  const serverUs = ({ pids }: Series): number => pids.reduce<number>((sum, pid) => sum + servers.treeUs(pid), 0);
  const cells = all.map((series): Cell => ({ series, values: [], usage: { count: 0, programUs: 0, serverUs: 0 } }));
  for (const series of all) await play(series, { call, atOnce, ms: size.warmMs });
  for (let round = 0; round < size.rounds; round++) {
    for (const { series, usage, values } of round % 2 === 0 ? cells : cells.toReversed()) {
      const beforeUs = serverUs(series);
      const { count, cpuUs, medianUs, perSecond } = await play(series, {
        call,
        atOnce,
        ms: size.ms,
      });
      values.push(atOnce === 1 ? medianUs : perSecond);
      usage.count += count;
      usage.programUs += cpuUs;
      usage.serverUs += serverUs(series) - beforeUs;
    }
  }
  return cells;
}

function verdictsOf([, atOnce, goals = {}]: Row, cells: readonly Cell[]): string {
  const { values: own } = cells[0] as Cell;
  const verdicts = Object.entries(goals).map(([of, factor]) => {
    const base = cells.find(({ series }) => series.name === of)?.values;
    const trips = of === TRIP ? own.map(() => 1000 * servers.ROUND_TRIP_MS) : undefined;
    const goal = `${atOnce === 1 ? "≤" : "≥"} ${factor} × ${of}`;
    const ratios = (trips ?? base)?.map((value, round) => (own[round] as number) / value);
    if (ratios === undefined) return `${goal}: not measured`;
    const ratio = medianOf(ratios);
    const isMet = atOnce === 1 ? ratio <= factor : ratio >= factor;
    return `${goal}: ${isMet ? "yes" : "NO"} (${ratio.toFixed(2)})`;
  });
  return verdicts.join("; ");
}

/** Prints a line of the table, and returns its figures. */
function report(table: string, row: Row, cells: readonly Cell[]): Report[] {
  const [call, atOnce] = row;
  const [unit, better] = atOnce === 1 ? (["us", "lower"] as const) : (["calls/s", "higher"] as const);
  const name = `${table}: ${call}, ${atOnce} at a time`;
  const texts = cells.map(({ usage: { count, programUs, serverUs }, values }) => {
    const costs = [programUs, serverUs].map((us) => Math.round(us / count)).join(" + ");
    return `${shown(medianOf(values))} ${unit} (${costs})`;
  });
  console.log(`| ${[name, ...texts, verdictsOf(row, cells)].join(" | ")} |`);
  return cells.map(({ series, values }) => figure(name, series.name, values, "-", unit, better));
}

async function measureTable(name: string, context: BenchContext, size: Size): Promise<Report[]> {
  const { builds, hasPeers } = goalOptions(context);
  const binding = BINDINGS[(context.flags?.binding ?? "npm") as Binding];
  const { own, peers = {}, rows, warmsLong } = TABLES[name] as Table;
  const starts = [
    ...builds.flatMap((build, i) =>
      Object.entries(own).map(
        ([series, start]) =>
          [i === 0 ? series : `${series} of ${basename(build)}`, () => start({ build, binding })] as const,
      ),
    ),
    ...(hasPeers ? Object.entries(peers) : []),
  ];
  const stops: (() => Promise<unknown>)[] = [];
  try {
    const all: Series[] = [];
    for (const [series, start] of starts) {
      const served = await start();
      if (served === undefined) continue;
      stops.push(served.stop);
      all.push(await startSeries(series, served, size.pairs, stops));
    }
    if (all.length === 0) return [];
    for (const series of warmsLong ? all : []) await play(series, { call: "put", atOnce: 1, ms: 10 * size.warmMs });
    console.log(`\n| | ${all.map((series) => series.name).join(" | ")} | goals |`);
    const reports: Report[] = [];
    for (const row of rows) reports.push(...report(name, row, await measureRow(row, all, size)));
    return reports;
  } finally {
    for (const stop of stops.reverse()) await stop();
  }
}

export async function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const usual = SIZES[mode === "real" && flags.quick ? "quick" : mode];
  const ms = flags.seconds === undefined ? usual.ms : 1000 * positive("seconds", flags.seconds);
  const size = { ...usual, ms, rounds: positive("rounds", flags.rounds ?? usual.rounds) };
  const names = chosen("rows", flags.rows ?? "all", TABLES);
  console.log("In brackets: the processor time of a call in the program and its servers, us.");
  const reports: Report[] = [];
  for (const name of names) {
    const far = { ...size, pairs: FAR_PAIRS, warmMs: size.ms };
    reports.push(...(await measureTable(name, context, name === "far" ? far : size)));
  }
  return reports;
}
