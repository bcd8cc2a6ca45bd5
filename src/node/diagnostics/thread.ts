/** The program of a thread that works on one request, and makes each part of the answer when it is asked. */
import { parentPort, workerData } from "node:worker_threads";
import { type DiagnosticsTask, InvalidTask, type ThreadReply } from "./tasks.js";

async function* partsOf(task: DiagnosticsTask): AsyncGenerator<unknown, undefined> {
  if (task.kind === "log") yield* (await import("./search_log.js")).searchLog(task);
  else yield await (await import("./server_info.js")).serverInfo(task);
}

const parts = partsOf(workerData as DiagnosticsTask);

async function reply(): Promise<ThreadReply<unknown>> {
  try {
    return { part: (await parts.next()).value };
  } catch (error) {
    if (error instanceof InvalidTask) return { invalid: error.message };
    throw error;
  }
}

parentPort?.on("message", async () => parentPort?.postMessage(await reply()));
