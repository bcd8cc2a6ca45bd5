/**
 * etcd's client library for Go, unmodified, against PD: sessions, mutexes, elections, transactions.
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { buildGo, runChecks } from "../support/interop.js";
import { startTestPd } from "../support/pd/embedded.js";
import { hasProgram, requires } from "../support/requires.js";

if (requires("go", () => hasProgram("go"))) {
  const program = await buildGo("current", "etcd");
  test("sessions, mutexes and elections of go.etcd.io/etcd/client/v3/concurrency", async () => {
    const pd = await startTestPd();
    const result = await runChecks(program, ["-pd", pd.pd.address]);
    await pd.stop();
    const passed = ["mutex", "try lock", "session", "election", "transaction"];
    assert.equal(result, { passed, failed: [] });
  });
}

test.run();
