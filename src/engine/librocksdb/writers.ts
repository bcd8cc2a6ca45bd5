/**
 * The threads that write and sync for the databases of a program. In libuv's pool a write would wait behind all that
 * the program has queued there. A server has that pool to itself, and writes there.
 *
 * The engines of one event loop share these threads. Each has one write under way, so there are no more threads than
 * engines, and mostly one.
 */
import { setImmediate } from "node:timers/promises";
import { isMainThread } from "node:worker_threads";
import { TikvError } from "../../base/index.js";
import { startWorker } from "../../base/os/index.js";
import { helped } from "../thread_exit.js";
import { ThreadPool } from "../thread_pool.js";
import type { Librocksdb } from "./api.js";
import type { WriteCall } from "./writer_thread.js";

/** Opening a store takes fewer writes, so a program that only looks into one starts no thread. */
const WRITES_BEFORE_THREAD = 16;
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 1 };

export class Writers {
  private static threads: ThreadPool | undefined;
  private readonly threads: ThreadPool;
  private writes = 0;
  /** No call may be in flight. */
  readonly close: () => Promise<void>;

  constructor(private readonly api: Librocksdb) {
    Writers.threads ??= new ThreadPool(() => {
      const program = new URL("./writer_thread.js", import.meta.url);
      return startWorker(program, { workerData: api.file, resourceLimits: RESOURCE_LIMITS });
    });
    this.threads = Writers.threads;
    this.close = this.threads.share();
  }

  /** Resolves when the call has returned. Hot path. */
  run(call: WriteCall): Promise<void> {
    if (isMainThread) return this.inPool(call);
    return this.threads.hasReady ? this.inThread(call) : this.onEventLoop(call);
  }

  /**
   * A thread takes 50 ms to start, and in a shortage it does not start at all. Meanwhile the store's own event loop
   * makes the call, and reads wait for that one sync. The pool will not do even if it seems free: the program can fill
   * it at any moment, and a call in its queue cannot be taken back.
   */
  private async onEventLoop([name, ...args]: WriteCall): Promise<void> {
    if (++this.writes > WRITES_BEFORE_THREAD && !this.threads.isBroken) this.threads.prepare();
    // Writes that follow each other by promises alone would keep the loop from hearing that the thread is ready.
    await setImmediate();
    this.api[name](...args);
  }

  private inPool([name, ...args]: WriteCall): Promise<void> {
    return helped((resolve, reject) => {
      this.api[name].async(...args, (error) => (error === null ? resolve() : reject(error)));
    });
  }

  private inThread(call: WriteCall): Promise<void> {
    return new Promise((resolve, reject) => {
      const thread = this.threads.take({
        isBackground: false,
        holdsProcess: true,
        onMessage: () => {
          thread.release();
          resolve();
        },
        onEnd: (cause) => {
          thread.release();
          reject(new TikvError("KV:Engine:Engine", `the thread that writes has failed: ${cause}`));
        },
      });
      thread.post(call);
    });
  }
}
