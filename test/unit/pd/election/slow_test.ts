/** PDs on hosts that are slow, or whose clocks fail them. Time is virtual, and no two PDs may serve at once. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Prng } from "../../../../src/base/index.js";
import { testPrng } from "../../../support/seeds.js";
import { Hosts } from "./hosts.js";

const SLOW_DISKS: Record<string, (prng: Prng, isWrite: boolean) => number> = {
  "each answer takes 2 s": () => 2000,
  "each answer takes 5 s": () => 5000,
  "answers take 1 to 4 s": (prng) => prng.range(1000, 4000),
  "writes take 1 to 4 s": (prng, isWrite) => (isWrite ? prng.range(1000, 4000) : 0),
};

function slowDown(hosts: Hosts, diskMs: (prng: Prng, isWrite: boolean) => number): Prng {
  const prng = testPrng(7);
  hosts.diskMs = (isWrite) => diskMs(prng, isWrite);
  return prng;
}

/** Stalls each host by itself for up to 2.5 s, again and again. Returns for how long no PD served. */
async function crowd(hosts: Hosts, prng: Prng, seconds: number): Promise<number> {
  let idleMs = 0;
  for (let second = 0; second < seconds; second++) {
    for (const machine of hosts.machines) if (prng.ratio(1, 3)) machine.pause(prng.range(500, 2500) * 1000);
    idleMs += await hosts.run(1000);
  }
  return idleMs;
}

for (const [what, diskMs] of Object.entries(SLOW_DISKS)) {
  test(`${what}: the leader stays, serves, and is named by all`, () =>
    Hosts.with(0, async (hosts) => {
      slowDown(hosts, diskMs);
      await hosts.run(20_000);
      for (let second = 0; second < 70; second++) {
        assert.equal([await hosts.run(1000), hosts.terms], [0, 1]);
        assert.equal(
          hosts.pds.map((pd) => pd.leader()?.name),
          ["a", "a", "a"],
        );
      }
    }));
}

test("hosts that stall again and again come to keep their leader, also with slow disks", () =>
  Hosts.with(0, async (hosts) => {
    const prng = testPrng(3);
    await crowd(hosts, prng, 20);
    const { terms } = hosts;
    assert.is(await crowd(hosts, prng, 70), 0);
    slowDown(hosts, (drawn) => drawn.range(1000, 4000));
    await crowd(hosts, prng, 20);
    assert.equal([await crowd(hosts, prng, 70), hosts.terms], [0, terms]);
  }));

test("a slow cluster replaces a dead leader", () =>
  Hosts.with(0, async (hosts) => {
    slowDown(hosts, () => 4000);
    await hosts.run(20_000);
    hosts.machines[0]?.crash();
    await hosts.run(60_000);
    assert.equal([await hosts.run(20_000), hosts.terms], [0, 2]);
  }));

test("a stretched lease is not cut short by the renewals after it", () =>
  Hosts.with(0, async (hosts) => {
    hosts.diskMs = (isWrite) => (isWrite ? 1000 : 0);
    await hosts.run(400);
    hosts.diskMs = () => 0;
    await hosts.run(1800);
    hosts.deafPd = 0;
    await hosts.run(6000);
    assert.is(hosts.terms, 2);
  }));

for (const [what, slowMs, calmMs] of [
  ["one slow moment", 400, 10_000],
  ["a slow minute", 60_000, 80_000],
] as const) {
  test(`after ${what}, a failover is as quick as ever`, () =>
    Hosts.with(0, async (hosts) => {
      slowDown(hosts, () => 2000);
      await hosts.run(slowMs);
      slowDown(hosts, () => 0);
      await hosts.run(calmMs);
      hosts.machines[0]?.crash();
      await hosts.run(1900);
      assert.is(hosts.terms, 2);
    }));
}

test("a leader that was suspended does not serve beside the next one", () =>
  Hosts.with(0, async (hosts) => {
    hosts.machines[0]?.suspend(5_000_000);
    await hosts.run(8000);
    assert.is(hosts.terms, 2);
  }));

test("a renewal after a suspension is not dated before it", () =>
  Hosts.with(0, async (hosts) => {
    hosts.machines[0]?.suspend(1_000_000);
    const lease = hosts.pds[0]?.leadership?.lease;
    // Only the first renewal after the suspension gets through.
    await hosts.run(1300);
    assert.ok(lease?.isValid);
    hosts.machines[0]?.pause(5_000_000);
    await hosts.run(3000);
    assert.is(hosts.terms, 2);
  }));

test("a jump of the leader's wall clock costs one renewal at most", () =>
  Hosts.with(0, async (hosts) => {
    for (const [skewMs, mostMs] of [
      [30 * 86_400_000, 310],
      [0, 0],
    ] as const) {
      hosts.machines[0]?.setWallSkewMs(skewMs);
      assert.ok((await hosts.run(3000)) <= mostMs);
    }
    hosts.machines[0]?.pause(5_000_000);
    await hosts.run(1900);
    assert.is(hosts.terms, 2);
  }));

test.run();
