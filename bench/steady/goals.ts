/**
 * Whether a store keeps its pace when data is far, large or old. Each subject is a file that returns its
 * rows; SUBJECTS lists them. A load starts and stops what it needs, so that no other one runs beside it.
 */
import { hasProgram } from "../../test/support/requires.js";
import { type GoalOptions, goalOptions } from "../goals/options.js";
import { chosenLines, measureLines, type Rows } from "../goals/rows.js";
import { printGoals } from "../goals/table.js";
import type { BenchContext, Mode, Report } from "../harness.js";
import { coldRows } from "./cold.js";
import { distanceRows } from "./distance.js";
import { historyRows } from "./history.js";
import { jobRows } from "./jobs.js";
import { largeValueRows } from "./large_values.js";
import { sizeRows } from "./size.js";

const SUBJECTS: readonly ((options: GoalOptions, mode: Mode) => Rows)[] = [
  distanceRows,
  coldRows,
  jobRows,
  historyRows,
  largeValueRows,
  sizeRows,
];

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  // A server lives for one round, so each load warms it up by itself.
  const options = { ...goalOptions(context), hasWarmUp: false };
  const rows = SUBJECTS.flatMap((rowsOf) => Object.entries(rowsOf(options, context.mode)));
  const lines = chosenLines(Object.fromEntries(rows), options);
  const hasEtcd = hasProgram("etcd");
  if (!hasEtcd) console.log("steady: SKIP the figures of etcd, needs etcd");
  return printGoals(lines, await measureLines(lines, options, hasEtcd ? ["etcd"] : []), options);
}
