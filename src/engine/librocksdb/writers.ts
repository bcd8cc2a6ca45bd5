/**
 * The threads that write and sync for the databases of a program. In libuv's pool a write would wait behind all that
 * the program has queued there, and on the event loop a disk that hangs would stop every database. A server has that
 * pool to itself, and writes there.
 *
 * The engines of one event loop share these threads. Each engine has one write in flight, which bounds both the threads
 * and the calls that wait for one. The first thread stays, so that no call after a pause has to start one.
 */
import { isMainThread } from "node:worker_threads";
import { TikvError } from "../../base/index.js";
import { guardExit, startWorker } from "../../base/os/index.js";
import { helped } from "../thread_exit.js";
import { ThreadPool } from "../thread_pool.js";
import type { Librocksdb } from "./api.js";
import type { WriteCall } from "./writer_thread.js";

/** A further thread starts if calls are waiting so long after one began to. A start takes about as long. */
const PATIENCE_MS = 50;
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 1 };

export interface Writers {
  /** Resolves when the call has returned. Hot path. */
  run(call: WriteCall): Promise<void>;
  /** See ThreadPool. Call it before a database counts as closed, or its opening as failed. */
  settle(): Promise<void>;
}

interface Waiting {
  readonly call: WriteCall;
  resolve(): void;
  reject(error: Error): void;
}

let shared: Writers | undefined;

/** Returns the writers of this event loop. The first call starts their thread. */
export function writersOf(api: Librocksdb): Writers {
  shared ??= isMainThread ? { run: (call) => inPool(api, call), settle: async () => {} } : new WriterThreads(api);
  return shared;
}

function inPool(api: Librocksdb, [name, ...args]: WriteCall): Promise<void> {
  return helped((resolve, reject) => {
    api[name].async(...args, (error) => (error === null ? resolve() : reject(error)));
  });
}

class WriterThreads implements Writers {
  private readonly threads: ThreadPool;
  /** In the order of their arrival. */
  private readonly waiting: Waiting[] = [];
  /** It runs while calls wait, and so keeps the process alive for them. */
  private patience: NodeJS.Timeout | undefined;

  constructor(private readonly api: Librocksdb) {
    const program = new URL("./writer_thread.js", import.meta.url);
    const start = () => startWorker(program, { data: api.file, resourceLimits: RESOURCE_LIMITS });
    this.threads = new ThreadPool(start, { keepsOne: true, onReady: () => this.serve() });
    guardExit();
    this.threads.prepare();
  }

  run(call: WriteCall): Promise<void> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ call, resolve, reject });
      this.serve();
    });
  }

  settle(): Promise<void> {
    return this.threads.settle();
  }

  private serve(): void {
    const { threads, waiting } = this;
    while (waiting.length > 0 && threads.hasReady) this.inThread(waiting.shift() as Waiting);
    // While no thread can start, libuv's pool is the only other place off the event loop.
    if (waiting.length > 0 && threads.isBroken)
      for (const { call, resolve, reject } of waiting.splice(0)) inPool(this.api, call).then(resolve, reject);
    if (waiting.length > 0) this.patience ??= setTimeout(this.addThread, PATIENCE_MS);
  }

  private readonly addThread = (): void => {
    this.patience = undefined;
    if (this.waiting.length > 0 && !this.threads.isBroken) this.threads.prepare();
    this.serve();
  };

  private inThread({ call, resolve, reject }: Waiting): void {
    const thread = this.threads.take({
      isBackground: false,
      holdsProcess: true,
      onMessage: () => {
        thread.release();
        resolve();
        this.serve();
      },
      onEnd: (cause) => {
        thread.release();
        reject(new TikvError("KV:Engine:Engine", `the thread that writes has failed: ${cause}`));
      },
    });
    thread.post(call);
  }
}
