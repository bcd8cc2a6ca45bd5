/** Prints the runs of `failover/gaps`, and judges them by their goals. */
import { medianOf } from "../../server/support/loads.js";
import type { Outcome } from "./calls.js";
import type { ClientName } from "./clients.js";
import { FAULTS, type FaultName } from "./faults.js";
import type { TrialResult } from "./trial.js";

export interface Row {
  readonly fault: FaultName;
  readonly client: ClientName;
  readonly runs: readonly Outcome[];
}

/** How much longer than the gap the slowest call may be. */
const STRAGGLER_MS = 1000;
const ERROR_CHARS = 160;

function seconds(ms: number): string {
  return (ms / 1000).toFixed(1);
}

/** Returns the line of one run, and below it the first error of each client. */
export function runText({ findings, outcomes }: TrialResult): string {
  const cells = [...outcomes].map(
    ([client, { errors, gapMs, slowestMs }]) => `${client} ${seconds(gapMs)}/${seconds(slowestMs)}/${errors.length}`,
  );
  const errors = [...outcomes].flatMap(
    ([
      client,
      {
        errors: [first],
      },
    ]) => (first === undefined ? [] : [`${client}: ${first.slice(0, ERROR_CHARS)}`]),
  );
  return [cells.join(", "), ...errors, ...findings].join("\n    ");
}

function verdictOf(runs: readonly Outcome[], goalMs: number): string {
  const gaps = runs.map(({ gapMs }) => gapMs);
  const misses = [
    medianOf(gaps) > goalMs && "median gap",
    Math.max(...gaps) >= 2 * goalMs && "worst gap",
    medianOf(runs.map(({ gapMs, slowestMs }) => slowestMs - gapMs)) > STRAGGLER_MS && "slowest call",
    runs.some(({ errors }) => errors.length > 0) && "failed calls",
  ].filter(Boolean);
  return misses.length === 0 ? "yes" : `NO: ${misses.join(", ")}`;
}

function cellsOf({ client, fault, runs }: Row): string[] {
  const { goalMs, title } = FAULTS[fault];
  const cell = (pick: (run: Outcome) => number, show: (value: number) => string): string =>
    `${show(medianOf(runs.map(pick)))} (${show(Math.max(...runs.map(pick)))})`;
  return [
    title,
    client,
    cell(({ gapMs }) => gapMs, seconds),
    cell(({ slowestMs }) => slowestMs, seconds),
    cell(({ errors }) => errors.length, String),
    ...(client === "etcd" ? ["", ""] : [seconds(goalMs), verdictOf(runs, goalMs)]),
  ];
}

/** A cell has the median of the runs, and in parentheses the worst. */
export function gapTable(rows: readonly Row[]): string {
  const head = ["fault", "client", "longest gap, s", "slowest call, s", "failed calls", "goal, s", "met"];
  return [head, head.map(() => "---"), ...rows.map(cellsOf)].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}
