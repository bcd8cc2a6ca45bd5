/** A thread's side of pool.ts. */
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/index.js";

/** The first message of a thread. */
export const LOADED = null;

/**
 * Answers each task. `run` asks `mustStop` between its steps: the client has gone, or the store stops.
 * `movedOf` names memory of an answer that changes hands without a copy.
 */
export function serveTasks<Task, Answer>(
  run: (task: Task, mustStop: () => boolean) => Answer,
  movedOf: (answer: Answer) => readonly ArrayBuffer[] = () => [],
): void {
  const port = parentPort;
  assert(port !== null, "this program is a thread");
  const mustStop = (): boolean => Atomics.load(workerData as Int32Array, 0) !== 0;
  port.on("message", (task: Task) => {
    const answer = run(task, mustStop);
    port.postMessage(answer, movedOf(answer));
  });
  port.postMessage(LOADED);
}
