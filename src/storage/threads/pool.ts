/**
 * Threads for long reads. They start with the first one, and end when nothing was asked for a while.
 * Each has one task at a time; the others wait, up to a bound.
 */
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import { errorMessage } from "../../base/index.js";
import type { Caller } from "../request.js";
import { LOADED } from "./serve.js";

/** Tasks that may wait for a thread; further ones are refused. */
const WAITING_MAX = 1000;
const THREADS_MAX = 8;
const IDLE_MS = 30_000;
/** How often a running task looks whether its client is still there. */
const WATCH_MS = 10;

interface Waiting<Task, Answer> {
  readonly task: Task;
  readonly caller: Caller | undefined;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: Error) => void;
}

interface Thread<Task, Answer> {
  readonly worker: Worker;
  /** 1 when the thread must end its task; see serve.ts. */
  readonly stop: Int32Array;
  isLoaded: boolean;
  current: Waiting<Task, Answer> | undefined;
  /** Watches the client of its task, or ends the idle thread. */
  timer: NodeJS.Timeout | undefined;
}

/** A task did not get a thread. */
export class ThreadsBusy extends Error {}

/** Returns one for each further core: the event loop has a core of its own. */
export function spareThreads(): number {
  return Math.min(THREADS_MAX, availableParallelism() - 1);
}

export class ReadThreads<Task, Answer> {
  /** Whether threads can read the store's data; turned off when the engine cannot lend it. */
  canRun: boolean;
  private readonly threads = new Set<Thread<Task, Answer>>();
  private readonly waiting: Waiting<Task, Answer>[] = [];
  private closed: Promise<unknown> | undefined;
  private onDone = (): void => {};

  /** `program` calls `serveTasks`. 0 threads: all reads run on the event loop. */
  constructor(
    private readonly program: URL,
    private readonly threadsMax: number,
  ) {
    this.canRun = threadsMax > 0;
  }

  /** Returns whether a task would begin at once. If not, starts a further thread where it may. */
  prepare(): boolean {
    if (!this.canRun || this.closed !== undefined) return false;
    const free = this.free();
    if (free === undefined && this.threads.size < this.threadsMax) this.start();
    return free?.isLoaded === true;
  }

  /** Settles only when no thread reads for the task. Rejects with ThreadsBusy, or when its thread ended. */
  run(task: Task, caller: Caller | undefined): Promise<Answer> {
    if (this.waiting.length >= WAITING_MAX || this.closed !== undefined) {
      return Promise.reject(new ThreadsBusy("too many long requests wait"));
    }
    return new Promise((resolve, reject) => {
      this.waiting.push({ task, caller, resolve, reject });
      this.assign();
    });
  }

  /** Ends the work under way, which gives the store's data back, then the threads. */
  async close(): Promise<void> {
    for (const { stop } of this.threads) Atomics.store(stop, 0, 1);
    for (const { reject } of this.waiting.splice(0)) reject(new ThreadsBusy("the store stops"));
    this.closed ??= new Promise<void>((resolve) => {
      this.onDone = resolve;
      this.assign();
    }).then(() => Promise.all([...this.threads].map((thread) => this.end(thread))));
    await this.closed;
  }

  private free(): Thread<Task, Answer> | undefined {
    return [...this.threads].find(({ current }) => current === undefined);
  }

  private assign(): void {
    while (this.waiting.length > 0) {
      const free = this.free();
      if (free === undefined && this.threads.size >= this.threadsMax) return;
      const next = this.waiting.shift() as Waiting<Task, Answer>;
      if (next.caller?.cancelled) next.reject(new ThreadsBusy("the client has gone"));
      else this.begin(free ?? this.start(), next);
    }
    if ([...this.threads].every(({ current }) => current === undefined)) this.onDone();
  }

  private begin(thread: Thread<Task, Answer>, next: Waiting<Task, Answer>): void {
    const { stop, worker } = thread;
    thread.current = next;
    Atomics.store(stop, 0, 0);
    clearTimeout(thread.timer);
    const watch = (): void => {
      if (next.caller?.cancelled) Atomics.store(stop, 0, 1);
    };
    // It also keeps the process alive while the thread works.
    thread.timer = setInterval(watch, WATCH_MS);
    worker.postMessage(next.task);
  }

  private start(): Thread<Task, Answer> {
    const stop = new Int32Array(new SharedArrayBuffer(4));
    // Not the flags of a program that embeds the store: some, such as --input-type, stop a thread.
    const worker = new Worker(this.program, { workerData: stop, execArgv: [] });
    const thread: Thread<Task, Answer> = {
      worker,
      stop,
      isLoaded: false,
      current: undefined,
      timer: undefined,
    };
    this.threads.add(thread);
    worker.on("message", (answer: Answer | typeof LOADED) => {
      thread.isLoaded = true;
      if (answer !== LOADED) this.take(thread)?.resolve(answer);
      if (thread.current !== undefined) return;
      thread.timer = setTimeout(() => void this.end(thread), IDLE_MS).unref();
      this.assign();
    });
    const onGone = (reason: string): void => {
      // A program that does not load will not load the next time either.
      if (!thread.isLoaded) this.canRun = false;
      this.threads.delete(thread);
      this.take(thread)?.reject(new Error(`a thread for long reads ended: ${reason}`));
      this.assign();
    };
    worker.on("error", (error) => onGone(errorMessage(error)));
    worker.on("exit", (code) => onGone(`exit code ${code}`));
    worker.unref();
    return thread;
  }

  private take(thread: Thread<Task, Answer>): Waiting<Task, Answer> | undefined {
    const { current } = thread;
    clearTimeout(thread.timer);
    thread.current = undefined;
    return current;
  }

  private end(thread: Thread<Task, Answer>): Promise<number> {
    this.threads.delete(thread);
    return thread.worker.terminate();
  }
}
