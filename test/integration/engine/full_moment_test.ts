/**
 * The disk is full for one moment, at each write of a short run in turn. The run may fail, but its directory
 * opens again with all that was acknowledged.
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @timeout 900
 * @full
 */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB } from "../../../src/base/index.js";
import { type Fullness, fullShimEnv } from "../../support/engine/full_shim.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { canShimSyncs } from "../../support/engine/sync_shim.js";
import { requires } from "../../support/requires.js";

const PROGRAM = fileURLToPath(new URL("../../support/engine/full_moments.js", import.meta.url));
const canRun = bindingPresent(bindingOfEnvironment()) && requires("cc on Linux", canShimSyncs);

function sweep(title: string, run: string, fullness: Fullness): void {
  (canRun ? test : test.skip)(title, () => {
    const output = execFileSync(process.execPath, [PROGRAM, run, JSON.stringify(fullness)], {
      env: { ...process.env, ...fullShimEnv() },
      encoding: "utf8",
    });
    assert.ok(/^([4-9]|\d{2,}) runs\n$/.test(output), output);
  });
}

sweep("an engine whose write fits half", "engine", { keptBytes: "half" });
sweep("an engine whose write does not fit at all", "engine", { keptBytes: 0 });
sweep("an engine whose next write does not fit either", "engine", {
  keptBytes: "half",
  isAgain: true,
});
sweep("an engine whose long batch fits up to a block of the log", "large", { keptBytes: 64 * KIB });
sweep("a store and its PD", "node", { keptBytes: "half" });

test.run();
