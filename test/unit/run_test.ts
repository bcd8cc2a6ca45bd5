/** The test command: cases by title, its two parts, seeds, stack traces; it runs this file again. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { readConfigureGlobal } from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CALLED_FOR, calledFor } from "../runner/called_for.js";
import { type Choice, jobsFor } from "../runner/jobs.js";
import { withSourcePositions } from "../runner/source_positions.js";
import { IS_REPLAY, seedOf, seedsFrom } from "../support/seeds.js";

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

test("a run that would end too late does not begin, and is named", () => {
  assert.equal(run(["--seconds", "0"]).slice(1), [
    "no time for unit/run_test",
    "0 passed, 0 failed",
  ]);
});

test("each folder of src calls for tests, and each filter finds some", () => {
  const entries = readdirSync(new URL("../../../../src", import.meta.url), { withFileTypes: true });
  const folders = entries.filter((entry) => entry.isDirectory()).map(({ name }) => `src/${name}/`);
  assert.equal(
    folders.filter((folder) => calledFor([folder]).length === 0),
    [],
  );
  const names = namesOf();
  const filters = CALLED_FOR.flatMap(([, tests]) => tests);
  assert.equal(
    filters.filter((filter) => !names.some((name) => name.includes(filter))),
    [],
  );
  assert.equal(calledFor(["test/unit/run_test.ts", "LICENSE"]), ["unit/run_test"]);
});

test("no change calls for a test whose programs only the full gate installs", () => {
  const fullOnly = namesOf().filter((name) => /^(hosts|applications)\//.test(name));
  const filters = [
    ...CALLED_FOR.flatMap(([, tests]) => tests),
    ...calledFor(fullOnly.map((name) => `test/${name}.ts`)),
  ];
  assert.ok(fullOnly.length > 0);
  assert.equal(
    namesOf(...filters).filter((name) => fullOnly.includes(name)),
    [],
  );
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
