/** Stores that take each other's addresses, with a probe that says who runs where. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, buildIdIn, keyModeIn, NULL_LOGGER, Prng } from "../../../src/base/index.js";
import { API_VERSION } from "../../../src/format/codec/index.js";
import type { ProbeAnswer } from "../../../src/pd/core/index.js";
import { SCHEDULE_DEFAULTS } from "../../../src/pd/schedule/index.js";
import { RaftCluster } from "../../../src/pd/server/cluster.js";
import { IdService } from "../../../src/pd/server/id.js";
import { memoryKv } from "../../support/pd/fake_cluster.js";
import { scheduleStats, scheduleStore } from "../../support/pd/stores.js";
import { FakeClock } from "../../support/time/fake_clock.js";

/** A PD whose stores 1, 2 and 3 had the addresses a, b and c, and are stopped. */
class Addresses {
  readonly clock = new FakeClock(1_700_000_000_000);
  /** Which store runs at an address; "silent": one that is frozen. */
  readonly running = new Map<string, number | "silent">();
  private readonly kv = memoryKv();
  readonly pd = this.newPd();

  static async stopped(): Promise<Addresses> {
    const world = new Addresses();
    for (const [at, address] of ["a", "b", "c"].entries()) await world.start(at + 1, address);
    world.running.clear();
    return world;
  }

  /** The addresses of the stores by id, as a new PD loads them. */
  get saved(): string[] {
    const stores = this.newPd().basic.getStores();
    return stores.map(({ meta }) => meta.address);
  }

  /** Returns the refusal, or "". */
  async start(id: number, address: string): Promise<string> {
    const refusal = await this.pd.putStore({ ...scheduleStore(id, {}).meta, address });
    if (refusal === undefined) this.running.set(address, id);
    return refusal?.message ?? "";
  }

  private newPd(): RaftCluster {
    const { clock, kv } = this;
    const probe = async (address: string, id: number): Promise<ProbeAnswer> => {
      const there = this.running.get(address) ?? "gone";
      return typeof there === "string" ? there : there === id ? "same" : "other";
    };
    const parts = { clock, kv, probe, ids: new IdService(kv, 7n), prng: new Prng(1n) };
    const sinks = { logger: NULL_LOGGER, sendOrder: () => {}, onFatal: () => assert.unreachable() };
    const options = { schedule: SCHEDULE_DEFAULTS, probeTimeoutMs: 1 };
    return new RaftCluster(7n, options, { ...parts, ...sinks });
  }
}

for (const wanted of ["bac", "bca", "cab", "bcd"]) {
  test(`the addresses abc become ${wanted}, in every order of starts and at once`, async () => {
    for (const order of ["123", "132", "213", "231", "312", "321"]) {
      for (const isAtOnce of [false, true]) {
        const world = await Addresses.stopped();
        const starts: Promise<string>[] = [];
        for (const id of [...order].map(Number)) {
          starts.push(world.start(id, wanted[id - 1] as string));
          if (!isAtOnce) await starts.at(-1);
          const given = world.saved.filter((address) => address !== "");
          assert.is(new Set(given).size, given.length, "no address belongs to two stores");
        }
        assert.equal(await Promise.all(starts), ["", "", ""], order);
        assert.is(world.saved.join(""), wanted, order);
      }
    }
  });
}

test("a store that has lost its address must register again", async () => {
  const world = await Addresses.stopped();
  assert.is(await world.start(1, "b"), "");
  assert.equal(world.saved, ["b", "", "c"]);
  const refusal = await world.pd.storeHeartbeat(2, scheduleStats(1000, 900));
  assert.is(refusal?.message, "store 2 must register again");
  assert.match(await world.start(2, "b"), /^duplicated store address/);
});

test("a store keeps its address while it runs, or is frozen and was heard within 20 s", async () => {
  const world = await Addresses.stopped();
  for (const there of [2, "silent"] as const) {
    world.running.set("b", there);
    assert.match(await world.start(1, "b"), /^duplicated store address/);
  }
  assert.equal(world.saved, ["a", "b", "c"]);
  world.clock.advance(21_000);
  assert.is(await world.start(1, "b"), "");
});

test("no address goes to an empty store, a copy of a running one, or one declared destroyed", async () => {
  const world = await Addresses.stopped();
  assert.match(await world.start(4, "b"), /^duplicated store address.*delete 2 --shrink`$/);
  world.running.set("a", 1);
  assert.match(await world.start(1, "b"), /^duplicated store id/);
  await world.pd.removeStore(3, { physicallyDestroyed: true });
  assert.match(await world.start(3, "b"), /^duplicated store address/);
  assert.equal(world.saved, ["a", "b", "c"]);
});

test("a store names its key mode in its build id", () => {
  for (const [name, version] of Object.entries(API_VERSION)) {
    assert.is(keyModeIn(buildIdIn(version)), name);
  }
  assert.is(keyModeIn(BUILD_ID), undefined);
});

test.run();
