/** Runs first when a program imports `open` (src/packaging/app.mjs), so that the stores' thread starts meanwhile. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { isMainThread } from "node:worker_threads";
import { rethrowAssertion } from "../base/index.js";
import { IS_NODE } from "../base/os/index.js";
import { prepareThread } from "./thread_start.js";

/** V8 aborts the process if it cannot reserve the address space of a thread, which a cluster's client does not need. */
function limitsAddressSpace(): boolean {
  return process.platform === "linux" && /^Max address space +\d/m.test(readFileSync("/proc/self/limits", "latin1"));
}

try {
  // One core would gain nothing, and a pool of workers would start a thread for each worker.
  if (IS_NODE && isMainThread && availableParallelism() > 1 && !limitsAddressSpace()) prepareThread();
} catch (error) {
  rethrowAssertion(error);
  // A cluster needs no thread, and the opening of a path meets the error again.
}
