/**
 * Passes the calls of an adapter to its client in their order, and only so many at once. Keyv makes one call for each
 * entry of setMany() or deleteMany(), so the program cannot pace them, and the client would refuse a part of a long
 * list. A call that waits here takes a fraction of the memory that it takes in the client.
 */
import { callAfter } from "../base/timers/index.js";
import { ADMISSION } from "../client/internal.js";

/** A client runs no more writes at once. */
export const CALLS_IN_FLIGHT_MAX = 1024;
/** If no call ends for so long, the running calls wait for something, such as a lost store, and stop counting. */
export const STALL_TIMEOUT_MS = 1000;

export class CallLimiter {
  private readonly running = new Set<Promise<unknown>>();
  /** Each is the function that begins a call. Invariant: calls wait only while `running` is full. */
  private readonly waiting = new Set<() => void>();
  /** Never reaches its end. A new iterator would step over all deleted calls again. */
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
    // Otherwise a store that is away for a few seconds would fill the client, which would refuse the next calls.
    if (ADMISSION.hasRoom("held")) this.running.clear();
    this.fill();
  }
}
