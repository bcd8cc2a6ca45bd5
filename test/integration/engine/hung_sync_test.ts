/** A sync that hangs stops neither the event loop nor reads; a child that blocks never ends. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { bindingPresent } from "../../support/engine/harness.js";
import { engineOutcome } from "../../support/engine/process.js";
import { canShimSyncs, SyncShim } from "../../support/engine/sync_shim.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

for (const binding of ["rocksdb", "librocksdb"] as const) {
  test(`${binding}: reads go on while syncs hang, and the probe hangs with them`, async () => {
    if (!requires("a C compiler on Linux", canShimSyncs) || !bindingPresent(binding)) return;
    const env = Object.entries(new SyncShim().env).map((pair) => pair.join("="));
    const outcome = await engineOutcome(binding, ["hung", join(tmpDir(), "db")], ["env", ...env]);
    assert.equal(outcome, { hasEnded: false, read: 20 });
  });
}

test.run();
