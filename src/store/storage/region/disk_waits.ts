/**
 * Lets requests wait for the disk (engine/cold): within their deadlines, and within a bound on their
 * number. A request keeps its snapshot meanwhile. So the lease, max_ts and the locks in memory, which
 * were checked for that snapshot, need no second check.
 */
import { type Clock, err, rethrowAssertion, type Timers } from "../../../base/index.js";
import { attempt, type MayBeCold, type Miss, repeatAndClose } from "../../../engine/index.js";
import { CLOSING, type RegionError, serverIsBusy } from "../../../format/region/index.js";
import { DEADLINE_EXCEEDED } from "../errors.js";
import type { StorageMetrics } from "../metrics.js";
import type { RequestContext } from "../request.js";

/** Why a request waits no longer. Raw and transactional requests can both answer with it. */
export interface DiskFailure {
  readonly ok: false;
  readonly error: { readonly type: "region"; readonly error: RegionError };
}

/** Resolves when the read may run again, or with the reason why it may not. */
export type DiskWait = Promise<DiskFailure | undefined>;

type Closable = MayBeCold & { close(): void };

/** Most waits at a time; further requests that miss get ServerIsBusy. */
const DISK_WAITS_MAX = 4096;
/** The longest wait for one fetch, also of a request without a deadline. */
const WAIT_MAX_MS = 60_000;
/** A request that could be answered at once should not share a wait that is longer than this. */
const SHORT_WAIT_MS = 20;

/**
 * After this time each get of a group goes on alone, with its own deadline. That doubles their cost, so a
 * store that is merely busy must not reach it.
 */
export const GROUP_WAIT = { maxExecutionMs: 250 };

const failure = (error: RegionError): DiskFailure => err({ type: "region", error });
const TOO_MANY = failure(serverIsBusy("too many reads wait for the disk", "scheduler is busy"));
const TOO_SLOW = failure(serverIsBusy("the disk has not answered a read by its deadline", DEADLINE_EXCEEDED));

export class DiskWaits {
  /** Whether the last wait was long. */
  isSlow = false;
  /** The functions that end the waits. */
  private readonly waits = new Set<(failure: DiskFailure) => void>();
  private closed = false;

  constructor(
    private readonly deps: {
      readonly clock: Clock;
      readonly timers: Timers;
      readonly metrics: Pick<StorageMetrics, "observeDiskWait">;
    },
  ) {}

  get running(): number {
    return this.waits.size;
  }

  /** Returns the deadline of a request that begins now, by the monotonic clock. */
  deadlineOf({ maxExecutionMs = 0 }: Pick<RequestContext, "maxExecutionMs">): number {
    return maxExecutionMs > 0 ? this.deps.clock.monotonicMs() + maxExecutionMs : Number.POSITIVE_INFINITY;
  }

  /** Fetches what was missed. The snapshot must stay open until the wait has ended. */
  wait(miss: Miss, deadlineMs: number): DiskWait {
    const { clock, metrics, timers } = this.deps;
    const startedMs = clock.monotonicMs();
    if (this.closed) return Promise.resolve(failure(CLOSING));
    if (this.waits.size >= DISK_WAITS_MAX) return Promise.resolve(TOO_MANY);
    if (startedMs >= deadlineMs) return Promise.resolve(TOO_SLOW);
    return new Promise((resolve) => {
      const end = (failure?: DiskFailure): void => {
        if (!this.waits.delete(end)) return;
        cancel();
        const waitedMs = clock.monotonicMs() - startedMs;
        this.isSlow = waitedMs > SHORT_WAIT_MS;
        metrics.observeDiskWait(waitedMs);
        resolve(failure);
      };
      const cancel = timers.after(Math.ceil(Math.min(deadlineMs - startedMs, WAIT_MAX_MS)), () => end(TOO_SLOW));
      this.waits.add(end);
      miss.fetch().then(
        () => end(),
        (error: unknown) => {
          rethrowAssertion(error);
          end(failure(CLOSING));
        },
      );
    });
  }

  /** Attempts `read` until it misses nothing, then closes the snapshot. A promise only if it has to wait. */
  read<T>(snapshot: Closable, deadlineMs: number, read: () => T, ahead?: number): T | Promise<T | DiskFailure> {
    return this.repeat(snapshot, deadlineMs, () => attempt(snapshot, read, ahead));
  }

  /** Like `read`, for a caller that makes the attempts itself. */
  repeat<T>(snapshot: Closable, deadlineMs: number, run: () => T | Miss): T | Promise<T | DiskFailure> {
    return repeatAndClose(snapshot, run, (miss) => this.wait(miss, deadlineMs));
  }

  /** Ends all waits, and refuses later ones. */
  close(): void {
    this.closed = true;
    for (const end of this.waits) end(failure(CLOSING));
  }
}
