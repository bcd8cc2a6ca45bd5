/**
 * Keeps the exit of the process apart from threads that load a C library. An exit terminates all threads,
 * and koffi aborts the process if that happens while it loads or declares functions. Only an exit of the first
 * thread that calls `guardExit` waits: Node tells no thread that it is about to be terminated.
 */
import { getEnvironmentData, isMainThread, setEnvironmentData } from "node:worker_threads";
import { IS_NODE } from "./runtime.js";

const NAME = "rutile.exit-gate";
/** The shared words: the number of threads that load, and 1 once the process exits. */
const LOADING = 0;
const CLOSED = 1;
/** A thread that was terminated never leaves. */
const WAIT_MS = 2000;

/** Guards the threads that this one starts from here on. Idempotent. */
export function guardExit(): void {
  if (!IS_NODE || getEnvironmentData(NAME) !== undefined) return;
  const gate = new Int32Array(new SharedArrayBuffer(8));
  setEnvironmentData(NAME, gate);
  process.on("exit", () => {
    Atomics.store(gate, CLOSED, 1);
    for (let count = Atomics.load(gate, LOADING); count > 0; count = Atomics.load(gate, LOADING)) {
      if (Atomics.wait(gate, LOADING, count, WAIT_MS) === "timed-out") return;
    }
  });
}

/** Runs `load`, and an exit waits for it. Throws if the exit has begun. */
export function throughExitGate<T>(load: () => T): T {
  const gate = IS_NODE && !isMainThread ? (getEnvironmentData(NAME) as Int32Array | undefined) : undefined;
  if (gate === undefined) return load();
  Atomics.add(gate, LOADING, 1);
  try {
    if (Atomics.load(gate, CLOSED) === 1) throw new Error("the process is exiting");
    return load();
  } finally {
    Atomics.sub(gate, LOADING, 1);
    Atomics.notify(gate, LOADING);
  }
}
