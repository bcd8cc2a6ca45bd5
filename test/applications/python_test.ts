/**
 * The unmodified `tikv-client` for Python.
 * @full
 * @timeout 600
 * @cluster
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../src/base/index.js";
import { ROOT } from "../support/interop.js";
import { folderOf, testWith } from "./installed.js";
import { underKills } from "./kills.js";

testWith("python")("tikv-client loses nothing while stores and PD are killed", async () => {
  const result = await underKills({
    command: join(folderOf("python"), "bin/python"),
    args: ["-u", join(ROOT, "test/applications/client.py")],
    boundary: utf8("m"),
  });
  const passed = ["receipts", "raw_pairs", "insert_and_delete"];
  assert.equal(result, { passed, failed: [] });
});

test.run();
