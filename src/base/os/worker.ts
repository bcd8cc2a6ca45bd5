/** The one place that starts a thread. */
import { Worker, type WorkerOptions } from "node:worker_threads";
import { errorMessage, rethrowAssertion } from "../index.js";
import { flagOf, nodeOptionsText, ownNodeOptions } from "./node_options.js";
import { IS_NODE } from "./runtime.js";
import { FileClosingWorker } from "./thread_files.js";

/**
 * Starts a thread without the preloads and the command line of the program. Its `terminate` leaves no file
 * open. Do not rely on `resourceLimits` for a bound: V8's flags, such as --max-old-space-size, override them
 * in all threads.
 */
export function startWorker(program: URL, given: Pick<WorkerOptions, "resourceLimits" | "workerData"> = {}): Worker {
  for (let options = ownNodeOptions(process); ; ) {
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
