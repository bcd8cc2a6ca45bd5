/** The one place that starts a thread. */
import { MessageChannel, type ResourceLimits, Worker, type WorkerOptions } from "node:worker_threads";
import { errorMessage, rethrowAssertion } from "../index.js";
import { flagOf, nodeOptionsText, ownNodeOptions } from "./node_options.js";
import { IS_NODE } from "./runtime.js";
import { FileClosingWorker } from "./thread_files.js";
import { Thread, type ThreadStart } from "./thread_port.js";

export interface ThreadOptions {
  /** The thread finds a copy in `starter()`. */
  readonly data?: unknown;
  readonly resourceLimits?: ResourceLimits;
}

/**
 * Starts a thread without the preloads and the command line of the program. Its `terminate` leaves no file
 * open. Do not rely on `resourceLimits` for a bound: V8's flags, such as --max-old-space-size, override them
 * in all threads.
 */
export function startWorker<Message>(program: URL, { data, ...limits }: ThreadOptions = {}): Thread<Message> {
  const { port1, port2: port } = new MessageChannel();
  try {
    const workerData: ThreadStart<unknown> = { port, data };
    return new Thread(newWorker(program, { workerData, transferList: [port], ...limits }), port1);
  } catch (error) {
    port1.close();
    throw error;
  }
}

function newWorker(program: URL, given: WorkerOptions): Worker {
  for (let options = ownNodeOptions(process); ;) {
    const NODE_OPTIONS = nodeOptionsText(options);
    const isInherited = NODE_OPTIONS === (process.env.NODE_OPTIONS ?? "");
    const variables = isInherited ? {} : { env: { ...process.env, NODE_OPTIONS } };
    try {
      const all = { execArgv: [], ...variables, ...given };
      return IS_NODE ? new FileClosingWorker(program, all) : new Worker(program, all);
    } catch (error) {
      rethrowAssertion(error);
      if ((error as NodeJS.ErrnoException).code !== "ERR_WORKER_INVALID_EXEC_ARGV") throw error;
      // Node refuses options of the whole process, such as --title, which hold for the thread anyway.
      // They differ by version, and only this error names them.
      const named = errorMessage(error).split(/[ =,]/);
      const others = options.filter((option) => !named.includes(flagOf(option)));
      if (others.length === options.length) throw error;
      options = others;
    }
  }
}
