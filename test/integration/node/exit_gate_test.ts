/** An exit waits for a thread that loads a C library, and no thread begins to afterwards. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { UserProgram } from "../../support/open/program.js";

test("the gate closes after the load that is under way", async () => {
  const source = new URL("../../../src/base/os/index.js", import.meta.url);
  const thread = `
    const { parentPort, workerData: words } = require("node:worker_threads");
    import("${source}").then(({ throughExitGate }) => {
      throughExitGate(() => {
        parentPort.postMessage("loading");
        Atomics.wait(words, 0, 0, 100);
        Atomics.store(words, 0, 1);
      });
      try {
        for (;;) throughExitGate(() => {});
      } catch (error) {
        Atomics.store(words, 1, /exiting/.test(error.message) ? 1 : 2);
        Atomics.notify(words, 1);
      }
    });`;
  const program = new UserProgram(
    `import { Worker } from "node:worker_threads";
    import { guardExit } from "${source}";
    guardExit();
    const words = new Int32Array(new SharedArrayBuffer(8));
    process.on("exit", () => {
      const loaded = Atomics.load(words, 0);
      Atomics.wait(words, 1, 0, 10_000);
      console.log("loaded", loaded, "refused", Atomics.load(words, 1));
    });
    new Worker(args[0], { eval: true, execArgv: [], workerData: words }).on("message", () => process.exit());`,
    thread,
  );
  assert.is(await program.output(), "loaded 1 refused 1");
});

test("a thread that looks for its cleanup hooks during an exit fails, instead of scanning without them", async () => {
  const source = new URL("../../../src/", import.meta.url);
  const thread = `
    const { parentPort, workerData: words } = require("node:worker_threads");
    import("${source}engine/librocksdb/cleanup_hooks.js").then(({ findCleanupHooks }) => {
      parentPort.postMessage("ready");
      Atomics.wait(words, 0, 0);
      try {
        findCleanupHooks("librocksdb.so");
        Atomics.store(words, 1, 2);
      } catch (error) {
        Atomics.store(words, 1, /exiting/.test(error.message) ? 1 : 3);
      }
      Atomics.notify(words, 1);
    });`;
  const program = new UserProgram(
    `import { Worker } from "node:worker_threads";
    import { guardExit } from "${source}base/os/index.js";
    guardExit();
    const words = new Int32Array(new SharedArrayBuffer(8));
    process.on("exit", () => {
      Atomics.store(words, 0, 1);
      Atomics.notify(words, 0);
      Atomics.wait(words, 1, 0, 10_000);
      console.log("refused", Atomics.load(words, 1));
    });
    new Worker(args[0], { eval: true, execArgv: [], workerData: words }).on("message", () => process.exit());`,
    thread,
  );
  assert.is(await program.output(), "refused 1");
});

test.run();
