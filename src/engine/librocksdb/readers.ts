/**
 * The threads that wait for the disk in place of the event loop (../cold). They start when a job finds
 * none free, and end after a while without one.
 */
import { TikvError } from "../../base/index.js";
import { startWorker } from "../../base/os/index.js";
import type { Asked, DiskPort } from "../cold/fetcher.js";
import { decodeAnswers, encodeNeeds, type JobAnswers } from "../cold/need.js";
import { ThreadPool } from "../thread_pool.js";
import type { LentSnapshot } from "../types.js";
import type { LibrocksdbSnapshot } from "./snapshot.js";

/** The start data of a thread. */
type ReaderStart = Omit<LentSnapshot, "snapshot">;

const THREADS_MAX = 8;
/** A thread holds one job at a time, so a larger heap would only be unused memory. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 4 };

export class DiskReaders implements DiskPort<LibrocksdbSnapshot> {
  private readonly pool: ThreadPool;

  constructor(database: ReaderStart) {
    this.pool = new ThreadPool(() => {
      const program = new URL("./reader_thread.js", import.meta.url);
      return startWorker(program, { workerData: database, resourceLimits: RESOURCE_LIMITS });
    });
  }

  /** Beyond two, threads start one by one: each costs a tenth of a second, and the disk may turn out to be fast. */
  get jobsMax(): number {
    return Math.min(THREADS_MAX, Math.max(2, this.pool.loaded + 1));
  }

  read(job: readonly Asked<LibrocksdbSnapshot>[]): Promise<JobAnswers> {
    return new Promise((resolve, reject) => {
      const needs = encodeNeeds(job, ({ order }) => order.source.handle);
      const thread = this.pool.take<Uint8Array>({
        isBackground: false,
        holdsProcess: true,
        onMessage: (answers) => {
          thread.release();
          resolve(decodeAnswers(answers));
        },
        onEnd: (cause) => {
          thread.release();
          reject(
            new TikvError("KV:Engine:Engine", `a thread that reads the disk has failed: ${cause}`),
          );
        },
      });
      thread.post(needs);
    });
  }

  /** Ends the threads; no job may be running. */
  close(): Promise<void> {
    return this.pool.close();
  }
}
