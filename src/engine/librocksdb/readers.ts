/**
 * The threads that wait for the disk in place of the event loop (../cold). They start when a job finds
 * none free, and end after a while without one. While none can start, the event loop reads by itself.
 * The engines of one event loop share these threads.
 */
import { setImmediate } from "node:timers/promises";
import { isMainThread } from "node:worker_threads";
import { threadsInMemory, usableCores } from "../../base/config/index.js";
import { startWorker } from "../../base/os/index.js";
import type { Asked, DiskPort } from "../cold/fetcher.js";
import { answersOf } from "../cold/job.js";
import { encodeNeeds, type Frames, type JobAnswers } from "../cold/need.js";
import { ThreadPool } from "../thread_pool.js";
import { answerJob } from "./fetch_job.js";
import type { NativeDatabase } from "./native.js";
import type { ReaderJob } from "./reader_thread.js";
import type { LibrocksdbSnapshot } from "./snapshot.js";

const THREADS_MAX = 8;
/** They wait for the disk most of the time. */
const THREADS_PER_CORE = 4;
/**
 * In a program, the store's event loop runs so many jobs by itself unless a thread is ready. Opening a store and a few
 * calls take fewer, and starting a thread would cost many times as much as all of them.
 */
const JOBS_BEFORE_THREAD = 16;
/** A thread holds one job at a time, so a larger heap would only be unused memory. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 4 };

export class DiskReaders implements DiskPort<LibrocksdbSnapshot> {
  private static pool: ThreadPool | undefined;
  private readonly pool: ThreadPool;
  private ownJobsLeft = isMainThread ? 0 : JOBS_BEFORE_THREAD;
  /** No job may be running. */
  readonly close: () => Promise<void>;
  private readonly threadsMax = Math.min(THREADS_MAX, THREADS_PER_CORE * usableCores(), threadsInMemory());

  constructor(private readonly database: NativeDatabase) {
    const { file } = database.api;
    DiskReaders.pool ??= new ThreadPool(() => {
      const program = new URL("./reader_thread.js", import.meta.url);
      return startWorker(program, { data: file, resourceLimits: RESOURCE_LIMITS });
    });
    this.pool = DiskReaders.pool;
    this.close = this.pool.share();
  }

  /** Beyond two, threads start one by one: each costs a tenth of a second, and the disk may turn out to be fast. */
  get jobsMax(): number {
    return Math.min(this.threadsMax, Math.max(2, this.pool.loaded + 1));
  }

  async read(job: readonly Asked<LibrocksdbSnapshot>[]): Promise<JobAnswers> {
    return answersOf(job, await this.fetch(encodeNeeds(job, ({ order }) => order.source.handle)));
  }

  async fetch(needs: Uint8Array): Promise<Frames> {
    const { pool } = this;
    const isOwn = !pool.hasReady && (pool.isBroken || this.ownJobsLeft-- > 0);
    // The caller may be in the middle of a read, which uses the same scratch block.
    const answers = await (isOwn ? setImmediate(undefined) : this.inThread(needs));
    return answers ?? answerJob(this.database, needs);
  }

  /** Resolves with undefined if the thread has ended. */
  private inThread(needs: Uint8Array): Promise<Frames | undefined> {
    return new Promise((resolve) => {
      const settle = (answers?: Frames): void => {
        thread.release();
        resolve(answers);
      };
      const thread = this.pool.take<Frames>({
        isBackground: false,
        holdsProcess: true,
        onMessage: settle,
        onEnd: () => settle(),
      });
      thread.post([this.database.db, this.database.path, needs] satisfies ReaderJob);
    });
  }
}
