/**
 * Ends a thread without losing file descriptors. Node closes the files, handles and streams that a terminated
 * thread has open. But if fs/promises is opening one at that moment, nobody ever learns its descriptor, and a
 * close that waits for the thread pool is cancelled. So the thread is first told to begin no such call, and is
 * terminated once those under way have ended.
 */
import { fileURLToPath } from "node:url";
import { setEnvironmentData, Worker, type WorkerOptions } from "node:worker_threads";

/** Words that a thread shares with its starter; thread_preload.cts is the other side. */
export interface ThreadFiles {
  /** The number of calls under way that open or close a file. */
  readonly calls: Int32Array;
  /** Once it is 1, such a call never returns. */
  readonly isEnding: Int32Array;
}

const KEY = "rutile.thread-files";
export type ThreadFilesKey = typeof KEY;

/** A thread whose code never yields ends none of its calls. */
const STUCK_MS = 10_000;

const sharedWord = (): Int32Array => new Int32Array(new SharedArrayBuffer(4));

/** Only for Node. `terminate` acts at once unless the thread is opening or closing a file. */
export class FileClosingWorker extends Worker {
  private readonly files: ThreadFiles;

  constructor(program: URL, options: WorkerOptions) {
    const files = { calls: sharedWord(), isEnding: sharedWord() };
    const preload = fileURLToPath(new URL("./thread_preload.cjs", import.meta.url));
    // A thread takes the data that is set when it is made.
    setEnvironmentData(KEY, files);
    super(program, { ...options, execArgv: ["--require", preload] });
    this.files = files;
    this.once("exit", () => {
      Atomics.store(files.calls, 0, 0);
      Atomics.notify(files.calls, 0);
    });
  }

  override async terminate(): Promise<number> {
    const { isEnding, calls } = this.files;
    Atomics.store(isEnding, 0, 1);
    // The wait does not keep the process alive.
    this.ref();
    for (let count = Atomics.load(calls, 0); count > 0; count = Atomics.load(calls, 0)) {
      if ((await Atomics.waitAsync(calls, 0, count, STUCK_MS).value) === "timed-out") break;
    }
    return super.terminate();
  }
}
