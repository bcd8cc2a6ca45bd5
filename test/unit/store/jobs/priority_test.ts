/** A thread in the background gives up its own priority, and not that of the event loop. */
import { once } from "node:events";
import { getPriority } from "node:os";
import { Worker } from "node:worker_threads";
import { test } from "uvu";
import * as assert from "uvu/assert";

const MODULE = new URL("../../../../src/store/jobs/priority.js", import.meta.url);

test("a thread lowers its priority once, where the system keeps one for each", async () => {
  const before = getPriority();
  const program = `import("${MODULE}").then(({ lowerOwnPriority }) => {
    lowerOwnPriority();
    lowerOwnPriority();
    require("node:worker_threads").parentPort.postMessage(require("node:os").getPriority());
  });`;
  const [ofThread] = await once(new Worker(program, { eval: true }), "message");
  assert.is(ofThread, process.platform === "linux" ? Math.min(19, before + 10) : before);
  assert.is(getPriority(), before);
});

test.run();
