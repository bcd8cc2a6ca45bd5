/**
 * Jobs that write and read the files of backups. They run in the pool's threads, so that compression, hashes
 * and requests to a storage never hold the event loop. Beyond their share of threads, they wait in order.
 */
import { assert, err, errorMessage, type Result } from "../../../base/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import type { AllowedStorage } from "../../../engine/external_storage/index.js";
import type { ThreadPool } from "../../../engine/index.js";
import type { Caller } from "../request.js";
import type { FromThread, Job, JobHost, JobResult, ToThread } from "./file_jobs.js";

/** How often a running job looks whether its caller is still there. */
const WATCH_MS = 50;
/** BR has 128 downloads under way by default. */
const WAITING_MAX = 4096;

/** Runs a job. The error is a message for the caller. */
export type RunJob = <J extends Job>(job: J, host: Partial<JobHost>) => Promise<Result<JobResult<J>, string>>;

type Method = (...args: readonly unknown[]) => Promise<unknown>;

export class FileThreads {
  private readonly waiting: (() => void)[] = [];
  private readonly working = new Set<Promise<unknown>>();
  private taken = 0;
  private _isClosed = false;

  constructor(
    private readonly pool: ThreadPool,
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
    // Assertions: each of these has its own caller.
    await Promise.allSettled(this.working);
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
    let settle = (_outcome: Result<unknown, string>): void => {};
    const thread = this.pool.take<FromThread>({
      isBackground: true,
      onMessage: (message) => {
        if (message.kind === "ask") void answer(message.method, message.args);
        else settle(message.outcome);
      },
      onEnd: (cause) => settle(err(`the thread for the files has failed: ${cause}`)),
    });
    let isAborted = false;
    let hostProblem: string | undefined;
    const send = (message: ToThread, memory?: ArrayBuffer): void => {
      if (!isAborted) thread.post(message, memory === undefined ? [] : [memory]);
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
        raiseAssertion(error);
        hostProblem = errorMessage(error);
        send({ kind: "abort" });
      }
    };
    const watch = setInterval(() => isOver() && send({ kind: "abort" }), WATCH_MS);
    const outcome = await new Promise<Result<unknown, string>>((resolve) => {
      settle = resolve;
      send({ kind: "run", job, allowed: this.allowed });
    });
    clearInterval(watch);
    // An answer that comes late must not reach the thread's next job.
    isAborted = true;
    thread.release();
    return hostProblem === undefined ? (outcome as Result<JobResult<J>, string>) : err(hostProblem);
  }
}
