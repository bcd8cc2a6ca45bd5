/** Runs first when a program imports `open` (src/packaging/app.mjs), so that the stores' thread starts meanwhile. */
import { availableParallelism } from "node:os";
import { isMainThread } from "node:worker_threads";
import { rethrowAssertion } from "../base/index.js";
import { IS_NODE } from "../base/os/index.js";
import { prepareThread } from "./thread_start.js";

try {
  // One core would gain nothing, and a pool of workers would start a thread for each worker.
  if (IS_NODE && isMainThread && availableParallelism() > 1) prepareThread();
} catch (error) {
  rethrowAssertion(error);
  // A cluster needs no thread, and the opening of a path meets the error again.
}
