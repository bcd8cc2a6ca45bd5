/**
 * A rolling restart by `rutile ctl` alone: drain, restart, undrain, next. A client that writes all the
 * time sees no error.
 * @timeout 600
 * @seconds 60
 * @waits
 * @full
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { Cluster } from "../../../src/testing/index.js";
import { type Ran, runCtl } from "../../support/client/ctl.js";
import { within } from "../../support/within.js";

const test = suite("drain");
/** A drain waits for a heartbeat of each other store. */
const CONFIG = { "raftstore.pd-store-heartbeat-tick-interval": "1s" };

interface Load {
  readonly written: () => number;
  readonly errors: readonly string[];
  stop(): Promise<void>;
}

/** Writes one key after the other until it is stopped; reads each back. */
async function startLoad(cluster: Cluster): Promise<Load> {
  const client = await cluster.client();
  const errors: string[] = [];
  let written = 0;
  let isStopped = false;
  const loop = async (name: string): Promise<void> => {
    for (let i = 0; !isStopped; i++) {
      const key = `${name}-${i % 100}`;
      try {
        await client.put(key, `${i}`);
        const read = await client.get(key);
        if (Buffer.from(read ?? []).toString() !== `${i}`) errors.push(`${key} is not ${i}`);
        written++;
      } catch (error) {
        errors.push(String(error));
      }
    }
  };
  const loops = Promise.all(["a", "k", "t"].map(loop));
  const stop = async (): Promise<void> => {
    isStopped = true;
    await loops;
  };
  return { written: () => written, errors, stop };
}

test("each store is drained and restarted while a client writes", async () => {
  const cluster = new Cluster({ config: CONFIG });
  await cluster.start();
  const ctl = (...args: string[]): Promise<Ran> =>
    runCtl("--pd", cluster.pdEndpoints.join(), ...args);
  try {
    await cluster.ready();
    for (const key of ["h", "p"]) await cluster.splitAt(key);
    const load = await startLoad(cluster);
    for (const [at, { id }] of cluster.stores.entries()) {
      const drained = await ctl("drain", `${id}`, "--wait", "90");
      assert.is(drained.code, 0, drained.error);
      assert.match(drained.out, new RegExp(`^${id} +0 +true$`, "m"));
      assert.match((await ctl("store", `${id}`)).out, /^leader_count +0$/m);
      const before = load.written();
      await cluster.restart(at);
      await within(30_000, "writes go on", () => load.written() > before + 20);
      assert.is((await ctl("undrain", `${id}`)).code, 0);
    }
    await load.stop();
    assert.equal(load.errors, []);
    const left = await ctl("scheduler");
    assert.not.match(left.out, /evict-leader-scheduler/);
  } finally {
    await cluster.stop();
  }
});

test("a store that others need is not given free", async () => {
  const cluster = new Cluster({ config: CONFIG });
  await cluster.start();
  const ctl = (...args: string[]): Promise<Ran> =>
    runCtl("--pd", cluster.pdEndpoints.join(), ...args);
  try {
    await cluster.ready();
    const [first, second] = cluster.stores.map(({ id }) => `${id}`);
    await cluster.stopStore(1);
    const refused = await ctl("drain", first as string, "--wait", "3");
    assert.is(refused.code, 1);
    const why = new RegExp(`store ${first} cannot stop yet: .*(heartbeat yet|majority|leads)`);
    assert.match(refused.error, why);
    assert.match((await ctl("undrain", second as string)).error, /scheduler not found/);
    assert.is((await ctl("undrain", first as string)).code, 0);
    assert.match((await ctl("drain", "999")).error, /no store 999/);
  } finally {
    await cluster.stop();
  }
});

test.run();
