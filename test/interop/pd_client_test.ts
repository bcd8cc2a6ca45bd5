/**
 * PD's unmodified Go client, with the requests that a SQL node makes over HTTP and gRPC besides those for
 * regions and timestamps.
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { buildGo, runChecks } from "../support/interop.js";
import { startRutile } from "../support/process/rutile_process.js";
import { hasProgram, requires } from "../support/requires.js";

const CHECKS = 8;

const present = requires("go", () => hasProgram("go"));
const program = present ? await buildGo("current", "pd") : "";

(present ? test : test.skip)("pd/client, what a SQL node asks", async () => {
  const node = await startRutile({});
  try {
    const result = await runChecks(program, ["-pd", node.ready.pd]);
    assert.equal(result.failed, [], `${result.failed.join("\n")}\n${node.output()}`);
    assert.is(result.passed.length, CHECKS);
  } finally {
    assert.is(await node.stop(), 0, node.output());
  }
});

test.run();
