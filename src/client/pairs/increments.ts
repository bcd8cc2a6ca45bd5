/**
 * The waiting increments of one key. They share their writes, but each keeps its own timeout. A write may take as long
 * as the longest timeout allows, and the other calls fail when theirs expires. One timer serves all.
 */
import { graceMs } from "../../base/timers/index.js";
import type { ClientTime } from "../ports.js";
import type { Backoffer } from "../region/backoff.js";
import type { Addend } from "./sums.js";

export interface Increment extends Addend {
  readonly op: Backoffer;
}

/**
 * The timer fires this much late, so that calls made together fail with their write's error, which is more informative.
 */
const LATE_MS = 50;

export class Increments {
  readonly #time: ClientTime;
  readonly #errorOf: (end: unknown) => unknown;
  /** In the order of their calls. */
  readonly #calls = new Set<Increment>();
  #timer: { readonly dueMs: number; readonly cancel: () => void } | undefined;
  #writeOp: Backoffer | undefined;

  /** `errorOf` maps the error that ends a call's operation, such as Timeout, to the error that the call throws. */
  constructor(time: ClientTime, errorOf = (end: unknown): unknown => end) {
    this.#time = time;
    this.#errorOf = errorOf;
  }

  get size(): number {
    return this.#calls.size;
  }

  add(call: Increment): void {
    this.#calls.add(call);
    this.#wakeAt(call.op.deadlineMs + LATE_MS);
  }

  /** Rejects the calls that have timed out or were aborted, and returns the others. */
  living(): Increment[] {
    for (const call of this.#calls) {
      try {
        call.op.check();
      } catch (end) {
        // Assertions: the call is rejected with it.
        this.remove([call]);
        call.reject(this.#errorOf(end));
      }
    }
    return [...this.#calls];
  }

  /** Records the operation of the write that is starting. */
  onWrite(op: Backoffer): void {
    this.#writeOp = op;
  }

  /** Removes calls that are being resolved or rejected. */
  remove(calls: Iterable<Increment> = this.#calls): void {
    for (const call of calls) this.#calls.delete(call);
    if (this.#calls.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  fail(error: unknown, calls: Iterable<Increment> = this.#calls): void {
    for (const { reject } of calls) reject(error);
    this.remove(calls);
  }

  #wakeAt(dueMs: number): void {
    if (dueMs >= (this.#timer?.dueMs ?? Infinity)) return;
    this.#timer?.cancel();
    const delayMs = Math.max(LATE_MS, Math.ceil(dueMs - this.#time.nowMs()));
    // After a stall of this process, the response may be waiting in a socket.
    const onDue = (): void => {
      const waitMs = graceMs(this.#time.nowMs() - dueMs + LATE_MS);
      this.#timer = { dueMs, cancel: this.#time.after(waitMs, () => this.#wake()) };
    };
    this.#timer = { dueMs, cancel: this.#time.after(delayMs, onDue) };
  }

  #wake(): void {
    this.#timer = undefined;
    // If the write itself has timed out, it is about to report its outcome, so leave the calls to it.
    const calls = this.#writeOp?.leftMs() === 0 ? [...this.#calls] : this.living();
    this.#wakeAt(calls.reduce((ms, { op }) => Math.min(ms, op.deadlineMs), Infinity) + LATE_MS);
  }
}
