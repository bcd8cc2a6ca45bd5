/** The test command: cases by title, its sets, costs, seeds, stack traces; it runs this file again. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { readConfigureGlobal } from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MEASURES_CPU } from "../runner/cpu.js";
import { costsOf, execute } from "../runner/execute.js";
import type { Job } from "../runner/jobs.js";
import { matches, nameOf } from "../runner/runs.js";
import { allRuns } from "../runner/sets.js";
import { withSourcePositions } from "../runner/source_positions.js";
import { IS_REPLAY, seedOf, seedsFrom } from "../support/seeds.js";
import { tmpDir } from "../support/tmp.js";

const RUN = fileURLToPath(new URL("../run.js", import.meta.url));

/** Runs chosen cases of this file; returns the exit code and the last two lines. */
function run(args: readonly string[], env: NodeJS.ProcessEnv = {}): unknown[] {
  const { status, stdout } = spawnSync(process.execPath, [RUN, "unit/run_test", ...args], {
    encoding: "utf8",
    env: { ...process.env, ...env },
  });
  return [status, ...stdout.trimEnd().split("\n").slice(-2)];
}

test("the first to be chosen", () => {});

test("the second to be chosen", () => {});

test("a part of their title chooses cases", () => {
  const [status, , end] = run(["-t", "to be chosen"]);
  assert.equal([status, end], [0, "2 passed, 0 failed"]);
});

test("--passed leaves out a run that has passed, and counts its tests", () => {
  const args = ["--passed", join(tmpDir("passed"), "runs"), "-t", "to be chosen"];
  assert.match(`${run(args)[1]}`, /^ok /);
  assert.equal(run(args), [0, "1 runs have passed earlier, and count again", "2 passed, 0 failed"]);
});

test("a title that no case has is a failure that says so", () => {
  const expected = [1, 'no case has "no such title" in its title', "0 passed, 0 failed"];
  assert.equal(run(["--title", "no such title"]), expected);
});

/** Returns the rows that --list prints, without its heading. */
function listOf(...args: string[]): string[] {
  const { stdout } = spawnSync(process.execPath, [RUN, "--list", ...args], { encoding: "utf8" });
  return stdout.trimEnd().split("\n").slice(1);
}

const namesOf = (...args: string[]): string[] =>
  listOf(...args)
    .slice(0, -1)
    .map((row) => row.slice(18));

test("a filter may name a variant, to choose it or to leave it out", () => {
  assert.equal(namesOf("tidb/sql_test [1]"), ["interop/tidb/sql_test [1]"]);
  assert.equal(namesOf("tidb/sql_test", "!sql_test [1]"), ["interop/tidb/sql_test [3]"]);
});

test("a filter that matches no run is a failure, also beside one that does", () => {
  assert.equal(run(["unit/gone_test"]), [1, "no test file has unit/gone_test in its path"]);
});

test("a set has its own variants, and a filter beside --quick runs whole files", () => {
  assert.equal(namesOf("--gate", "tidb/sql_test"), ["interop/tidb/sql_test [1]"]);
  assert.equal(namesOf("--quick", "tidb/sql_test"), namesOf("tidb/sql_test"));
});

test("--list sums the recorded times", () => {
  const [one = 0, three = 0, sum = 0] = listOf("tidb/sql_test").map(Number.parseFloat);
  assert.ok(one > 1 && Math.abs(one + three - sum) < 0.01);
});

const BUSY_SECONDS = 0.5;
const NO_OPTIONS = { title: undefined, stallMaxMs: 0 };
const jobOf = (...filters: string[]) => allRuns().filter((run) => matches(run, filters)) as unknown as Job;

test("a child computes", () => {
  const busy = `while (process.cpuUsage().user + process.cpuUsage().system < ${BUSY_SECONDS}e6);`;
  assert.is(spawnSync(process.execPath, ["--eval", busy]).status, 0);
});

test("the CPU time of a run includes that of its children", async () => {
  const { cost, passed } = await execute(jobOf("unit/run_test"), {
    ...NO_OPTIONS,
    title: "a child computes",
  });
  assert.equal([passed, cost.cpu >= BUSY_SECONDS], [1, MEASURES_CPU]);
});

test("files that share a process divide its cost", async () => {
  const job = jobOf("unit/base/bytes_test", "unit/base/varint_test");
  const outcome = await execute(job, NO_OPTIONS);
  const costs = new Map(costsOf(outcome));
  const [first = 0, second = 0] = job.map((run) => costs.get(nameOf(run))?.wall);
  assert.ok(first > 0 && second > 0 && Math.abs(first + second - outcome.cost.wall) < 1e-6);
});

test("a stack trace points at the line of the source", () => {
  const trace = withSourcePositions(new Error("thrown here").stack as string);
  const [, file, line] = /(\/\S+\.ts):(\d+):/.exec(trace) ?? [];
  const lines = readFileSync(file as string, "utf8").split("\n");
  assert.match(lines[Number(line) - 1] as string, 'new Error("thrown here")');
  assert.is(withSourcePositions("at /no/map.js:1:2"), "at /no/map.js:1:2");
});

test("a random test runs its own seeds, or SEED", () => {
  const [single, many] = IS_REPLAY ? [7, [7]] : [1, [1, 2, 3]];
  assert.is(seedOf(1), single);
  assert.equal([...seedsFrom(1, 3)], many);
  assert.is(readConfigureGlobal()?.seed, IS_REPLAY ? 7 : undefined, "fast-check");
});

test("SEED reaches random tests", () => {
  const [status, , end] = run(["-t", "runs its own seeds"], { SEED: "7" });
  assert.equal([status, end], [0, "1 passed, 0 failed"]);
});

test("a loop over seeds that fails prints the seed", () => {
  const printed: unknown[] = [];
  const { log } = console;
  console.log = (line) => printed.push(line);
  try {
    assert.throws(() => {
      for (const seed of seedsFrom(1, 3)) if (seed === 2) throw new Error("found");
    }, "found");
  } finally {
    console.log = log;
  }
  assert.equal(printed, ["SEED=2"]);
});

test.run();
