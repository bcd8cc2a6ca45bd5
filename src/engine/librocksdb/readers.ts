/**
 * The threads that wait for the disk in place of the event loop (../cold). They start when a job finds
 * none free, and end after a while without one.
 */

import type { Worker } from "node:worker_threads";
import { errorMessage, TikvError } from "../../base/index.js";
import { startWorker } from "../../host/index.js";
import type { Asked, DiskPort } from "../cold/fetcher.js";
import { decodeAnswers, encodeNeeds, type JobAnswers } from "../cold/need.js";
import { helped } from "../thread_exit.js";
import type { LentSnapshot } from "../types.js";
import type { LibrocksdbSnapshot } from "./snapshot.js";

/** The start data of a thread. */
type ReaderStart = Omit<LentSnapshot, "snapshot">;

const THREADS_MAX = 8;
const IDLE_MS = 30_000;
/** A thread holds one job at a time, so a larger heap would only be unused memory. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 4 };

interface Reader {
  readonly worker: Worker;
  readonly idle: NodeJS.Timeout;
  hasAnswered: boolean;
  job: { resolve(answers: JobAnswers): void; reject(error: Error): void } | undefined;
}

export class DiskReaders implements DiskPort<LibrocksdbSnapshot> {
  private readers: Reader[] = [];

  constructor(private readonly database: ReaderStart) {}

  /** Beyond two, threads start one by one: each costs a tenth of a second, and the disk may turn out to be fast. */
  get jobsMax(): number {
    const proven = this.readers.filter(({ hasAnswered }) => hasAnswered).length;
    return Math.min(THREADS_MAX, Math.max(2, proven + 1));
  }

  read(job: readonly Asked<LibrocksdbSnapshot>[]): Promise<JobAnswers> {
    return helped((resolve, reject) => {
      const needs = encodeNeeds(job, ({ order }) => order.source.handle);
      const reader = this.readers.find(({ job }) => job === undefined) ?? this.start();
      reader.job = { resolve, reject };
      reader.worker.ref();
      reader.worker.postMessage(needs);
    });
  }

  /** Ends the threads; no job may be running. */
  async close(): Promise<void> {
    await Promise.all(this.readers.map((reader) => this.end(reader)));
  }

  private start(): Reader {
    const url = new URL("./reader_thread.js", import.meta.url);
    const worker = startWorker(url, {
      workerData: this.database,
      resourceLimits: RESOURCE_LIMITS,
    });
    const idle = setTimeout(
      () => void (reader.job === undefined && this.end(reader)),
      IDLE_MS,
    ).unref();
    const reader: Reader = { worker, idle, hasAnswered: false, job: undefined };
    worker.on("message", (answers: Uint8Array) => {
      reader.job?.resolve(decodeAnswers(answers));
      reader.job = undefined;
      reader.hasAnswered = true;
      worker.unref();
      idle.refresh();
    });
    worker.on("error", (cause: unknown) => {
      const text = `a thread that reads the disk has failed: ${errorMessage(cause)}`;
      void this.end(reader).then(() =>
        reader.job?.reject(new TikvError("KV:Engine:Engine", text, { cause })),
      );
    });
    this.readers.push(reader);
    return reader;
  }

  private async end(reader: Reader): Promise<void> {
    this.readers = this.readers.filter((other) => other !== reader);
    clearTimeout(reader.idle);
    await reader.worker.terminate();
  }
}
