/**
 * Starts the thread that runs the program's stores (src/node/thread). It imports nothing of the client, so that
 * early.ts can run before the client has loaded.
 */
import { Worker } from "node:worker_threads";
import { VERSION } from "../base/index.js";
import { guardExit, startSpareThread, startWorker } from "../base/os/index.js";

/**
 * Copies of this package share the thread, and so their directories. They find it on a class of Node:
 * Jest gives each test file globals of its own.
 */
const THREAD = Symbol.for(`rutile ${VERSION} thread`);
const CLAIM = Symbol.for(`rutile ${VERSION} claim`);
const shelf = Worker as { [THREAD]?: Worker | undefined; [CLAIM]?: () => Worker | undefined };

const program = (): URL => new URL("../node/thread/main.js", import.meta.url);

/** Starts a spare thread for `storeThread`, at most once. */
export function prepareThread(): void {
  if (shelf[THREAD] !== undefined || shelf[CLAIM] !== undefined) return;
  const url = program();
  guardExit();
  shelf[CLAIM] = startSpareThread(url);
}

/** Returns the thread, which starts unless it runs already. */
export function storeThread(): Worker {
  if (shelf[THREAD] !== undefined) return shelf[THREAD];
  guardExit();
  const worker = shelf[CLAIM]?.() ?? startWorker(program());
  const forget = (): void => {
    if (shelf[THREAD] === worker) shelf[THREAD] = undefined;
  };
  // Each client listens.
  worker.setMaxListeners(0).on("error", forget).on("exit", forget).unref();
  shelf[THREAD] = worker;
  return worker;
}
