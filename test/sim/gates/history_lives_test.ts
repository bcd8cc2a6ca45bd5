/**
 * The gate for restores: lives under the laws of sim/history/life.ts, and the faults that they must find. SEED=0..2000
 * runs more.
 *
 * @full
 * @alone
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { seedsFrom } from "../../support/seeds.js";
import { BUGS } from "../history/bugs.js";
import { Life } from "../history/life.js";
import { testFinding } from "../plant.js";

const LIVES = 30;

test("hosts, containers and their backup keep one history", async () => {
  for (const seed of seedsFrom(0, LIVES)) await new Life(seed).live();
});

test("the rare lives pass, in which a kill or a second recovery comes at the worst moment", async () => {
  for (const seed of [40, 44, 127, 158, 1934]) await new Life(seed).live();
});

test("a seed gives the same life again", async () => {
  const lives = [new Life(1), new Life(1)];
  for (const life of lives) await life.live();
  assert.equal(lives[0]?.story, lives[1]?.story);
});

testFinding(BUGS, {}, (seed) => new Life(seed).live());

test.run();
