/**
 * Runs test files and ends with "N passed, N failed[, N skipped]". Files of SHARING folders share
 * processes, whose start takes longer than most of them; all others, and those with @seconds, @waits,
 * @exclusive or @alone, have one each.
 *
 *   node build/js/test/run.js [filter…] [-t TITLE] [--quick]
 *
 *   filter    a part of the path: "unit", "engine"; "!part" leaves out
 *   -t TITLE  runs the cases with TITLE in their title; fails when there is none
 *   --quick   what finds most faults in a few minutes, as the files' heads say; a file that a
 *             filter names runs whole
 *
 * A file's head comment may say
 *   @variants NAME=a,b,c   run the file once for each value of an environment variable; --quick
 *                          takes the first
 *   @quick NAME=value      what --quick runs it with, in place of the variants
 *   @full                  --quick leaves it out
 *   @timeout SECONDS       limit of one run (default 120)
 *   @seconds SECONDS       about what it takes: the longest begin first, so that no lane ends alone
 *   @waits                 waits more than it computes: two of these share a core
 *   @registry              talks to the package registry, and so keeps NODE_EXTRA_CA_CERTS
 *   @alone                 measures or changes its process, so it needs its own
 *   @exclusive             nothing else runs beside it
 * A run that is over time ends with all processes that it has started.
 * Every *_test.ts ends in `.run()`; a file that executes no test fails.
 */
import { spawn, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs, stripVTControlCharacters } from "node:util";

const ROOT = dirname(fileURLToPath(import.meta.url));
/** Head comments are not part of the build. */
const SOURCES = join(ROOT, "../../../test");
const TOGETHER = join(ROOT, "runner/together.js");
const SHARING =
  /^(unit|compat|golden|diff|tidy|integration\/(cli|client|net|pd|pd_client|server))\//;
/** Files that share a process. */
const TOGETHER_MAX = 16;
const PRELOAD = new URL("./runner/preload.js", import.meta.url).href;
const TIMEOUT_DEFAULT_SECONDS = 120;
/** Modules, written by tsc, and what processes under test run, made from them by build:app. */
const MODULES_BUILT = join(ROOT, "../.tsbuildinfo");
const APP = join(ROOT, "../../app");

/** What the command line asks for. */
interface Choice {
  readonly filters: readonly string[];
  readonly title: string | undefined;
  readonly quick: boolean;
}

interface Job {
  /** What node runs: a program and its arguments. */
  readonly line: readonly string[];
  readonly name: string;
  readonly env: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  /** About what it takes, s. */
  readonly weight: number;
  /** Cores that it keeps busy. */
  readonly cores: number;
  readonly exclusive: boolean;
  readonly needsRegistry: boolean;
  /** Runs only the cases with this in their title. */
  readonly title: string | undefined;
  /** The jobs that this one runs in one process; a single file has none. */
  readonly members: readonly Job[];
  /** Whether it may be one of those. */
  readonly isLight: boolean;
}

interface Outcome {
  readonly job: Job;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly seconds: number;
  readonly output: string;
}

/** Returns the names of all tests; what is left in the build of a deleted one does not count. */
function findTests(folder = SOURCES): string[] {
  const found: string[] = [];
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) found.push(...findTests(path));
    else if (entry.name.endsWith("_test.ts")) {
      found.push(relative(SOURCES, path).replace(/\.ts$/, ""));
    }
  }
  return found.sort();
}

/** Returns the environments of a file's runs, a value each, as its head says. */
function variantsOf(head: string, quick: boolean): readonly [name: string, value: string][] {
  const [, only, value] = /@quick (\w+)=(\S+)/.exec(head) ?? [];
  if (quick && only !== undefined && value !== undefined) return [[only, value]];
  const [, name, values] = /@variants (\w+)=(\S+)/.exec(head) ?? [];
  if (name === undefined || values === undefined) return [];
  const all = values.split(",").map((each): [string, string] => [name, each]);
  return quick ? all.slice(0, 1) : all;
}

/** Returns the runs of a file that are asked for: none, one, or one for each variant. */
function jobsOf(name: string, { filters, title, quick }: Choice): Job[] {
  const isNamed = filters.some((part) => name.includes(part));
  const isLeftOut = filters.some((part) => part.startsWith("!") && name.includes(part.slice(1)));
  if (isLeftOut || (!isNamed && filters.some((part) => !part.startsWith("!")))) return [];
  const head = readFileSync(join(SOURCES, `${name}.ts`), "utf8").slice(0, 2000);
  const isQuick = quick && !isNamed;
  if (isQuick && /@full\b/.test(head)) return [];
  const timeout = Number(/@timeout (\d+)/.exec(head)?.[1] ?? TIMEOUT_DEFAULT_SECONDS);
  const weight = Number(/@seconds (\d+)/.exec(head)?.[1] ?? 0);
  const exclusive = /@exclusive\b/.test(head);
  const needsRegistry = /@registry\b/.test(head);
  const cores = /@waits\b/.test(head) ? 0.5 : 1;
  const line = [join(ROOT, `${name}.js`)];
  const isSmall = SHARING.test(name) && !/@(seconds|waits|exclusive|alone)\b/.test(head);
  const isLight = isSmall && title === undefined && process.env.SEED === undefined;
  const timeoutMs = timeout * 1000;
  const base = {
    line,
    timeoutMs,
    weight,
    cores,
    exclusive,
    needsRegistry,
    title,
    isLight,
    members: [],
  };
  const variants = variantsOf(head, isQuick);
  if (variants.length === 0) return [{ ...base, name, env: {} }];
  return variants.map(([variable, value]) => {
    return { ...base, name: `${name} [${value}]`, env: { [variable]: value } };
  });
}

/** Returns one job that runs all `members`, which have the same environment. */
function together(members: readonly Job[]): Job {
  const [first] = members as [Job];
  if (members.length === 1) return first;
  const line = [TOGETHER, ...members.flatMap((job) => job.line)];
  const name = `${first.name} and ${members.length - 1} more`;
  const timeoutMs = 3 * Math.max(...members.map((job) => job.timeoutMs));
  return { ...first, name, line, members, timeoutMs, weight: members.length };
}

/** Returns the jobs with the light ones joined, folder by folder. */
function joined(jobs: readonly Job[]): Job[] {
  const lists: Job[][] = [];
  const open = new Map<string, Job[]>();
  for (const job of jobs) {
    const kind = job.isLight ? `${job.name.split("/")[0]} ${JSON.stringify(job.env)}` : job.name;
    const list = open.get(kind) ?? [];
    if (list.push(job) === 1) lists.push(list);
    open.set(kind, list.length < TOGETHER_MAX ? list : []);
  }
  return lists.map(together);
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
  if (title !== undefined) env.RUTILE_TEST_TITLE = title;
  // With it, every start of Node parses all certificates, which takes longer than many a test.
  if (!job.needsRegistry) env.NODE_EXTRA_CA_CERTS = undefined;
  const preload = title === undefined && env.SEED === undefined ? [] : ["--import", PRELOAD];
  return new Promise((resolve) => {
    const child = spawn(process.execPath, ["--enable-source-maps", ...preload, ...job.line], {
      env,
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    if (child.pid !== undefined) groups.add(child.pid);
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => {
      output += chunk.toString();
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
  for (const line of output.split("\n")) {
    if (failed > 0 || line.startsWith("SKIP ")) console.log(`     ${line}`);
  }
}

/** Runs jobs on `cores` cores, the longest first; one at least runs at any time. */
function runAll(jobs: readonly Job[], cores: number): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const queue = [...jobs].sort((a, b) => b.weight - a.weight);
  let free = cores;
  let running = 0;
  return new Promise((resolve) => {
    const begin = (job: Job): void => {
      free -= job.cores;
      running++;
      void runJob(job).then((ended) => {
        ended.forEach(report);
        outcomes.push(...ended);
        free += job.cores;
        running--;
        next();
      });
    };
    const next = (): void => {
      for (;;) {
        const at = queue.findIndex((job) => job.cores <= free || running === 0);
        const [job] = at < 0 ? [] : queue.splice(at, 1);
        if (job === undefined) break;
        begin(job);
      }
      if (running === 0) resolve(outcomes);
    };
    next();
  });
}

function choiceOf(args: readonly string[]): Choice {
  const { values, positionals } = parseArgs({
    args: [...args],
    options: { title: { type: "string", short: "t" }, quick: { type: "boolean" } },
    allowPositionals: true,
  });
  return { filters: positionals, title: values.title, quick: values.quick === true };
}

/** Joins the modules again if only `tsc` ran after a change. */
function renewApp(): void {
  if (existsSync(APP) && statSync(APP).mtimeMs >= statSync(MODULES_BUILT).mtimeMs) return;
  const { status } = spawnSync(process.execPath, [join(SOURCES, "../src/build.mjs")], {
    stdio: "inherit",
  });
  if (status !== 0) process.exit(1);
}

async function main(): Promise<void> {
  const choice = choiceOf(process.argv.slice(2));
  renewApp();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => {
      for (const pid of groups) endGroup(pid);
      process.exit(1);
    });
  }
  const jobs = joined(findTests().flatMap((name) => jobsOf(name, choice)));
  const outcomes = [
    ...(await runAll(
      jobs.filter((job) => !job.exclusive),
      Math.max(1, Math.min(4, availableParallelism())),
    )),
    ...(await runAll(
      jobs.filter((job) => job.exclusive),
      1,
    )),
  ];
  const sum = (key: "passed" | "failed" | "skipped"): number =>
    outcomes.reduce((total, outcome) => total + outcome[key], 0);
  for (const outcome of outcomes) {
    if (outcome.failed > 0) console.log(`failed: ${outcome.job.name}`);
  }
  const ran = sum("passed") + sum("failed") + sum("skipped");
  if (jobs.length === 0) console.log(`no test file has ${choice.filters.join(" or ")} in its path`);
  else if (ran === 0) console.log(`no case has "${choice.title}" in its title`);
  const skips = sum("skipped") > 0 ? `, ${sum("skipped")} skipped` : "";
  console.log(`${sum("passed")} passed, ${sum("failed")} failed${skips}`);
  process.exitCode = sum("failed") === 0 && ran > 0 ? 0 : 1;
}

await main();
