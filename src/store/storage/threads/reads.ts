/** Long reads in the pool's threads. None waits here: without a thread, a read stays on the event loop. */
import { threadsInMemory, usableCores } from "../../../base/config/index.js";
import { assert } from "../../../base/index.js";
import type { ThreadPool } from "../../../engine/index.js";
import type { Caller } from "../request.js";
import type { ReadAnswer, ReadTask } from "./task.js";

const THREADS_MAX = 8;
/** How often a running task looks whether its client is still there. */
const WATCH_MS = 10;

/** Returns one for each further core: the event loop has a core of its own. */
export function spareThreads(): number {
  return Math.min(THREADS_MAX, usableCores() - 1, threadsInMemory());
}

export class ReadThreads {
  private taken = 0;

  /** With 0 threads, all reads run on the event loop. */
  constructor(
    private readonly pool: ThreadPool,
    private readonly threadsMax: number,
  ) {}

  get hasRoom(): boolean {
    return this.taken < this.threadsMax && !this.pool.isBroken;
  }

  /** Starts a thread unless one is free, and returns whether that is ready. */
  prepare(): boolean {
    return this.pool.prepare();
  }

  /** Resolves only when the thread no longer reads for the task. If the thread ends, it has found nothing. */
  run(task: ReadTask, caller: Caller): Promise<ReadAnswer> {
    assert(this.hasRoom, "reads take no more threads than they may");
    this.taken++;
    return new Promise((resolve) => {
      const settle = (answer: ReadAnswer): void => {
        clearInterval(watch);
        thread.release();
        this.taken--;
        resolve(answer);
      };
      // The read goes on on the event loop, which meets and reports the same fault if the data is its cause.
      const onEnd = (): void => settle({ bytes: 0 });
      const thread = this.pool.take({ isBackground: false, onMessage: settle, onEnd });
      // It also keeps the process alive while the thread works.
      const watch = setInterval(() => caller.cancelled && thread.interrupt(), WATCH_MS);
      thread.post(task);
    });
  }
}
