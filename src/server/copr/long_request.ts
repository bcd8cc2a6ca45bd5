/** Long requests of the coprocessor: a thread reads the data that the store lends it. */
import { assert } from "../../base/index.js";
import { Statistics } from "../../mvcc/index.js";
import { coprocessor } from "../../pb/index.js";
import { serverIsBusy } from "../../region/index.js";
import {
  type LentRanges,
  type RangesRequest,
  ReadThreads,
  spareThreads,
  ThreadsBusy,
  type TxnContext,
  type TxnReply,
} from "../../storage/index.js";
import type { TxnCall } from "../txn/rpc.js";
import type { JobResult } from "./jobs.js";
import type { ThreadAnswer, ThreadTask } from "./thread.js";

export type CoprThreads = ReadThreads<ThreadTask, ThreadAnswer>;

export function coprThreads(): CoprThreads {
  return new ReadThreads(new URL("./thread.js", import.meta.url), spareThreads());
}

function busy(message: string, reason: string): TxnReply<JobResult> {
  return { ok: false, error: { type: "region", error: serverIsBusy(message, reason) } };
}

/**
 * Runs a request in a thread. Undefined: the event loop must, since the engine cannot lend its data, or
 * the result is too large, which the read pool then tells.
 */
export async function runInThread(
  threads: CoprThreads,
  call: TxnCall,
  ctx: TxnContext,
  ranges: RangesRequest,
  request: coprocessor.Request,
): Promise<TxnReply<JobResult> | undefined> {
  const lent = await call.storage.lendRanges(ctx, ranges, call.details);
  if (!lent.ok) return lent;
  if (lent.value === undefined) {
    threads.canRun = false;
    return undefined;
  }
  const read = new Statistics();
  try {
    const answer = await threads.run(taskOf(lent.value, ctx, request), ctx.caller);
    read.add(Object.assign(new Statistics(), answer.costs));
    call.details.processMs += answer.processMs;
    call.details.statistics.add(read);
    return replyOf(answer);
  } catch (error) {
    if (error instanceof ThreadsBusy) {
      return busy("Coprocessor task canceled due to exceeding max pending tasks", error.message);
    }
    throw error;
  } finally {
    lent.value.release(read);
  }
}

function taskOf(
  { bytesMax, dataVersion, point, region }: LentRanges,
  ctx: TxnContext,
  request: coprocessor.Request,
) {
  return {
    ...{ bytesMax, dataVersion, point, region },
    request: coprocessor.Request.encode(request).finish(),
    fillCache: ctx.fillCache,
    leftMs: ctx.maxExecutionMs,
  };
}

function replyOf(answer: ThreadAnswer): TxnReply<JobResult> | undefined {
  if ("isTooLarge" in answer) return undefined;
  if ("result" in answer) return { ok: true, value: answer.result };
  if ("readError" in answer) {
    // Storage asks PD for the time when it meets this in a read of its own.
    if (answer.readError.kind === "needsTimestamp") return undefined;
    return { ok: false, error: { type: "txn", error: answer.readError } };
  }
  if ("refused" in answer) {
    const error = { kind: "invalidRequest", message: answer.refused } as const;
    return { ok: false, error: { type: "txn", error } };
  }
  if ("isLate" in answer) {
    const text = "Coprocessor task terminated due to exceeding the deadline";
    return busy(text, "deadline is exceeded");
  }
  assert("failure" in answer, "an answer has an outcome");
  throw new Error(`a thread of the coprocessor failed: ${answer.failure}`);
}
