/**
 * What the engines of one event loop share: the worker (worker.ts), and the memory of closed engines. The worker
 * starts with the first engine and then stays, so that the next one opens at once. It never keeps the process alive:
 * the port of an engine does that while a call is in flight.
 */
import { startWorker, type Thread } from "../../base/os/index.js";
import { holdBinding } from "./binary.js";
import type { WorkerStart } from "./protocol.js";

/** After one long read, V8 would keep a young generation of 32 MiB for good. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 12 };

/** By the URL of their program. Only tests have more than one. */
const workers = new Map<string, Thread>();

/**
 * Returns the worker that runs `program`, which starts unless it runs already. Throws RUTILE:Engine:Unavailable if
 * the binding has no build for this platform.
 */
export function sharedWorker(program: URL): Thread {
  const running = workers.get(program.href);
  if (running !== undefined) return running;
  const data: WorkerStart = { binding: holdBinding() };
  const worker = startWorker(program, { data, resourceLimits: RESOURCE_LIMITS });
  const forget = (): void => {
    if (workers.get(program.href) === worker) workers.delete(program.href);
  };
  // Each engine listens.
  worker.setMaxListeners(0).on("error", forget).on("exit", forget).unref();
  workers.set(program.href, worker);
  return worker;
}

/** Two areas each for PD and the store, of two directories. */
const SPARES_MAX = 8;
/**
 * V8 does not count shared memory, so a program that opens and closes directories would pile up hundreds of megabytes
 * before a collection frees them.
 */
const spares: SharedArrayBuffer[] = [];

/** Returns memory of any content. */
export function takeShared(bytes: number): SharedArrayBuffer {
  const at = spares.findIndex(({ byteLength }) => byteLength === bytes);
  return at < 0 ? new SharedArrayBuffer(bytes) : (spares.splice(at, 1)[0] as SharedArrayBuffer);
}

/** No thread may use `memory` any more. */
export function giveBackShared(memory: SharedArrayBuffer): void {
  if (spares.length < SPARES_MAX) spares.push(memory);
}
