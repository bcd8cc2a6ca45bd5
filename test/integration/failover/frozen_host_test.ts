/**
 * The host with the leaders of the Region, of PD and of etcd freezes. Members and clients have default settings.
 * sim/gates/failover_test.ts bounds how long that takes, in simulated time.
 * @full
 * @timeout 300
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { FAULTS } from "../../../bench/failover/support/faults.js";
import { runText } from "../../../bench/failover/support/table.js";
import { Trial } from "../../../bench/failover/support/trial.js";
import { LIMIT_MS, THIS_PROGRAM } from "../../support/procedures/host.js";
import { hasProgram, requires } from "../../support/requires.js";

const withEtcd = requires("etcd", () => hasProgram("etcd")) ? test : test.skip;

withEtcd("no call fails when the leading host freezes, and no write is lost or doubled", async () => {
  const trial = new Trial(FAULTS.freeze.prepare(), {
    program: THIS_PROGRAM,
    clients: ["write", "read", "txn", "watch"],
    regions: 1,
    sleep: "allowed",
    patienceMs: LIMIT_MS,
  });
  try {
    await trial.start();
    const result = await trial.measure();
    const failed = [...result.outcomes.values()].map(({ errors }) => errors.length);
    assert.equal(failed, [0, 0, 0, 0], runText(result));
    assert.equal(result.findings, []);
  } finally {
    await trial.close();
  }
});

test.run();
