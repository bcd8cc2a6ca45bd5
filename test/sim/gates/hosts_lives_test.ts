/**
 * The gate for hosts: lives under the laws of sim/hosts/life.ts, copies.ts and stores.ts, growth under load, and the
 * faults that they must find. SEED=0..2000 runs more.
 *
 * @full
 * @alone
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { seedsFrom } from "../../support/seeds.js";
import { BUGS, COPY_BUGS } from "../hosts/bugs.js";
import { Life as LifeWithCopies } from "../hosts/copies.js";
import { grow } from "../hosts/growth.js";
import { Life } from "../hosts/life.js";
import { liveWithStores } from "../hosts/stores.js";
import { testFinding } from "../plant.js";

const LIVES = 60;
/** One for each layout, and for each kind of sizes and loads. */
const GROWTHS = 7;
/** For each bug, the seed from which the search for it begins. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  "a recovery does not ask the lost hosts": 5,
  "a recovery does not warn of a split": 11,
  "the hosts of a fork exit 0": 16,
  "a second cluster at a removed host's address stays": 420,
  "a time-out decides who founds": 26,
  "hosts do not compare clocks": 26,
  "any etcd is admitted": 4,
  "hosts with new addresses do not relocate": 14,
  "a clone is not refused": 6,
  "status does not try links": 9,
  "clones mix with the hosts that they were made of": 12,
  "the newest of three snapshots waits in silence": 19,
  "each store is a failure domain of its own": 4,
};

test("one cluster serves, a yes is true, and the advice ends in a yes", async () => {
  for (const seed of seedsFrom(0, LIVES)) await new Life(seed).live();
});

test("restores, clones, snapshots and added stores lose nothing", async () => {
  for (const seed of seedsFrom(0, LIVES)) await new LifeWithCopies(seed).live();
});

test("the rare lives pass, in which a host's roster or advice is out of date", async () => {
  for (const seed of [193, 303, 462, 646, 744, 1709, 1923]) await new Life(seed).live();
});

test("a host with several stores has one replica and one vote, whatever its operator does", async () => {
  for (const seed of seedsFrom(0, LIVES / 2)) await liveWithStores(seed);
});

test("new stores take their share of size and load with few copies, and all comes to rest", async () => {
  for (const seed of seedsFrom(0, GROWTHS)) {
    const growth = await grow(seed);
    const text = JSON.stringify(growth);
    assert.ok(growth.isAtRest, text);
    // A load that drifts is worth further copies, and the balance lags behind it.
    const [copiedMax, busiestMax] = growth.conditions.drift === 0 ? [1.3, 1.4] : [2, 2];
    assert.ok(growth.copied >= 0.7 && growth.copied <= copiedMax && growth.busiest <= busiestMax, text);
    assert.ok(growth.conditions.drift > 0 || growth.leaderMoves <= growth.regions / 2, text);
  }
});

test("a seed gives the same life again", async () => {
  const [first, second] = [new Life(1), new Life(1)];
  await first.live();
  await second.live();
  assert.equal(first.world.story, second.world.story);
});

testFinding(BUGS, FIRST_SEEDS, (seed) => new Life(seed).live());
testFinding(COPY_BUGS, FIRST_SEEDS, (seed) => new LifeWithCopies(seed).live());

test.run();
