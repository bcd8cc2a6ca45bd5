/**
 * A thread that starts before anybody knows whether it will be needed. Node sets the thread up, which takes about
 * 25 ms, but its program loads only when the thread is claimed. A thread that nobody claims ends by itself.
 */
import { isDeepStrictEqual } from "node:util";
import { type Worker, workerData } from "node:worker_threads";
import { startWorker } from "./worker.js";

/** The values of the shared word. It changes once, so a claim cannot succeed on a thread that is ending. */
const WAITING = 0;
const CLAIMED = 1;
const ENDED = 2;
/** Long enough for the imports of a large program. A later claim fails, which only costs time. */
const WAIT_MS = 2000;

/** Starts a spare thread. Returns a function that claims the thread, and returns undefined if it cannot be used. */
export function startSpareThread(program: URL): () => Worker | undefined {
  const spare = new Int32Array(new SharedArrayBuffer(4));
  const variables = { ...process.env };
  const worker = startWorker(program, { workerData: { spare } });
  worker.on("error", () => Atomics.store(spare, 0, ENDED)).unref();
  return () => {
    // A thread has a copy of the environment, and a program may set variables such as S3's keys after its imports.
    const outcome = isDeepStrictEqual({ ...process.env }, variables) ? CLAIMED : ENDED;
    const wasWaiting = Atomics.compareExchange(spare, 0, WAITING, outcome) === WAITING;
    Atomics.notify(spare, 0);
    return wasWaiting && outcome === CLAIMED ? worker : undefined;
  };
}

/** Returns whether this thread is to run its program. In a spare thread, blocks until that is decided. */
export function awaitClaim(): boolean {
  const spare = (workerData as { spare?: Int32Array } | null | undefined)?.spare;
  if (spare === undefined) return true;
  Atomics.wait(spare, 0, WAITING, WAIT_MS);
  return Atomics.compareExchange(spare, 0, WAITING, ENDED) === CLAIMED;
}
