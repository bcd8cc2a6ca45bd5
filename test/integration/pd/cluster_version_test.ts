/** Which stores PD admits, and what it tells members of 0.7.0. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, buildIdIn, clusterVersionIn } from "../../../src/base/index.js";
import { keyPath } from "../../../src/pd/storage/index.js";
import { type TestPd, testStore, withPdOnDisk } from "../../support/pd/embedded.js";

/** As members of 0.7.0 have them. Never change them. */
const NAMES =
  "any-pd.backup-notices.flashback.hibernate.link.link-txn.lock-read.merge.raw-feed.shared-lock.store-liveness." +
  "txn-expiry.write-ids";
const OF_0_7 = `rutile-0.7.0+${NAMES}.keys-V2`;
const OF_TIKV = "a2c58c94f89cbb410e66d8f85c236308d6fc64f0";
const TOO_OLD = ["", "rutile-0.2.0+merge", `rutile-0.6.0+${NAMES}`];

/** Registers a store. Returns PD's refusal, or "". */
async function register(pd: TestPd, id: number, gitHash: string): Promise<string> {
  const store = testStore(id, `127.0.0.1:${id}`, { gitHash });
  return (await pd.client.call("PutStore", { store })).header?.error?.message ?? "";
}

/** Returns the names that are in use. */
async function agree(pd: TestPd, ...wanted: string[]): Promise<string> {
  const answer = await pd.client.callRaw("rutilepb.Capabilities", "Agree", { header: pd.client.header, wanted });
  assert.is(answer.capabilities.map(({ name }) => name).join("."), NAMES);
  return answer.capabilities.flatMap(({ isInUse, name }) => (isInUse ? [name] : [])).join(".");
}

test("a build id has the cluster version, and the names that 0.7.0 looks for", () => {
  assert.ok(BUILD_ID.includes(`+${NAMES}.`));
  const ids = [...TOO_OLD, OF_TIKV, OF_0_7, BUILD_ID, buildIdIn(2), "rutile-1.2.0+cluster.cluster-10.keys-V1"];
  assert.equal(ids.map(clusterVersionIn), [0, 0, 0, 0, 1, 2, 2, 10]);
});

test("a store before 0.7.0 is refused and told what to do; later ones and TiKV's are admitted", () =>
  withPdOnDisk(async (pd) => {
    for (const id of [1, 2]) {
      for (const gitHash of TOO_OLD) assert.match(await register(pd, id, gitHash), /before 0.7.0.*; start it on the/);
      for (const gitHash of [OF_TIKV, OF_0_7, BUILD_ID]) assert.is(await register(pd, id, gitHash), "");
    }
  }));

test("stores of 0.7.0 may use every feature, and the history of raw keys is kept from the first request on", () =>
  withPdOnDisk(async (first, again) => {
    assert.is(await agree(first, "merge"), NAMES.replace("raw-feed.", ""));
    assert.is(await agree(first, "raw-feed"), NAMES);
    assert.is(await agree(await again()), NAMES);
    assert.is(keyPath.keepsRawHistory(7n), "/pd/7/capabilities/raw-feed");
  }));

test.run();
