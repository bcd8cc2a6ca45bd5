/** The measured cost of each run. times.tsv orders the runs, fills the cores, and bounds the gate. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../tidy/sources.js";
import { firstRunOf, nameOf, type Run, runsOf, TEST_FILES } from "./runs.js";

/** Seconds. `cpu` counts all threads and child processes. */
export interface Cost {
  readonly wall: number;
  readonly cpu: number;
}

export type Costs = ReadonlyMap<string, Cost>;

export const RECORDED_PATH = join(ROOT, "test/runner/times.tsv");
/** What this checkout has measured. It is kept apart, so that running tests changes no tracked file. */
export const MEASURED_PATH = join(ROOT, "build/times.tsv");
const UNKNOWN: Cost = { wall: 1, cpu: 1 };
/** On a slow, busy machine a sound run takes up to four times its recorded time. The rest is a margin. */
const SLOWDOWN_MAX = 6;

export function readCosts(path: string): Costs {
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  const rows = [...text.matchAll(/^(.+)\t([\d.]+)\t([\d.]+)\r?$/gm)];
  return new Map(rows.map(([, name = "", wall, cpu]) => [name, { wall: Number(wall), cpu: Number(cpu) }]));
}

/** Updates the rows of `costs`, and drops those of runs that no longer exist. */
export function saveCosts(path: string, costs: Costs): void {
  const all = new Map([...readCosts(path), ...costs]);
  const names = TEST_FILES.flatMap((file) => [firstRunOf(file), ...runsOf(file)]).map(nameOf);
  const rows = [...new Set(names)].flatMap((name) => {
    const cost = all.get(name);
    return cost === undefined ? [] : `${name}\t${cost.wall.toFixed(1)}\t${cost.cpu.toFixed(1)}\n`;
  });
  writeFileSync(path, `run\twall\tcpu\n${rows.join("")}`);
}

const RECORDED = readCosts(RECORDED_PATH);

/** Returns the recorded cost of a run, or else that of another variant of its file. */
export function recordedCostOf(run: Run): Cost | undefined {
  return [run, ...runsOf(run.file)].map((each) => RECORDED.get(nameOf(each))).find(Boolean);
}

export function costOf(run: Run): Cost {
  return recordedCostOf(run) ?? UNKNOWN;
}

/** Returns how long a run may take: the limit of its file, or more if its recorded time is near that. */
export function limitMsOf(run: Run): number {
  return Math.max(run.file.timeoutMs, SLOWDOWN_MAX * 1000 * Math.ceil(recordedCostOf(run)?.wall ?? 0));
}

export function sumOf(costs: readonly Cost[]): Cost {
  const sum = (key: keyof Cost): number => costs.reduce((total, cost) => total + cost[key], 0);
  return { wall: sum("wall"), cpu: sum("cpu") };
}

export function tableOf(rows: readonly (readonly [name: string, cost: Cost])[]): string {
  const cell = (seconds: number): string => seconds.toFixed(1).padStart(8);
  const lines = rows.map(([name, { wall, cpu }]) => `${cell(wall)}${cell(cpu)}  ${name}`);
  return ["  wall s   CPU s", ...lines].join("\n");
}
