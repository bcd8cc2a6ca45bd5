/** The program of a thread that works on one request, and makes each part of the answer when it is asked. */
import { starter } from "../../base/os/index.js";
import { type DiagnosticsTask, InvalidTask, type ThreadReply } from "./tasks.js";

async function* partsOf(task: DiagnosticsTask): AsyncGenerator<unknown, undefined> {
  if (task.kind === "log") yield* (await import("./search_log.js")).searchLog(task);
  else yield await (await import("./server_info.js")).serverInfo(task);
}

const { data, port } = starter<DiagnosticsTask>();
const parts = partsOf(data);

async function reply(): Promise<ThreadReply<unknown>> {
  try {
    return { part: (await parts.next()).value };
  } catch (error) {
    if (error instanceof InvalidTask) return { invalid: error.message };
    throw error;
  }
}

port.on("message", async () => port.postMessage(await reply()));
