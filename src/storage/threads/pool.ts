/**
 * Threads for long reads. They start with the first one, and end when nothing was asked for a while.
 * Each has one task at a time. No task waits here: without a free thread, a read stays on the event loop.
 */
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import { assert } from "../../base/index.js";
import type { Caller } from "../request.js";
import { LOADED, type ReadAnswer, type ReadTask } from "./task.js";

const THREADS_MAX = 8;
const IDLE_MS = 30_000;
/** How often a running task looks whether its client is still there. */
const WATCH_MS = 10;

interface Thread {
  readonly worker: Worker;
  /** 1 when the thread must end its task. */
  readonly stop: Int32Array;
  isLoaded: boolean;
  /** Takes the answer of its task; undefined while the thread is free. */
  resolve: ((answer: ReadAnswer) => void) | undefined;
  /** Watches the client of its task, or ends the idle thread. */
  timer: NodeJS.Timeout | undefined;
}

/** Returns one for each further core: the event loop has a core of its own. */
export function spareThreads(): number {
  return Math.min(THREADS_MAX, availableParallelism() - 1);
}

export class ReadThreads {
  private readonly threads = new Set<Thread>();

  /** With 0 threads, all reads run on the event loop. */
  constructor(private threadsMax: number) {}

  get canRun(): boolean {
    return this.threadsMax > 0;
  }

  /**
   * Returns whether a thread is free, and starts a further one where it may. A thread that still loads
   * its program counts only with `mayWait`.
   */
  prepare(mayWait: boolean): boolean {
    const free = this.free() ?? (this.threads.size < this.threadsMax ? this.start() : undefined);
    return free !== undefined && (free.isLoaded || mayWait);
  }

  /** Resolves only when the thread no longer reads for the task. If the thread ends, it has found nothing. */
  run(task: ReadTask, caller: Caller): Promise<ReadAnswer> {
    const thread = this.free();
    assert(thread !== undefined, "a task follows a `prepare` that found a thread");
    const { stop, worker } = thread;
    Atomics.store(stop, 0, 0);
    worker.postMessage(task);
    clearTimeout(thread.timer);
    const watch = (): void => {
      if (caller.cancelled) Atomics.store(stop, 0, 1);
    };
    // It also keeps the process alive while the thread works.
    thread.timer = setInterval(watch, WATCH_MS);
    return new Promise((resolve) => {
      thread.resolve = resolve;
    });
  }

  /** Ends the threads. */
  async close(): Promise<void> {
    this.threadsMax = 0;
    await Promise.all([...this.threads].map((thread) => this.end(thread)));
  }

  private free(): Thread | undefined {
    const free = [...this.threads].filter(({ resolve }) => resolve === undefined);
    return free.find(({ isLoaded }) => isLoaded) ?? free[0];
  }

  private start(): Thread {
    const stop = new Int32Array(new SharedArrayBuffer(4));
    const program = new URL("./thread.js", import.meta.url);
    // Not the flags of a program that embeds the store: some, such as --input-type, stop a thread.
    const worker = new Worker(program, { workerData: stop, execArgv: [] });
    const thread: Thread = { worker, stop, isLoaded: false, resolve: undefined, timer: undefined };
    this.threads.add(thread);
    worker.on("message", (answer: ReadAnswer | typeof LOADED) => {
      thread.isLoaded = true;
      if (answer !== LOADED) this.settle(thread, answer);
      if (thread.resolve !== undefined) return;
      thread.timer = setTimeout(() => void this.end(thread), IDLE_MS).unref();
    });
    // The read goes on on the event loop, which meets and reports the same fault if the data is its cause.
    worker.on("error", () => this.threads.delete(thread));
    worker.on("exit", () => {
      // A program that does not load will not load the next time either.
      if (!thread.isLoaded) this.threadsMax = 0;
      this.threads.delete(thread);
      this.settle(thread, { bytes: 0 });
    });
    worker.unref();
    return thread;
  }

  private settle(thread: Thread, answer: ReadAnswer): void {
    const { resolve } = thread;
    clearTimeout(thread.timer);
    thread.resolve = undefined;
    resolve?.(answer);
  }

  private end(thread: Thread): Promise<number> {
    assert(thread.resolve === undefined, "a thread ends only while it reads no lent data");
    this.threads.delete(thread);
    return thread.worker.terminate();
  }
}
