/**
 * The gate for the change feed: seeds with readers of both protocols under all faults, in the plain
 * cluster, in a drawn one with raw keys, and with values that expire. SIM_SEEDS=n runs fewer seeds.
 *
 * @full
 * @timeout 1200
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { FEED_GATE, type FleetLine, GATE_SEEDS, hashOf, isFailure, runInChild, runRange, seedShare } from "./fleet.js";

const FEED = { args: ["--feed"] } as const;
/** It draws a small quota. */
const EXPIRY_SEED = 3;
/** What the seeds must have between them, so that they prove something. */
const WANTED = ["changes", "raw changes", "notLeader", "epochNotMatch", "congested", "broken"];

test("readers get every change in order, however their subscriptions end", async () => {
  const { from, to } = seedShare(GATE_SEEDS.feed);
  const runs = [
    { from, to, args: FEED.args },
    { ...FEED_GATE, args: FEED.args },
    { from: EXPIRY_SEED, to: EXPIRY_SEED + 1, args: [...FEED.args, "--expiry"] },
  ];
  const lines: FleetLine[] = [];
  const problems: string[] = [];
  for (const { args, from, to } of runs) {
    for (const line of await runRange(from, to, { args })) {
      const replay = `npm run sim -- ${args.join(" ")} --seed ${line.seed}`;
      for (const text of isFailure(line) ? [line.failure] : line.poor) problems.push(`${replay}: ${text}`);
      lines.push(line);
    }
  }
  assert.is(problems.join("\n"), "");
  const missing = WANTED.filter((name) => !lines.some((line) => !isFailure(line) && line.feed?.[name]));
  assert.equal(missing, []);
  assert.equal((await runInChild(from, from + 1, FEED)).map(hashOf), lines.slice(0, 1).map(hashOf));
});

test.run();
