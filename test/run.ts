/**
 * Runs test files and ends with "N passed, N failed[, N skipped]". runner/runs.ts says what a
 * file's head comment can ask for.
 *
 *   node build/js/test/run.js [filter…] [-t TITLE] [--quick] [--gate] [--full] [--matrix] [option…]
 *
 *   filter    a part of a run's name: "unit", "sql_test [1]"; "!part" leaves out; one that
 *             matches no run is a mistake
 *   -t TITLE  runs the cases with TITLE in their title; fails when there is none
 *   --quick, --gate, --full, --matrix   the sets of runner/sets.ts. Without any, or with a filter
 *             beside --quick alone (`npm test -- FILTER`), every variant runs
 *   --stalls MS    stops each run again and again for up to MS, to find tests that depend on time
 *   --passed FILE  notes there each run that passes, and leaves out those that it has
 *   --record  writes the measured times into runner/times.tsv, not only into build/times.tsv
 *   --list    runs nothing: prints each run with its recorded times, and their sum
 *
 * Every *_test.ts ends in `.run()`; a file that executes no test fails.
 */
import { spawnSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { MEASURES_CPU } from "./runner/cpu.js";
import { costsOf, type ExecuteOptions, endAll, execute, type Outcome } from "./runner/execute.js";
import { type Job, jobNameOf, joined, runAll } from "./runner/jobs.js";
import { notePassed, readPassed } from "./runner/passed.js";
import { firstRunOf, matches, nameOf, type Run, TEST_FILES } from "./runner/runs.js";
import { allRuns, SET_NAMES, setsUpTo } from "./runner/sets.js";
import { withSourcePositions } from "./runner/source_positions.js";
import { costOf, MEASURED_PATH, RECORDED_PATH, saveCosts, sumOf, tableOf } from "./runner/times.js";
import "./support/backup/s3_environment.js";

const ROOT = dirname(fileURLToPath(import.meta.url));
/** Modules, written by tsc, and what processes under test run, made from them by build:app. */
const MODULES_BUILT = join(ROOT, "../.tsbuildinfo");
const APP = join(ROOT, "../../app");
const CORES = Math.max(1, Math.min(4, availableParallelism()));
const MOST_EXPENSIVE = 10;

const { values: flags, positionals } = parseArgs({
  options: {
    title: { type: "string", short: "t" },
    quick: { type: "boolean" },
    gate: { type: "boolean" },
    full: { type: "boolean" },
    matrix: { type: "boolean" },
    list: { type: "boolean" },
    record: { type: "boolean" },
    passed: { type: "string" },
    stalls: { type: "string", default: "0" },
  },
  allowPositionals: true,
});
const wanted = positionals.filter((filter) => filter[0] !== "!");
const unwanted = positionals.flatMap((filter) => (filter[0] === "!" ? filter.slice(1) : []));
const stallMaxMs = Number(flags.stalls);
/** Whether files run with all their cases and their own seeds. */
const isWhole = flags.title === undefined && process.env.SEED === undefined;

function chosenRuns(): Run[] {
  const last = SET_NAMES.findLast((name) => flags[name]);
  const runs =
    last === undefined || (last === "quick" && wanted.length > 0)
      ? allRuns()
      : [...setsUpTo(last)].flatMap(([name, set]) => (flags[name] ? set : []));
  return runs.filter((run) => (wanted.length === 0 || matches(run, wanted)) && !matches(run, unwanted));
}

/** Joins the modules again if only `tsc` ran after a change. */
function renewApp(): void {
  if (existsSync(APP) && statSync(APP).mtimeMs >= statSync(MODULES_BUILT).mtimeMs) return;
  const { status } = spawnSync(process.execPath, [join(ROOT, "../../../src/packaging/app.mjs")], {
    stdio: "inherit",
  });
  if (status !== 0) process.exit(1);
}

/** When files that share a process fail, each runs again by itself, to show which. */
async function outcomesOf(job: Job, options: ExecuteOptions): Promise<Outcome[]> {
  const outcome = await execute(job, options);
  if (outcome.failed === 0 || job.length === 1) return [outcome];
  const alone: Outcome[] = [];
  for (const run of job) alone.push(await execute([run], options));
  return alone.some(({ failed }) => failed > 0) ? alone : [...alone, outcome];
}

function report({ job, passed, failed, skipped, cost, output }: Outcome): void {
  if (passed + failed + skipped === 0) return;
  const mark = failed === 0 ? "ok  " : "FAIL";
  const skips = skipped > 0 ? `, ${skipped} skipped` : "";
  console.log(`${mark} ${jobNameOf(job)}: ${passed} passed${skips} (${cost.wall.toFixed(1)} s)`);
  for (const line of (failed > 0 ? withSourcePositions(output) : output).split("\n")) {
    if (failed > 0 || line.startsWith("SKIP ")) console.log(`     ${line}`);
  }
}

const isClean = ({ failed, skipped }: Outcome): boolean => failed + skipped === 0;

function note(outcome: Outcome): void {
  if (flags.passed !== undefined) notePassed(flags.passed, jobNameOf(outcome.job), outcome.passed);
  if (!isWhole || stallMaxMs > 0) return;
  // Without a measurement, a run counts as keeping one core busy.
  const cost = MEASURES_CPU ? outcome.cost : { ...outcome.cost, cpu: outcome.cost.wall };
  for (const path of flags.record ? [MEASURED_PATH, RECORDED_PATH] : [MEASURED_PATH])
    saveCosts(path, new Map(costsOf({ ...outcome, cost })));
}

function printMostExpensive(outcomes: readonly Outcome[]): void {
  const costs = outcomes.filter(isClean).flatMap(costsOf);
  if (costs.length <= MOST_EXPENSIVE) return;
  costs.sort(([, a], [, b]) => b.cpu - a.cpu || b.wall - a.wall);
  const sum = [`all ${costs.length} runs`, sumOf(costs.map(([, cost]) => cost))] as const;
  console.log(`the most expensive:\n${tableOf([...costs.slice(0, MOST_EXPENSIVE), sum])}`);
}

/** Returns whether some case ran, and none has failed. */
async function runAndReport(runs: readonly Run[]): Promise<boolean> {
  renewApp();
  const options = { title: flags.title, stallMaxMs };
  const jobs = isWhole ? joined(runs) : runs.map((run): Job => [run]);
  const noted = readPassed(flags.passed);
  const earlier = jobs.flatMap((job) => noted.get(jobNameOf(job)) ?? []);
  if (earlier.length > 0) console.log(`${earlier.length} runs have passed earlier, and count again`);
  const outcomes: Outcome[] = [];
  const due = jobs.filter((job) => !noted.has(jobNameOf(job)));
  await runAll(due, CORES, async (job) => {
    const ended = await outcomesOf(job, options);
    ended.forEach(report);
    ended.filter(isClean).forEach(note);
    outcomes.push(...ended);
  });

  printMostExpensive(outcomes);
  for (const { failed, job } of outcomes) if (failed > 0) console.log(`failed: ${jobNameOf(job)}`);
  const sum = (counts: number[]): number => counts.reduce((total, count) => total + count, 0);
  const passed = sum([...earlier, ...outcomes.map((each) => each.passed)]);
  const failed = sum(outcomes.map((each) => each.failed));
  const skipped = sum(outcomes.map((each) => each.skipped));
  const ran = passed + failed + skipped;
  if (jobs.length === 0) console.log("the filters and options leave no run");
  else if (ran === 0 && flags.title !== undefined) console.log(`no case has "${flags.title}" in its title`);
  console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
  return failed === 0 && ran > 0;
}

async function main(): Promise<boolean> {
  const known = [...allRuns(), ...TEST_FILES.map((file) => firstRunOf(file))];
  const mistakes = wanted.filter((filter) => !known.some((run) => matches(run, [filter])));
  if (mistakes.length > 0) {
    console.log(`no test file has ${mistakes.join(" or ")} in its path`);
    return false;
  }
  const runs = chosenRuns();
  if (!flags.list) return runAndReport(runs);
  const rows = runs.map((run) => [nameOf(run), costOf(run)] as const);
  console.log(tableOf([...rows, [`all ${runs.length} runs`, sumOf(runs.map(costOf))]]));
  return true;
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => process.exit(1));
process.on("exit", endAll);
process.exitCode = (await main()) ? 0 : 1;
