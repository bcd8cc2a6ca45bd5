/**
 * The gate for drawn clusters: seeds that together have every key mode, replica count and drawn
 * configuration key (test/unit/sim/draw_test.ts checks that). No run may be poor, and the operator must
 * carry out each of its procedures.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ON_TWINS_ENV } from "../../diff/twins/index.js";
import { flagsOf } from "../draw/draw.js";
import { PROCEDURES } from "../options.js";
import { DRAWN_GATE, type FleetLine, hashOf, isFailure, runInChild, runRange } from "./fleet.js";

const runs: { readonly line: FleetLine; readonly args: readonly string[] }[] = [];

test("the seeds hold every property, none is poor, fast paths and all procedures occur", async () => {
  for (const { from, kind, to } of DRAWN_GATE) {
    const args = flagsOf(kind);
    for (const line of await runRange(from, to, { args })) runs.push({ line, args });
  }
  const problems = runs.flatMap(({ args, line }) => {
    const replay = ["npm run sim --", ...args, "--seed", line.seed].join(" ");
    return (isFailure(line) ? [line.failure] : line.poor).map((text) => `${replay}: ${text}`);
  });
  assert.is(problems.join("\n"), "");
  const reports = runs.flatMap(({ line }) => (isFailure(line) ? [] : [line]));
  assert.ok(reports.some(({ fastRequests }) => fastRequests > 100));
  const missing = PROCEDURES.filter((name) => reports.every(({ faults }) => faults[name] === 0));
  assert.equal(missing, []);
});

test("a seed with several PDs again, alone and on the twins of the kernels: the same hash", async () => {
  const run = runs.findLast(({ line }) => !isFailure(line) && line.cluster.includes("PDs"));
  assert.ok(run);
  const seed = Number(run.line.seed);
  const again = await runInChild(seed, seed + 1, { args: run.args, env: ON_TWINS_ENV });
  assert.equal(again.map(hashOf), [hashOf(run.line)]);
});

test.run();
