/** The program of the pool's threads. A thread has one task at a time: a long read, or a job with files. */
import { loadKernels } from "../../../base/kernel/index.js";
import { starter } from "../../../base/os/index.js";
import { LOADED } from "../../../engine/index.js";
import type { ToThread } from "./file_jobs.js";
import { onFileMessage } from "./file_program.js";
import { finishRead } from "./read_program.js";
import type { ReadTask } from "./task.js";

const { port } = starter();
const kernels = loadKernels();
port.on("message", (message: ReadTask | ToThread) => {
  if ("read" in message) finishRead(message, kernels, port);
  else onFileMessage(message, kernels);
});
port.postMessage(LOADED);
