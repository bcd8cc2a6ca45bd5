/** An exit waits for a thread that loads librocksdb, and no thread begins to afterwards. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { openExitGate, throughExitGate } from "../../../src/engine/librocksdb/exit_gate.js";

test("the gate closes after the load that is under way", async () => {
  const close = openExitGate();
  const loaded = new Int32Array(new SharedArrayBuffer(4));
  const source = new URL("../../../src/engine/librocksdb/exit_gate.js", import.meta.url);
  const program = `
    const { parentPort, workerData } = require("node:worker_threads");
    import("${source}").then(({ throughExitGate }) => throughExitGate(() => {
      parentPort.postMessage("loading");
      Atomics.wait(workerData, 0, 0, 100);
      Atomics.store(workerData, 0, 1);
    }));`;
  await once(new Worker(program, { eval: true, workerData: loaded }), "message");
  close();
  assert.is(Atomics.load(loaded, 0), 1);
  assert.throws(() => throughExitGate(() => {}), /exiting/);
  openExitGate();
});

test.run();
