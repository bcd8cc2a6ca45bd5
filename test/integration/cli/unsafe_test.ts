/**
 * Two stores of three are lost for good, and an operator recovers what is left.
 * @full
 * @timeout 600
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8Decode } from "../../../src/base/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { QUICK } from "../../support/cluster_load.js";
import { eventually } from "../../support/eventually.js";
import { runRutile } from "../../support/process/rutile.js";
import { setUp } from "../../support/set_up.js";

const LIMIT_MS = 120_000;
const cluster = new Cluster({ config: QUICK });
const ctl = (...args: string[]) => runRutile(["ctl", "--pd", cluster.pdEndpoints.join(), ...args]);
const unsafe = (...args: string[]) => ctl("unsafe", "remove-failed-stores", ...args);
const idOf = (store: number): number => Number(cluster.stores[store]?.id);

async function post(path: string, body: object): Promise<string> {
  const url = `http://${cluster.pdEndpoints[0]}/pd/api/v1/${path}`;
  const answer = await fetch(url, { method: "POST", body: JSON.stringify(body) });
  return `${answer.status} ${await answer.text()}`;
}

const start = (body: object) => post("admin/unsafe/remove-failed-stores", body);

setUp(test, async () => {
  await cluster.start();
  await cluster.ready();
});
test.after(() => cluster.stop());

test("stores that live, and requests that make no sense, are refused", async () => {
  assert.match(await start({ stores: [idOf(1)] }), /^500 .*is up and connected/);
  assert.match(await start({ stores: [777] }), /^500 .*store 777 doesn't exist/);
  const stores = [1];
  for (const body of [
    {},
    { stores: ["x"] },
    { stores, "auto-detect": true },
    { stores, timeout: 0 },
    { stores, "dry-run": "yes" },
  ])
    assert.match(await start(body), /^400 /);
  assert.match((await unsafe("show")).stdout, "No on-going recovery");
});

test("the loss is said first; then all keys are served again, and replicated", async () => {
  const { id } = await cluster.splitAt("m");
  const client = await cluster.client({ kind: "raw", timeoutMs: LIMIT_MS, retryBudgetMs: LIMIT_MS });
  // Store 0 gets "a" for sure, and gives up the region of "x".
  await post("config", { "halt-scheduling": "true" });
  await cluster.transferLeader((await cluster.regions())[0]?.id as number, 0);
  await client.put("a", "kept");
  await client.put("x", "lost");
  await eventually("the replica leaves", async () => {
    await post("operators", { name: "remove-peer", region_id: Number(id), store_id: idOf(0) });
    return (await fetch(`http://${cluster.stores[0]?.statusAddress}/region/${id}`)).status === 404;
  });
  for (const store of [1, 2]) await cluster.kill(store);
  await eventually("PD misses them", async () => {
    const answer = await start({ stores: [idOf(1), idOf(2)], "dry-run": true, timeout: 0.001 });
    return answer.startsWith("200");
  });
  assert.match((await unsafe("show")).stdout, "exceeds timeout");
  assert.match(await start({ stores: [idOf(1)] }), `store ${idOf(2)} is disconnected too`);
  const dry = await unsafe("--auto-detect");
  assert.match(dry.stdout, /\["", "6d"\): region \d+ continues.*\["6d", ""\): ALL DATA IS LOST.*nothing is changed/is);
  assert.is((await cluster.regions())[1]?.id, id);
  const done = await unsafe(`${idOf(1)},${idOf(2)}`, "--yes");
  assert.is(done.code, 0, done.stdout + done.stderr);
  assert.is(await client.get("x"), undefined);
  await client.put("x", "new");
  await post("config", { "halt-scheduling": "false" });
  for (let i = 0; i < 2; i++) await cluster.addStore();
  await cluster.ready(LIMIT_MS);
  await cluster.kill(0);
  const values = await client.batchGet(["a", "x"]);
  assert.equal(
    values.map((value) => value && utf8Decode(value)),
    ["kept", "new"],
  );
  assert.equal(cluster.deaths, []);
});

test("a failed store cannot come back", async () => {
  assert.match(await cluster.restart(1).then(() => "it runs", String), /tombstone/i);
});

test.run();
