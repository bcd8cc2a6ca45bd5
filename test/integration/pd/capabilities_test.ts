/** PD's account of what the stores understand: over the wire, across restarts, and in its orders. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, understands, utf8 } from "../../../src/base/index.js";
import { toSafeNumber } from "../../../src/format/pb/index.js";
import { keyPath } from "../../../src/pd/storage/index.js";
import { eventually } from "../../support/eventually.js";
import { type TestPd, testStore, withPdOnDisk } from "../../support/pd/embedded.js";
import { type AnyJson, ask, mustAsk } from "../../support/pd/http.js";
import { PdLeader } from "../../support/pd/leader.js";

const OLDEST = "";

/** Registers a store. Returns PD's refusal, or "". */
async function register(pd: TestPd, id: number, gitHash: string): Promise<string> {
  const store = testStore(id, `127.0.0.1:${id}`, { gitHash });
  return (await pd.client.call("PutStore", { store })).header?.error?.message ?? "";
}

/** Asks to use `wanted`. Returns the state of "merge": in use or not, and the stores that lack it. */
async function merge(pd: TestPd, ...wanted: string[]): Promise<unknown[]> {
  const request = { header: pd.client.header, wanted };
  const answer = await pd.client.callRaw("rutilepb.Capabilities", "Agree", request);
  const state = answer.capabilities.find(({ name }) => name === "merge");
  return [state?.isInUse, ...(state?.lackingStoreIds ?? []).map((id) => toSafeNumber(id))];
}

test("the stored names of capabilities stay as they are", () => {
  for (const name of ["flashback", "hibernate", "merge", "shared-lock"]) {
    assert.ok(understands(BUILD_ID, name), name);
    assert.ok(understands(`rutile-0.2.0+flashback.hibernate.merge.shared-lock`, name), name);
    for (const other of [OLDEST, "0123abcd", "rutile-0.2.0+merges"]) {
      assert.not.ok(understands(other, name), `${other} and ${name}`);
    }
  }
  assert.ok(understands(BUILD_ID, "txn-expiry"));
  assert.is(keyPath.capabilityPrefix(7n), "/pd/7/capabilities/");
});

test("a store that is silent or being removed holds a capability back; a tombstone does not", () =>
  withPdOnDisk(async (first, again) => {
    await register(first, 1, BUILD_ID);
    await register(first, 2, OLDEST);
    assert.equal(await merge(first, "merge"), [false, 2]);
    const pd = await again();
    assert.equal(await merge(pd, "merge"), [false, 2]);
    await mustAsk(pd, "DELETE", "v1/store/2?force=true");
    await eventually("store 2 no longer counts", async () => (await merge(pd)).length === 1);
    const { store } = await mustAsk(pd, "GET", "v1/store/2");
    assert.is(store?.state_name, "Tombstone");
  }));

test("old stores join and come back until the first use; then they are told what to do", () =>
  withPdOnDisk(async (first, again) => {
    for (const gitHash of [BUILD_ID, OLDEST, BUILD_ID]) {
      assert.is(await register(first, 1, gitHash), "");
      assert.equal(await merge(first), gitHash === OLDEST ? [false, 1] : [false]);
    }
    assert.equal(await merge(first, "merge", "of-a-later-version"), [true]);
    const pd = await again();
    assert.equal(await merge(pd), [true]);
    for (const id of [1, 2]) {
      assert.match(await register(pd, id, OLDEST), /too old .* has used merge: start it on the same/);
    }
    assert.is(await register(pd, 2, "rutile-0.2.0+merge"), "", "it need not know what is unused");
    assert.equal(await merge(pd), [true], "a refused store has changed nothing");
  }));

test("PD orders no merge beside an old store, by itself or on request, and says why", () =>
  withPdOnDisk(async (pd) => {
    const why = "merge is off because store 2 runs an older version of Rutile";
    await register(pd, 1, BUILD_ID);
    await register(pd, 2, OLDEST);
    await mustAsk(pd, "POST", "v1/config", { "split-merge-interval": "0s", "max-replicas": 1 });
    await mustAsk(pd, "POST", "v1/schedulers/all", { delay: 600 });
    const leader = new PdLeader(pd);
    const both = { confVer: 1, version: 2, leader: 1 };
    await leader.report({ ...both, id: 2, peers: [{ id: 3, storeId: 1 }], endKey: utf8("m") });
    await leader.report({ ...both, id: 6, peers: [{ id: 7, storeId: 1 }], startKey: utf8("m") });
    await eventually("the checker says why", async () => {
      const all = (await mustAsk(pd, "GET", "v1/operators/reasons")) as unknown as AnyJson[];
      return all.some(({ reason }) => String(reason).includes(why));
    });
    const request = { name: "merge-region", source_region_id: 2, target_region_id: 6 };
    assert.match(String((await ask(pd, "POST", "v1/operators", request)).json), why);
    assert.equal(leader.orders, []);
    await register(pd, 2, BUILD_ID);
    await leader.order("merge", (order) => order.merge !== undefined);
    leader.end();
  }));

test.run();
