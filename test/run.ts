/**
 * Runs test files and ends with "N passed, N failed[, N skipped]". runner/jobs.ts says what a
 * file's head comment can ask for.
 *
 *   node build/js/test/run.js [filter…] [-t TITLE] [--quick | --slow | --rest] [--stalls MS] [--list]
 *
 *   filter    a part of a run's name: "unit", "sql_test [1]"; "!part" leaves out; one that
 *             matches no run is a mistake
 *   -t TITLE  runs the cases with TITLE in their title; fails when there is none
 *   --quick   what finds most faults in a few minutes, as the files' heads say; a file that a
 *             filter names runs whole
 *   --slow    the same for the folders that --quick leaves out, most of whose tests start stores
 *   --rest    what both leave out
 *   --stalls MS  stops each run again and again for up to MS, to find tests that depend on time
 *   --passed FILE  notes there each run that passes, and leaves out those that it has
 *   --list    runs nothing: prints each run with the seconds that its head says, and their sum
 *
 * A run that is over time ends with all processes that it has started.
 * Every *_test.ts ends in `.run()`; a file that executes no test fails.
 */
import { spawn, spawnSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs, stripVTControlCharacters } from "node:util";
import { type Choice, type Job, jobsFor, joined, unmatched } from "./runner/jobs.js";
import { listOf } from "./runner/list.js";
import { notePassed, readPassed } from "./runner/passed.js";
import { withSourcePositions } from "./runner/source_positions.js";
import { injectStalls } from "./runner/stalls.js";
import "./support/backup/s3_environment.js";

const ROOT = dirname(fileURLToPath(import.meta.url));
const PRELOAD = new URL("./runner/preload.js", import.meta.url).href;
/** Modules, written by tsc, and what processes under test run, made from them by build:app. */
const MODULES_BUILT = join(ROOT, "../.tsbuildinfo");
const APP = join(ROOT, "../../app");
/** `eventually` gives up this long before a run is ended, and says what it waited for. */
const LAST_WORDS_MS = 5000;
const CORES = Math.max(1, Math.min(4, availableParallelism()));

interface Outcome {
  readonly job: Job;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly seconds: number;
  readonly output: string;
}

function countOf(output: string, label: string): number {
  const plain = stripVTControlCharacters(output);
  return Number(new RegExp(`^\\s*${label}:?\\s+(\\d+)`, "m").exec(plain)?.[1] ?? 0);
}

/** Process groups of the runs under way: a run leads its own. */
const groups = new Set<number>();

/** Ends a run and whatever it has left behind. */
function endGroup(pid: number | undefined): void {
  if (pid === undefined || !groups.delete(pid)) return;
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // Nobody is left.
  }
}

function run(job: Job): Promise<Outcome> {
  const started = process.hrtime.bigint();
  const { title } = job;
  const env: NodeJS.ProcessEnv = { ...process.env, ...job.env, FORCE_COLOR: "0" };
  env.RUTILE_TEST_LIMIT_MS = String(job.timeoutMs - LAST_WORDS_MS);
  if (title !== undefined) env.RUTILE_TEST_TITLE = title;
  // With it, every start of Node parses all certificates, which takes longer than many a test.
  if (!job.needsRegistry) env.NODE_EXTRA_CA_CERTS = undefined;
  const preload = title === undefined && env.SEED === undefined ? [] : ["--import", PRELOAD];
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [...preload, ...job.line], {
      env,
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    if (child.pid !== undefined) groups.add(child.pid);
    const { stallMaxMs } = job;
    if (child.pid !== undefined && stallMaxMs > 0)
      child.on("exit", injectStalls(child.pid, stallMaxMs));
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => {
      output += chunk.toString();
      // A case that has failed may leave a server running, which would hold the run until its limit.
      if (chunk.includes("Duration:") && countOf(output, "Passed") < countOf(output, "Total")) {
        setTimeout(() => endGroup(child.pid), LAST_WORDS_MS).unref();
      }
    });
    child.stderr.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
    const timer = setTimeout(() => {
      output += `\ntimed out after ${job.timeoutMs / 1000} s\n`;
      endGroup(child.pid);
    }, job.timeoutMs);
    // Its pipes close when nobody of its group is left.
    child.on("exit", () => endGroup(child.pid));
    child.on("close", (code, signal) => {
      clearTimeout(timer);
      resolve(outcomeOf(job, code, signal, output, started));
    });
  });
}

/** Runs a job. When files that share a process fail, each runs again by itself, to show which. */
async function runJob(job: Job): Promise<Outcome[]> {
  const outcome = await run(job);
  if (outcome.failed === 0 || job.members.length === 0) return [outcome];
  const alone: Outcome[] = [];
  for (const member of job.members) alone.push(await run(member));
  return alone.some(({ failed }) => failed > 0) ? alone : [...alone, outcome];
}

function outcomeOf(
  job: Job,
  code: number | null,
  signal: string | null,
  output: string,
  started: bigint,
): Outcome {
  const passed = countOf(output, "Passed");
  const skipped = countOf(output, "Skipped");
  const total = countOf(output, "Total");
  let failed = total - passed;
  if (code !== 0 && failed === 0) failed = 1;
  let text = output;
  if (signal !== null) text += `\nended by ${signal}\n`;
  if (total === 0 && skipped === 0 && failed === 0 && job.title === undefined) {
    failed = 1;
    text += "\nno test ran; does the file end in .run()?\n";
  }
  const seconds = Number(process.hrtime.bigint() - started) / 1e9;
  return { job, passed, failed, skipped, seconds, output: text };
}

function report(outcome: Outcome): void {
  const { job, passed, failed, skipped, seconds, output } = outcome;
  if (passed + failed + skipped === 0) return;
  const mark = failed === 0 ? "ok  " : "FAIL";
  const skips = skipped > 0 ? `, ${skipped} skipped` : "";
  console.log(`${mark} ${job.name}: ${passed} passed${skips} (${seconds.toFixed(1)} s)`);
  for (const line of (failed > 0 ? withSourcePositions(output) : output).split("\n")) {
    if (failed > 0 || line.startsWith("SKIP ")) console.log(`     ${line}`);
  }
}

/**
 * Runs jobs on `cores` cores; one at least runs at any time. The longest begin first, so that no
 * core ends alone.
 */
function runAll(
  jobs: readonly Job[],
  cores: number,
  onEnd: (outcome: Outcome) => void,
): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const queue = [...jobs].sort((a, b) => b.weight - a.weight);
  let free = cores;
  let running = 0;
  let clusters = 0;
  const mayBegin = (job: Job): boolean =>
    running === 0 || (job.cores <= free && !(job.isCluster && clusters === cores));
  return new Promise((resolve) => {
    const begin = (job: Job): void => {
      free -= job.cores;
      running++;
      if (job.isCluster) clusters++;
      void runJob(job).then((ended) => {
        ended.forEach(onEnd);
        outcomes.push(...ended);
        free += job.cores;
        running--;
        if (job.isCluster) clusters--;
        next();
      });
    };
    const next = (): void => {
      for (;;) {
        const at = queue.findIndex(mayBegin);
        const [job] = at < 0 ? [] : queue.splice(at, 1);
        if (job === undefined) break;
        begin(job);
      }
      if (running === 0) resolve(outcomes);
    };
    next();
  });
}

function choiceOf(
  args: readonly string[],
): Choice & { readonly isList: boolean; readonly passedPath: string | undefined } {
  const { values, positionals } = parseArgs({
    args: [...args],
    options: {
      title: { type: "string", short: "t" },
      quick: { type: "boolean" },
      slow: { type: "boolean" },
      rest: { type: "boolean" },
      list: { type: "boolean", default: false },
      passed: { type: "string" },
      stalls: { type: "string", default: "0" },
    },
    allowPositionals: true,
  });
  // `npm test -- --rest` asks for the whole.
  const parts = (["quick", "slow", "rest"] as const).filter((name) => values[name]);
  const part = (parts.length === 1 && parts[0]) || "all";
  return {
    filters: positionals,
    title: values.title,
    part,
    stallMaxMs: Number(values.stalls),
    isList: values.list,
    passedPath: values.passed,
  };
}

/** Joins the modules again if only `tsc` ran after a change. */
function renewApp(): void {
  if (existsSync(APP) && statSync(APP).mtimeMs >= statSync(MODULES_BUILT).mtimeMs) return;
  const { status } = spawnSync(process.execPath, [join(ROOT, "../../../src/packaging/app.mjs")], {
    stdio: "inherit",
  });
  if (status !== 0) process.exit(1);
}

async function main(): Promise<void> {
  const choice = choiceOf(process.argv.slice(2));
  const mistakes = unmatched(choice.filters);
  if (mistakes.length > 0) {
    console.log(`no test file has ${mistakes.join(" or ")} in its path`);
    process.exitCode = 1;
    return;
  }
  if (choice.isList) return console.log(listOf(jobsFor(choice), CORES));
  renewApp();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => {
      for (const pid of groups) endGroup(pid);
      process.exit(1);
    });
  }
  const jobs = joined(jobsFor(choice));
  const { passedPath } = choice;
  const noted = readPassed(passedPath);
  const earlier = jobs.filter(({ name }) => noted.has(name));
  if (earlier.length > 0)
    console.log(`${earlier.length} runs have passed earlier, and count again`);
  const onEnd = (outcome: Outcome): void => {
    report(outcome);
    if (passedPath !== undefined && outcome.failed + outcome.skipped === 0)
      notePassed(passedPath, outcome.job.name, outcome.passed);
  };
  const due = jobs.filter((job) => !earlier.includes(job));
  const outcomes = [
    ...earlier.map((job) => {
      return {
        job,
        passed: noted.get(job.name) ?? 0,
        failed: 0,
        skipped: 0,
        seconds: 0,
        output: "",
      };
    }),
    ...(await runAll(
      due.filter((job) => !job.exclusive),
      CORES,
      onEnd,
    )),
    ...(await runAll(
      due.filter((job) => job.exclusive),
      1,
      onEnd,
    )),
  ];
  const sum = (key: "passed" | "failed" | "skipped"): number =>
    outcomes.reduce((total, outcome) => total + outcome[key], 0);
  for (const outcome of outcomes) {
    if (outcome.failed > 0) console.log(`failed: ${outcome.job.name}`);
  }
  const ran = sum("passed") + sum("failed") + sum("skipped");
  if (jobs.length === 0) console.log("the filters and options leave no run");
  else if (ran === 0 && choice.title !== undefined)
    console.log(`no case has "${choice.title}" in its title`);
  const skips = sum("skipped") > 0 ? `, ${sum("skipped")} skipped` : "";
  console.log(`${sum("passed")} passed, ${sum("failed")} failed${skips}`);
  process.exitCode = sum("failed") === 0 && ran > 0 ? 0 : 1;
}

await main();
