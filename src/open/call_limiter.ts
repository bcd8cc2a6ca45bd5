/**
 * Passes an adapter's calls to its client in order, with a limit on the calls in flight. Keyv makes one call for each
 * entry of setMany() or deleteMany(), so the program cannot pace them, and the client would refuse part of a long list.
 * A call that waits here takes a fraction of the memory that it would take in the client.
 */
import { callAfter } from "../base/timers/index.js";
import { ADMISSION } from "../client/internal.js";

/** A client does not run more writes than this concurrently. */
export const CALLS_IN_FLIGHT_MAX = 1024;
/**
 * If no call ends for this long, the calls in flight are presumably stalled, as by a lost store, and stop counting
 * towards the limit.
 */
export const STALL_TIMEOUT_MS = 1000;

export class CallLimiter {
  private readonly running = new Set<Promise<unknown>>();
  /** The functions that start the waiting calls. Invariant: calls wait only while `running` is full. */
  private readonly waiting = new Set<() => void>();
  /**
   * One iterator for the lifetime of the set; it is never exhausted. A new iterator would step over all deleted entries
   * again.
   */
  private readonly heads = this.waiting.values();
  private cancel: (() => void) | undefined;

  constructor(private readonly after: (ms: number, then: () => void) => () => void = callAfter) {}

  /** `call` keeps `dataBytes` alive, and must not throw before it returns. Throws TooManyPending. */
  run<T>(call: () => Promise<T>, dataBytes = 0): Promise<T> {
    if (this.running.size < CALLS_IN_FLIGHT_MAX) return this.begin(call);
    const leave = ADMISSION.enter("held", 0, dataBytes);
    return new Promise((resolve) => {
      this.waiting.add(() => {
        leave();
        resolve(this.begin(call));
      });
      if (this.waiting.size === 1) this.fill();
    });
  }

  private begin<T>(call: () => Promise<T>): Promise<T> {
    const result = call();
    this.running.add(result);
    return result.finally(() => {
      this.running.delete(result);
      this.fill();
    });
  }

  private fill(): void {
    while (this.waiting.size > 0 && this.running.size < CALLS_IN_FLIGHT_MAX) {
      const begin = this.heads.next().value as () => void;
      this.waiting.delete(begin);
      begin();
    }
    this.cancel?.();
    this.cancel = this.waiting.size === 0 ? undefined : this.after(STALL_TIMEOUT_MS, () => this.forgetRunning());
  }

  private forgetRunning(): void {
    // Without this check, an outage of a few seconds would fill the client, which would then refuse further calls.
    if (ADMISSION.hasRoom("held")) this.running.clear();
    this.fill();
  }
}
