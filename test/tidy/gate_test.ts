/** The sets of runs fit the tree and their time. */
import { dirname } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SAMPLED } from "../runner/pairwise.js";
import { matches, nameOf, type Run } from "../runner/runs.js";
import { allRuns, GATE, requiredRuns, type SetName, setsUpTo } from "../runner/sets.js";
import { type Cost, costOf, limitMsOf, recordedCostOf, sumOf } from "../runner/times.js";

/** The recorded seconds with which 2 cores finish within 30 minutes, also at half the recorded speed. */
const GATE_MAX: Cost = { wall: 2250, cpu: 1300 };
/** The same for 80 minutes, at the recorded speed. */
const FULL_MAX: Cost = { wall: 13300, cpu: 7450 };

const upTo = (last: SetName): Run[] => [...setsUpTo(last).values()].flat();
const [QUICK, GATED, FULL, SOAK] = [upTo("quick"), upTo("gate"), upTo("full"), upTo("matrix")];

const lacking = (runs: readonly Run[], filters: readonly string[]): string[] =>
  filters.filter((filter) => !runs.some((run) => matches(run, [filter])));

/** Returns the values of `keyOf` that some of `all` have, and none of `runs`. */
function uncovered(runs: readonly Run[], all: readonly Run[], keyOf: (run: Run) => string): string[] {
  const covered = new Set(runs.map(keyOf));
  return [...new Set(all.map(keyOf))].filter((key) => !covered.has(key));
}

test("every file has a recorded time", () => {
  const names = FULL.filter((run) => recordedCostOf(run) === undefined).map(({ file }) => file.path);
  assert.ok(names.length === 0, `run: node build/js/test/run.js --record ${names.join(" ")}`);
});

test("the recorded times of the gate and of the full gate are within their budgets", () => {
  for (const [name, runs, max] of [
    ["gate", GATED, GATE_MAX],
    ["full gate", FULL, FULL_MAX],
  ] as const) {
    const sum = sumOf(runs.map(costOf));
    for (const key of ["wall", "cpu"] as const) {
      const over = Math.ceil(sum[key] - max[key]);
      assert.ok(over <= 0, `the ${name} is ${over} s over its ${key} time: make a test cheaper`);
    }
  }
});

test("every run has the limit of its file, and time for a machine that is five times slower", () => {
  const hurried = SOAK.filter((run) => limitMsOf(run) < Math.max(run.file.timeoutMs, 5000 * costOf(run).wall));
  assert.equal(hurried.map(nameOf), []);
});

test("every filter of a set matches a run", () => {
  assert.equal(lacking(allRuns(), Object.values(GATE).flat()), []);
});

test("`npm test` tries a lock, a queue, a restore and the simulator", () => {
  const folders = ["integration/locks/", "integration/queue/", "integration/tools/backup/", "sim/gates/"];
  assert.equal(lacking(QUICK, folders), []);
});

test("the gate has a run of every subsystem", () => {
  const own = allRuns().filter(({ file }) => /^(unit|integration)\//.test(file.path));
  assert.equal(
    uncovered(GATED, own, ({ file }) => dirname(file.path).split("/", 2).join("/")),
    [],
  );
});

test("the full gate has every file whole, and every variant in each folder", () => {
  const whole = FULL.filter(({ file, variant }) => variant === undefined || variant !== file.quick);
  assert.equal(
    lacking(
      whole,
      requiredRuns().map(({ file }) => file.path),
    ),
    [],
  );
  const varied = requiredRuns().filter(({ variant }) => !SAMPLED.includes(variant?.variable ?? ""));
  assert.equal(
    uncovered(FULL, varied, ({ file, variant }) => `${dirname(file.path)} ${variant?.value}`),
    [],
  );
});

test("the soak has every variant of every file, and no run twice", () => {
  assert.equal(uncovered(SOAK, requiredRuns(), nameOf), []);
  assert.is(new Set(SOAK.map(nameOf)).size, SOAK.length);
});

test("the optional files are those of the current tools, and no set has one", () => {
  const optional = allRuns().filter(({ file }) => file.tags.has("optional"));
  assert.equal(
    optional.map(nameOf),
    allRuns()
      .map(nameOf)
      .filter((name) => name.startsWith("interop/tools/")),
  );
  assert.equal(SOAK.filter(({ file }) => file.tags.has("optional")).map(nameOf), []);
});

test.run();
