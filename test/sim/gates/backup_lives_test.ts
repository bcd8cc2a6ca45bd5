/**
 * The gate for the continuous backup: lives of 50 steps under the laws of sim/backup/laws.ts, and the faults that
 * they must find. SEED=0..2000 runs more.
 *
 * @full
 * @alone
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { seedsFrom } from "../../support/seeds.js";
import { BUGS } from "../backup/bugs.js";
import { Life } from "../backup/life.js";
import { testFinding } from "../plant.js";

const LIVES = 40;
/** For each bug, the seed from which the search for it begins. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  "the writer is blind to lost files": 7,
  "an interrupted base begins anew": 5,
  "a copy displaces an idle original": 99,
  "keys that may not delete fail each base": 77,
};

test("every offered moment restores exactly, and the newest commit is restorable unless the user is told", async () => {
  for (const seed of seedsFrom(0, LIVES)) await new Life(seed).live();
});

test("a directory and its copy that begin a base at the same timestamp do not mix their files", () =>
  new Life(725).live());

test("a seed gives the same life again", async () => {
  const [first, second] = [new Life(1), new Life(1)];
  await first.live();
  await second.live();
  assert.equal(first.story, second.story);
});

testFinding(BUGS, FIRST_SEEDS, (seed) => new Life(seed).live());

test.run();
