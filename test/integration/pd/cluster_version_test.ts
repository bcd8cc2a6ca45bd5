/** Which stores PD admits, and what it tells members of 0.8.0. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, buildIdIn, clusterVersionIn, isBeforeOldestRelease } from "../../../src/base/index.js";
import { keyPath } from "../../../src/pd/storage/index.js";
import { type TestPd, testStore, withPdOnDisk } from "../../support/pd/embedded.js";

/** As members of 0.8.0 have them. Never change them. */
const NAMES =
  "any-pd.backup-notices.flashback.hibernate.link.link-txn.lock-read.merge.raw-feed.shared-lock.store-liveness." +
  "txn-expiry.write-ids";
const OF_0_8 = `rutile-0.8.0+${NAMES}.cluster-2.keys-V2`;
const OF_TIKV = "a2c58c94f89cbb410e66d8f85c236308d6fc64f0";
const TOO_OLD = ["", "rutile-0.2.0+merge", `rutile-0.7.0+${NAMES}.keys-V2`];

/** Registers a store. Returns PD's refusal, or "". */
async function register(pd: TestPd, id: number, gitHash: string): Promise<string> {
  const store = testStore(id, `127.0.0.1:${id}`, { gitHash });
  return (await pd.client.call("PutStore", { store })).header?.error?.message ?? "";
}

/** Returns the names that are in use. */
async function agree(pd: TestPd, ...wanted: string[]): Promise<string> {
  const answer = await pd.client.callRaw("rutilepb.Capabilities", "Agree", { header: pd.client.header, wanted });
  assert.is(
    answer.capabilities
      .map(({ name }) => name)
      .sort()
      .join("."),
    NAMES,
  );
  return answer.capabilities
    .flatMap(({ isInUse, name }) => (isInUse ? [name] : []))
    .sort()
    .join(".");
}

test("a build id has the cluster version where 0.8.0 looks for it", () => {
  assert.match(BUILD_ID, /^rutile-.*\.cluster-(\d+)/);
  const ids = [...TOO_OLD, OF_TIKV, OF_0_8, BUILD_ID, buildIdIn(2), "rutile-1.2.0+cluster.cluster-10.keys-V1"];
  assert.equal(ids.map(clusterVersionIn), [0, 0, 0, 0, 2, 3, 3, 10]);
});

test("versions are compared by their numbers", () => {
  const versions = ["0.1.0", "0.7.9", "0.8.0", "0.8.0-rc.1", "0.8.1", "0.10.0", "1.0.0"];
  assert.equal(versions.filter(isBeforeOldestRelease), ["0.1.0", "0.7.9"]);
});

test("a store before 0.8.0 is refused and told what to do; later ones and TiKV's are admitted", () =>
  withPdOnDisk(async (pd) => {
    for (const id of [1, 2]) {
      for (const gitHash of TOO_OLD) assert.match(await register(pd, id, gitHash), /before 0.8.0.*; stop all members/);
      for (const gitHash of [OF_TIKV, OF_0_8, BUILD_ID]) assert.is(await register(pd, id, gitHash), "");
    }
  }));

test("PD has every name that 0.8.0 demands, and the history of raw keys is kept from the first request on", () =>
  withPdOnDisk(async (first, again) => {
    assert.is(await agree(first, "merge"), NAMES.replace("raw-feed.", ""));
    assert.is(await agree(first, "raw-feed"), NAMES);
    assert.is(await agree(await again()), NAMES);
    assert.is(keyPath.keepsRawHistory(7n), "/pd/7/capabilities/raw-feed");
  }));

test.run();
