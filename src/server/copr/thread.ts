/**
 * A thread of the coprocessor: runs long requests on data that the store lends, one at a time. It knows
 * nothing of Regions and locks in memory: the store has checked them before.
 */
import { assert, errorMessage } from "../../base/index.js";
import { loadKernels } from "../../kernel/index.js";
import { openKernelScan, openVersionScan, type ReadError, Statistics } from "../../mvcc/index.js";
import { coprocessor } from "../../pb/index.js";
import type { LentRanges, ReadCosts } from "../../storage/index.js";
import {
  openLentRegion,
  RangePairs,
  RangeReadError,
  serveTasks,
  TxnSnapshot,
} from "../../storage/read/internal.js";
import { type JobResult, jobOf, RefusedRequest } from "./jobs.js";
import { rangesOf } from "./requests.js";

export interface ThreadTask extends Omit<LentRanges, "release"> {
  /** An encoded coprocessor.Request. */
  readonly request: Uint8Array;
  readonly fillCache: boolean;
  /** Milliseconds that the client still waits. */
  readonly leftMs: number;
}

export type ThreadAnswer = { readonly costs: ReadCosts; readonly processMs: number } & (
  | { readonly result: JobResult }
  | { readonly readError: ReadError }
  /** Why the request cannot run. */
  | { readonly refused: string }
  /** The client has gone, or the store stops. */
  | { readonly isLate: true }
  | { readonly isTooLarge: true }
  /** A fault of the program, with its stack for the log. */
  | { readonly failure: string }
);

const clock = { nowMs: () => Date.now(), monotonicMs: () => performance.now() };
const openScan = openKernelScan(loadKernels(), openVersionScan);

function run(task: ThreadTask, mustStop: () => boolean): ThreadAnswer {
  const startMs = clock.monotonicMs();
  const statistics = new Statistics();
  const region = openLentRegion(task.region);
  const source = { snapshot: new TxnSnapshot(region, task.fillCache), statistics };
  let pairs: RangePairs | undefined;
  const answer = (outcome: object): ThreadAnswer => {
    const { lock, write, default: values, processedSize } = statistics;
    const costs = { lock, write, default: values, processedSize };
    return { ...outcome, costs, processMs: clock.monotonicMs() - startMs } as ThreadAnswer;
  };
  try {
    const request = coprocessor.Request.decode(task.request);
    const ranges = rangesOf(request.ranges);
    const job = jobOf(request, clock)(
      (options) => {
        pairs = new RangePairs(source, task.point, ranges, options, openScan);
        return pairs;
      },
      () => task.dataVersion,
    );
    for (;;) {
      const isDone = job.step();
      if (job.bytes > task.bytesMax) return answer({ isTooLarge: true });
      if (isDone) break;
      const isLate = clock.monotonicMs() - startMs > task.leftMs || mustStop();
      if (isLate) return answer({ isLate });
    }
    assert(pairs !== undefined, "a long request reads data");
    return answer({ result: job.result(pairs) });
  } catch (error) {
    if (error instanceof RangeReadError) return answer({ readError: error.reason });
    if (error instanceof RefusedRequest) return answer({ refused: error.message });
    return answer({ failure: (error instanceof Error && error.stack) || errorMessage(error) });
  } finally {
    pairs?.close();
    region.close();
  }
}

serveTasks(run);
