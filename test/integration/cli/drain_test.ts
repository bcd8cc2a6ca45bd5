/**
 * `rutile ctl drain` refuses a store that the cluster needs. integration/procedures has the rolling restart.
 * @timeout 600
 * @cluster
 * @full
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { GROUP_LABEL } from "../../../src/format/region/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { type Ran, runCtl } from "../../support/client/ctl.js";

const test = suite("drain");
/** A drain waits for a heartbeat of each other store. */
const CONFIG = { "raftstore.pd-store-heartbeat-tick-interval": "1s" };

test("a store that others need is not given free", async () => {
  const cluster = new Cluster({ shortTicks: false, config: CONFIG });
  await cluster.start();
  const ctl = (...args: string[]): Promise<Ran> => runCtl("--pd", cluster.pdEndpoints.join(), ...args);
  try {
    await cluster.ready();
    const [first, second] = cluster.stores.map(({ id }) => `${id}`);
    await ctl("store", "label", second as string, `${GROUP_LABEL}=${first}`);
    assert.match((await ctl("drain", first as string, "--wait", "15")).error, "would lose its majority", "two voters");
    await ctl("undrain", first as string);
    await ctl("store", "label", second as string, `${GROUP_LABEL}=${second}`);
    await cluster.stopStore(1);
    const refused = await ctl("drain", first as string, "--wait", "3");
    assert.is(refused.code, 1);
    const why = new RegExp(`store ${first} cannot stop yet: .*(no heartbeat|majority|leads)`);
    assert.match(refused.error, why);
    assert.match((await ctl("undrain", second as string)).error, /scheduler not found/);
    const undrained = await ctl("undrain", first as string);
    assert.is(undrained.code, 0);
    assert.match(undrained.out, `store ${first} may lead again`);
    assert.match((await ctl("drain", "999")).error, /no store 999/);
  } finally {
    await cluster.stop();
  }
});

test.run();
