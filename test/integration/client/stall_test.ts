/**
 * A client whose own process stalls beyond its time-outs takes the answers that have arrived
 * meanwhile. The server is another process, which is paused until the stall begins.
 *
 * @alone
 */
import { spawnSync } from "node:child_process";
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { PdClient } from "../../../src/pd_client/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import type { Ready } from "../../support/process/rutile_process.js";
import { stall } from "../../support/time/stall.js";

const LIMIT_MS = 3000;

/** Blocks this process until the server has answered somebody else, and then beyond the limit. */
function stallBeyondAnswer(pd: string): void {
  spawnSync(process.execPath, ["-e", `fetch("http://${pd}/pd/api/v1/version")`]);
  stall(LIMIT_MS + 100);
}

test("answers of stores and of PD count, and connecting goes on", async () => {
  const server = new Rutile(["start", ...ANY_PORTS, "--memory"]);
  const { pd: address } = (await server.ready()) as Ready;
  const batched = await connect(address, PATIENT);
  const unary = await connect(address, { ...PATIENT, batchCommands: false });
  const pd = new PdClient({ endpoints: [address], requestTimeoutMs: LIMIT_MS });
  await Promise.all([batched.increment("n"), batched.get("k"), unary.get("k")]);
  await eventually("a timestamp", async () => (await pd.getTimestamps(1)).ok);

  server.child.kill("SIGSTOP");
  const lost = await rejection(batched.compareAndSwap("lost", undefined, "1", { timeoutMs: 1000 }));
  const limit = { timeoutMs: LIMIT_MS };
  const calls = [
    batched.get("k", limit),
    batched.put("k", "v", limit),
    unary.get("k", limit),
    batched.compareAndSwap("swapped", undefined, "1", limit),
    batched.increment("m", 1, limit),
    connect(address, { connectTimeoutMs: LIMIT_MS }).then((client) => client.close()),
  ].map(rejection);
  const replies = [pd.getAllStores(), pd.getTimestamps(1)];
  // The requests leave within a few turns.
  for (let turn = 0; turn < 20; turn++) await nextTurn();
  server.child.kill("SIGCONT");
  stallBeyondAnswer(address);

  try {
    assert.match(lost, /^RUTILE:Client:Undetermined/, "an answer that is really missing");
    assert.equal(
      await Promise.all(calls),
      calls.map(() => "resolved"),
    );
    assert.equal(
      (await Promise.all(replies)).map(({ ok }) => ok),
      [true, true],
    );
  } finally {
    pd.close();
    await Promise.all([batched.close(), unary.close()]);
    await server.stop();
  }
});

test.run();
