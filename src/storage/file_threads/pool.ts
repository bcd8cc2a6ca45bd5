/**
 * Threads that write and read the files of backups, so that compression, hashes and requests to a storage
 * never hold the event loop. They start with the first job, and end when they have been idle for a while.
 * Each runs one job at a time; further jobs wait in the order of their arrival.
 */
import { Worker } from "node:worker_threads";
import { assert, err, errorMessage, type Result } from "../../base/index.js";
import type { AllowedStorage } from "../../external_storage/index.js";
import type { Caller } from "../request.js";
import type { FromThread, Job, JobHost, JobResult, ToThread } from "./jobs.js";

const IDLE_MS = 30_000;
/** How often a running job looks whether its caller is still there. */
const WATCH_MS = 50;
/** BR has 128 downloads under way by default. */
const WAITING_MAX = 4096;
/** Jobs make many objects of a short life. A small young generation keeps the memory of a thread low. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 16 };

/** Runs a job. The error is a message for the caller. */
export type RunJob = <J extends Job>(
  job: J,
  host: Partial<JobHost>,
) => Promise<Result<JobResult<J>, string>>;

type Method = (...args: readonly unknown[]) => Promise<unknown>;

export class FileThreads {
  /** Free threads, each with the timer that ends it. */
  private readonly idle = new Map<Worker, NodeJS.Timeout>();
  private readonly waiting: (() => void)[] = [];
  private readonly working = new Set<Promise<unknown>>();
  private taken = 0;
  private _isClosed = false;

  constructor(
    private readonly threadsMax: () => number,
    private readonly allowed: AllowedStorage,
  ) {}

  get isClosed(): boolean {
    return this._isClosed;
  }

  /**
   * Calls `work` when a thread is free for it. Resolves with undefined if too many wait, if the pool is
   * closed, or if the caller has gone meanwhile.
   */
  async withThread<T>(caller: Caller, work: (run: RunJob) => Promise<T>): Promise<T | undefined> {
    if (this.waiting.length >= WAITING_MAX) return undefined;
    await new Promise<void>((resolve) => {
      this.waiting.push(resolve);
      this.admit();
    });
    const isOver = (): boolean => this._isClosed || caller.cancelled;
    const run: RunJob = (job, host) => this.run(job, host, isOver);
    const working = isOver() ? Promise.resolve(undefined) : work(run);
    this.working.add(working);
    try {
      return await working;
    } finally {
      this.working.delete(working);
      this.taken--;
      this.admit();
    }
  }

  /** Ends all jobs soon, and refuses new ones. */
  close(): void {
    this._isClosed = true;
    this.admit();
  }

  /** Resolves when no job is left. Only then may the engine close. */
  async stop(): Promise<void> {
    this.close();
    await Promise.allSettled(this.working);
    await Promise.all([...this.idle.keys()].map((worker) => this.end(worker)));
  }

  private admit(): void {
    while (this.waiting.length > 0 && (this._isClosed || this.taken < this.threadsMax())) {
      this.taken++;
      this.waiting.shift()?.();
    }
  }

  /**
   * Resolves only when the thread no longer reads for the job. After an abort, a method of `host` may still
   * run, for example one that waits for a client that does not read.
   */
  private async run<J extends Job>(
    job: J,
    host: Partial<JobHost>,
    isOver: () => boolean,
  ): Promise<Result<JobResult<J>, string>> {
    const worker = this.takeThread();
    let isAborted = false;
    let hostProblem: string | undefined;
    const send = (message: ToThread, memory?: ArrayBuffer): void => {
      if (!isAborted) worker.postMessage(message, memory === undefined ? [] : [memory]);
      isAborted ||= message.kind === "abort";
    };
    const answer = async (method: keyof JobHost, args: readonly unknown[]): Promise<void> => {
      try {
        assert(method in host, "a job asks only what its host offers");
        const value = await (host[method] as Method)(...args);
        // A method may have returned early because the job is over, without the effect that was asked for.
        if (isOver()) send({ kind: "abort" });
        send({ kind: "answer", value }, (value as { memory?: ArrayBuffer } | undefined)?.memory);
      } catch (error) {
        hostProblem = errorMessage(error);
        send({ kind: "abort" });
      }
    };
    const watch = setInterval(() => isOver() && send({ kind: "abort" }), WATCH_MS);
    const outcome = await new Promise<Result<unknown, string>>((resolve) => {
      let cause = "it has ended";
      worker.on("message", (message: FromThread) => {
        if (message.kind === "ask") void answer(message.method, message.args);
        else resolve(message.outcome);
      });
      worker.on("error", (error) => {
        cause = errorMessage(error);
      });
      worker.on("exit", () => resolve(err(`the thread for the files has failed: ${cause}`)));
      send({ kind: "run", job, allowed: this.allowed });
    });
    clearInterval(watch);
    // An answer that comes late must not reach the thread's next job.
    isAborted = true;
    this.release(worker);
    return hostProblem === undefined ? (outcome as Result<JobResult<J>, string>) : err(hostProblem);
  }

  private takeThread(): Worker {
    const [free] = this.idle.keys();
    if (free !== undefined) return this.forget(free);
    const program = new URL("./thread.js", import.meta.url);
    // Not the flags of a program that embeds the store: some, such as --input-type, stop a thread.
    return new Worker(program, { execArgv: [], resourceLimits: RESOURCE_LIMITS });
  }

  private release(worker: Worker): void {
    for (const event of ["message", "error", "exit"]) worker.removeAllListeners(event);
    // A thread that has ended has no id.
    if (worker.threadId < 0) return;
    worker.on("error", () => this.forget(worker)).unref();
    this.idle.set(worker, setTimeout(() => void this.end(worker), IDLE_MS).unref());
  }

  private forget(worker: Worker): Worker {
    clearTimeout(this.idle.get(worker));
    this.idle.delete(worker);
    return worker;
  }

  private end(worker: Worker): Promise<number> {
    return this.forget(worker).terminate();
  }
}
