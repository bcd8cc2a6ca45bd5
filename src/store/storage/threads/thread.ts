/** The program of the pool's threads. A thread has one task at a time: a long read, or a job with files. */
import { parentPort } from "node:worker_threads";
import { assert } from "../../../base/index.js";
import { loadKernels } from "../../../base/kernel/index.js";
import { LOADED } from "../../../engine/index.js";
import type { ToThread } from "./file_jobs.js";
import { onFileMessage } from "./file_program.js";
import { finishRead } from "./read_program.js";
import type { ReadTask } from "./task.js";

const port = parentPort;
assert(port !== null, "this program is a thread");
const kernels = loadKernels();
port.on("message", (message: ReadTask | ToThread) => {
  if ("read" in message) finishRead(message, kernels, port);
  else onFileMessage(message, kernels);
});
port.postMessage(LOADED);
