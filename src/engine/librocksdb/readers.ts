/**
 * The threads that wait for the disk in place of the event loop (../cold). They start when a job finds
 * none free, and end after a while without one. While none can start, the event loop reads by itself.
 */
import { threadsInMemory, usableCores } from "../../base/config/index.js";
import { startWorker } from "../../base/os/index.js";
import type { Asked, DiskPort } from "../cold/fetcher.js";
import { answersOf } from "../cold/job.js";
import { encodeNeeds, type Frames, type JobAnswers } from "../cold/need.js";
import { ThreadPool } from "../thread_pool.js";
import type { LentSnapshot } from "../types.js";
import { answerJob } from "./fetch_job.js";
import type { NativeDatabase } from "./native.js";
import type { LibrocksdbSnapshot } from "./snapshot.js";

/** The start data of a thread. */
type ReaderStart = Omit<LentSnapshot, "snapshot">;

const THREADS_MAX = 8;
/** They wait for the disk most of the time. */
const THREADS_PER_CORE = 4;
/** A thread holds one job at a time, so a larger heap would only be unused memory. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 4 };

export class DiskReaders implements DiskPort<LibrocksdbSnapshot> {
  private readonly pool: ThreadPool;

  private readonly threadsMax = Math.min(THREADS_MAX, THREADS_PER_CORE * usableCores(), threadsInMemory());

  constructor(private readonly database: NativeDatabase) {
    const start: ReaderStart = { library: database.api.file, db: database.db, path: database.path };
    this.pool = new ThreadPool(() => {
      const program = new URL("./reader_thread.js", import.meta.url);
      return startWorker(program, { workerData: start, resourceLimits: RESOURCE_LIMITS });
    });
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
    const answers = pool.isBroken && !pool.hasReady ? undefined : await this.inThread(needs);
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
      thread.post(needs);
    });
  }

  /** Ends the threads; no job may be running. */
  close(): Promise<void> {
    return this.pool.close();
  }
}
