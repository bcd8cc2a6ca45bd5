/**
 * Code that all benches share: modes, the seed, measuring with tinybench, tables and JSON lines.
 * `smoke` runs everything a few times, to show that it works; only figures of `real` are
 * meaningful.
 */
import { createHash } from "node:crypto";
import { cpus } from "node:os";
import { Bench } from "tinybench";

export type Mode = "smoke" | "real";

const SEED = 0x2545_f491;
const REAL = { time: 30, iterations: 30, warmupTime: 15, warmupIterations: 10 };
const SMOKE = { time: 0, iterations: 2, warmup: false };
const NS_PER_MS = 1e6;

/** The argument of a bench's `run`. */
export interface BenchContext {
  readonly mode: Mode;
  readonly flags?: Flags;
}

/** The flags of all benches. Those that take one check its value. */
export const FLAGS = {
  quick: { type: "boolean" },
  alone: { type: "boolean" },
  covering: { type: "boolean" },
  rows: { type: "string" },
  binding: { type: "string" },
  server: { type: "string" },
  connections: { type: "string" },
  threads: { type: "string" },
  records: { type: "string" },
  bytes: { type: "string" },
  calls: { type: "string" },
  rounds: { type: "string" },
  seconds: { type: "string" },
  clients: { type: "string" },
  regions: { type: "string" },
  hosts: { type: "boolean" },
  awake: { type: "boolean" },
  parallel: { type: "string" },
} as const;

export type Flags = {
  readonly [Name in keyof typeof FLAGS]?: (typeof FLAGS)[Name]["type"] extends "boolean" ? boolean : string;
};

/** The command line is wrong. */
export class UsageError extends Error {}

/** One measured line of the table: `name` and `params` make the row, `series` the column. */
export interface Report {
  readonly name: string;
  readonly params: Readonly<Record<string, string | number>>;
  /** The first series of a row is the base of its ratios. */
  readonly series: string;
  readonly unit: string;
  /** Which direction is better. A ratio above 1 always means better than the base. */
  readonly better: "lower" | "higher";
  readonly median: number;
  readonly p99: number;
  readonly samples: number;
  /** Hash of the computed result; equal in all series of a row. */
  readonly hash: string;
}

/** The exports of a bench. Files without `run` in a bench folder are helpers. */
export interface BenchModule {
  run(context: BenchContext): readonly Report[] | Promise<readonly Report[]>;
}

/** A synchronous case, measured per item. */
export interface SyncCase {
  readonly name: string;
  readonly params: Readonly<Record<string, string | number>>;
  readonly series: string;
  /** Items per call. */
  readonly items: number;
  call(): void;
  /** Returns the bytes that the last call computed. */
  result(): Uint8Array;
}

/** Minimum items per sample, so that the cost of reading the clock is negligible. */
const ITEMS_PER_SAMPLE = 4096;

/** Measures cases one by one as the generator yields them: a case may reuse memory of the last. */
export function measureSync(context: BenchContext, cases: Iterable<SyncCase>): Report[] {
  const reports: Report[] = [];
  for (const item of cases) reports.push(measureOne(context, item));
  checkHashes(reports);
  return reports;
}

function measureOne({ mode }: BenchContext, item: SyncCase): Report {
  const repeat = mode === "smoke" ? 1 : Math.ceil(ITEMS_PER_SAMPLE / item.items);
  const bench = new Bench({ ...(mode === "smoke" ? SMOKE : REAL), throws: true });
  bench.add(item.name, () => {
    for (let i = 0; i < repeat; i++) item.call();
  });
  const [task] = bench.runSync();
  if (task === undefined || task.result.state !== "completed") {
    throw new Error(`${item.name} ${item.series} did not complete`);
  }
  const { latency } = task.result;
  const perItem = NS_PER_MS / (repeat * item.items);
  return {
    name: item.name,
    params: item.params,
    series: item.series,
    unit: "ns/item",
    better: "lower",
    median: latency.p50 * perItem,
    p99: latency.p99 * perItem,
    samples: latency.samplesCount,
    hash: hashOf(item.result()),
  };
}

function rowOf({ name, params }: Report): string {
  return `${name} ${JSON.stringify(params)}`;
}

/** Throws if two series of a row computed different results: they would not be comparable. */
function checkHashes(reports: readonly Report[]): void {
  const seen = new Map<string, string>();
  for (const report of reports) {
    const row = rowOf(report);
    const known = seen.get(row) ?? report.hash;
    if (known !== report.hash) throw new Error(`${row}: ${report.series} computed another result`);
    seen.set(row, known);
  }
}

/** Returns the first 12 hex digits of SHA-256. */
export function hashOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex").slice(0, 12);
}

/** Returns the size that a variable of the environment sets; `usual` without it. */
export function sizeOf(variable: string, usual: number): number {
  const size = Number(process.env[variable] ?? usual);
  if (Number.isSafeInteger(size) && size > 0) return size;
  throw new Error(`${variable} must be a whole number above 0`);
}

/** Returns a generator of u32 with the fixed seed (mulberry32). */
export function seededU32(): () => number {
  let state = SEED;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return (mixed ^ (mixed >>> 14)) >>> 0;
  };
}

/** Returns `length` seeded bytes. */
export function randomBytes(next: () => number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = next();
  return bytes;
}

/** Returns a description of the machine: processor, number of CPUs, platform, Node version. */
export function machine(): string {
  const [first] = cpus();
  const { arch, platform, versions } = process;
  return `${first?.model ?? "?"}, ${cpus().length} cpus, ${platform} ${arch}, Node ${versions.node}, V8 ${versions.v8}`;
}

/** Returns one table per set of series, so that rows have no empty columns for other series. */
export function tablesOf(reports: readonly Report[]): string {
  const rows = new Map<string, Report[]>();
  for (const report of reports) {
    const row = rows.get(rowOf(report)) ?? [];
    row.push(report);
    rows.set(rowOf(report), row);
  }
  const tables = new Map<string, Report[]>();
  for (const row of rows.values()) {
    const key = JSON.stringify(row.map(({ series }) => series));
    tables.set(key, [...(tables.get(key) ?? []), ...row]);
  }
  return [...tables.values()].map(tableOf).join("\n\n");
}

/** Returns a table of reports: one row per case, one column per series. */
export function tableOf(reports: readonly Report[]): string {
  const rows = new Map<string, Report[]>();
  for (const report of reports) {
    const row = rows.get(rowOf(report)) ?? [];
    row.push(report);
    rows.set(rowOf(report), row);
  }
  const paramNames = [...new Set(reports.flatMap(({ params }) => Object.keys(params)))];
  const series = [...new Set(reports.map((report) => report.series))];
  const head = [
    "bench",
    ...paramNames,
    "unit",
    ...series,
    ...series.slice(1).map((name) => `${name}/${series[0]}`),
    ...series.map((name) => `p99 ${name}`),
    "result",
  ];
  const lines = [...rows.values()].map((row) => lineOf(row, paramNames, series));
  return align([head, ...lines]);
}

function lineOf(row: readonly Report[], paramNames: string[], series: string[]): string[] {
  const [base] = row as [Report];
  const cells = series.map((name) => row.find((report) => report.series === name));
  const ratio = (report: Report | undefined): string => {
    if (report === undefined) return "-";
    const [over, under] = report.better === "lower" ? [base, report] : [report, base];
    return under.median === 0 ? "-" : `${(over.median / under.median).toFixed(2)}x`;
  };
  return [
    base.name,
    ...paramNames.map((name) => String(base.params[name] ?? "-")),
    base.unit,
    ...cells.map((report) => figure(report?.median)),
    ...cells.slice(1).map(ratio),
    ...cells.map((report) => figure(report?.p99)),
    base.hash,
  ];
}

function figure(value: number | undefined): string {
  if (value === undefined) return "-";
  return value >= 1000 ? value.toFixed(0) : value.toFixed(value >= 100 ? 0 : 1);
}

function align(lines: readonly (readonly string[])[]): string {
  const widths = (lines[0] as readonly string[]).map((_, column) =>
    Math.max(...lines.map((line) => (line[column] as string).length)),
  );
  const numeric = (cell: string): boolean => /^[\d.]+x?$|^-$/.test(cell);
  return lines
    .map((line) =>
      line
        .map((cell, i) => (numeric(cell) ? cell.padStart(widths[i] as number) : cell.padEnd(widths[i] as number)))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
