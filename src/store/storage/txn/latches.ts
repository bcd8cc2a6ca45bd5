/** Runs commands under the latches of their keys; the rules are txn/latch.ts. */
import { assert } from "../../../base/index.js";
import { Latches, type LatchRequest, latchRequest } from "../../txn/index.js";

interface Waiter {
  readonly request: LatchRequest;
  readonly run: (release: () => void) => void;
}

export class LatchQueue {
  private readonly latches = new Latches();
  private readonly waiters = new Map<number, Waiter>();
  /** Commands that hold their latches and have not begun. */
  private readonly ready: (() => void)[] = [];
  private isDraining = false;
  private nextCommand = 1;

  /** Latches held by commands; 0 when nothing runs. */
  get held(): number {
    return this.latches.held;
  }

  /** Commands that wait for a latch. */
  get waiting(): number {
    return this.waiters.size;
  }

  /**
   * Calls `run` when the latches of `keys` are held, FIFO per key; in this call if all are free.
   * `run` must have `release` called once. The quotas of the callers bound how many wait.
   */
  take(keys: readonly Uint8Array[], run: (release: () => void) => void): void {
    this.advance(this.nextCommand++, { request: latchRequest(keys), run });
  }

  /**
   * Takes the latches of `keys` if all of them are free. Returns the function that releases them,
   * to be called once; undefined = nothing was taken.
   */
  tryTake(keys: readonly Uint8Array[]): (() => void) | undefined {
    const request = latchRequest(keys);
    if (!this.latches.isFree(request)) return undefined;
    const id = this.nextCommand++;
    this.latches.acquire(request, id);
    return () => this.release(id, request);
  }

  /** As `take` for one key, but right after the command that holds it and before all that wait. */
  takeNext(key: Uint8Array, run: (release: () => void) => void): void {
    const request = latchRequest([key]);
    const id = this.nextCommand++;
    if (this.latches.acquireNext(request, id)) this.begin(id, { request, run });
    else this.waiters.set(id, { request, run });
  }

  /** Runs a command under the latches of `keys`; they are released when its promise settles. */
  with<T>(keys: readonly Uint8Array[], command: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.take(keys, (release) => {
        command().finally(release).then(resolve, reject);
      });
    });
  }

  private advance(id: number, waiter: Waiter): void {
    if (this.latches.acquire(waiter.request, id)) this.begin(id, waiter);
    else this.waiters.set(id, waiter);
  }

  private begin(id: number, { request, run }: Waiter): void {
    this.ready.push(() => run(() => this.release(id, request)));
    this.drain();
  }

  private release(id: number, request: LatchRequest): void {
    for (const woken of this.latches.release(request, id)) {
      const next = this.waiters.get(woken);
      assert(next !== undefined, "a release wakes only commands that wait");
      this.waiters.delete(woken);
      this.advance(woken, next);
    }
  }

  /**
   * Begins commands in a loop, not by recursion: a command that ends at once wakes the next one in
   * here.
   */
  private drain(): void {
    if (this.isDraining) return;
    this.isDraining = true;
    try {
      for (let next = this.ready.shift(); next !== undefined; next = this.ready.shift()) next();
    } finally {
      this.isDraining = false;
    }
  }
}
