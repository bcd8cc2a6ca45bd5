/** The record of long runs: a line of JSON for each seed and each round. A run goes on after the last. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Usage } from "./usage.js";

/** Smaller seeds belong to the gates. */
const FIRST_SEED = 1_000_000;

export type Lane = "simulator" | "processes";

export interface LedgerLine {
  readonly lane: Lane;
  readonly seed: number;
  /** Simulated time, or real time of processes. */
  readonly seconds: number;
  /** The key mode and the binding of processes. */
  readonly cluster?: string;
  /** Acknowledged operations, by workload. */
  readonly acknowledged: Readonly<Record<string, number>>;
  readonly faults: Readonly<Record<string, number>>;
  /** By member. */
  readonly usage?: Readonly<Record<string, Usage>>;
  readonly failure?: string;
}

export function failedLine(lane: Lane, seed: number, failure: string): LedgerLine {
  return { lane, seed, seconds: 0, acknowledged: {}, faults: {}, failure };
}

/** Returns no line for a text that is none: a run that was killed may have written half of one. */
function parsed(text: string): LedgerLine[] {
  try {
    return [JSON.parse(text) as LedgerLine];
  } catch {
    return [];
  }
}

function totals(records: readonly Readonly<Record<string, number>>[]): string {
  const sums = new Map<string, number>();
  for (const [name, count] of records.flatMap(Object.entries<number>)) {
    sums.set(name, (sums.get(name) ?? 0) + count);
  }
  return [...sums].map(([name, count]) => `${name} ${count}`).join(", ");
}

export class Ledger {
  /** Failures of this run. */
  failures = 0;
  private readonly lines: LedgerLine[];

  constructor(
    private readonly path: string,
    private readonly commit: string,
  ) {
    mkdirSync(dirname(path), { recursive: true });
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    this.lines = text.split("\n").flatMap(parsed);
    if (text !== "" && !text.endsWith("\n")) appendFileSync(path, "\n");
  }

  nextSeed(lane: Lane): number {
    return (this.lines.findLast((line) => line.lane === lane)?.seed ?? FIRST_SEED - 1) + 1;
  }

  add(line: LedgerLine): void {
    appendFileSync(this.path, `${JSON.stringify({ commit: this.commit, ...line })}\n`);
    this.lines.push(line);
    if (line.failure !== undefined) this.failures++;
    console.log(`${line.lane} ${line.seed}: ${line.failure ?? totals([line.acknowledged])}`);
  }

  /** Returns what all runs of a lane have done. */
  summary(lane: Lane): string {
    const lines = this.lines.filter((line) => line.lane === lane);
    const minutes = lines.reduce((sum, { seconds }) => sum + seconds, 0) / 60;
    const failed = lines.filter(({ failure }) => failure !== undefined).map(({ seed }) => seed);
    const clusters = lines.flatMap(({ cluster }) => (cluster === undefined ? [] : [{ [cluster]: 1 }]));
    return [
      `${lane}: ${lines.length} seeds, ${minutes.toFixed(0)} minutes, failed: ${failed.join(" ") || "none"}`,
      ...(clusters.length === 0 ? [] : [`  clusters: ${totals(clusters)}`]),
      `  acknowledged: ${totals(lines.map(({ acknowledged }) => acknowledged))}`,
      `  faults: ${totals(lines.map(({ faults }) => faults))}`,
    ].join("\n");
  }
}
