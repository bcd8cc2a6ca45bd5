/** The test command: cases by title, its two parts, seeds, stack traces; it runs this file again. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { readConfigureGlobal } from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Choice, jobsFor } from "../runner/jobs.js";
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

test("--quick, --slow and --rest together leave out no run", () => {
  const runsOf = (part: Choice["part"]) =>
    jobsFor({ filters: [], title: undefined, part, stallMaxMs: 0 }).map(({ line, env }) => {
      return JSON.stringify([line, env]);
    });
  const [all, quick, rest] = [runsOf("all"), runsOf("quick"), runsOf("rest")];
  const slow = runsOf("slow");
  assert.ok(slow.length > 0 && !slow.some((each) => quick.includes(each)));
  assert.ok(quick.length < all.length && rest.length < all.length);
  assert.equal(
    all.filter((each) => !quick.includes(each) && !slow.includes(each) && !rest.includes(each)),
    [],
  );
});

function namesOf(...filters: string[]): string[] {
  return jobsFor({ filters, title: undefined, part: "all", stallMaxMs: 0 }).map(({ name }) => name);
}

test("a filter may name a variant, to choose it or to leave it out", () => {
  assert.equal(namesOf("tidb/sql_test [1]"), ["interop/tidb/sql_test [1]"]);
  assert.equal(namesOf("tidb/sql_test", "!sql_test [1]"), ["interop/tidb/sql_test [3]"]);
});

test("a filter that matches no run is a failure, also beside one that does", () => {
  assert.equal(run(["unit/gone_test"]), [1, "no test file has unit/gone_test in its path"]);
});

test("--list runs nothing, and sums what the heads say", () => {
  const [status, last, sum] = run(["--list", "sim/gates/teeth"]);
  assert.equal([status, last], [0, "   3 s  unit/run_test"]);
  assert.match(String(sum), /^3 runs, 803 s in sum, about \d+ s on \d cores$/);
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
