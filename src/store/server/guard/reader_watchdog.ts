/**
 * Ends clients that do not read. A client with too many unread bytes must take some of them in each
 * period of `timeoutMs`, or it is ended. One timer for all clients. Not here: which connections
 * (slow_readers.ts) and BatchCommands streams (server/batch/commands.ts) are watched, and above how
 * many unread bytes.
 */
import type { Timers } from "../../../base/index.js";
import { AwakeTimeouts } from "../../../base/timers/index.js";

/** Bytes that a client must take in `timeoutMs` to count as reading. */
const PROGRESS_MIN_BYTES = 64 * 1024;

export interface ReaderWatchdogOptions<T> {
  readonly timeoutMs: number;
  /** Returns how many bytes the client has taken in total. */
  readonly takenBytes: (reader: T) => number;
  /** Ends a reader that took too little; it is no longer watched. */
  readonly end: (reader: T) => void;
}

export class ReaderWatchdog<T> {
  private readonly options: ReaderWatchdogOptions<T>;
  /** For each reader, the value of `takenBytes` from which on it counts as reading. */
  private readonly watched = new Map<T, number>();
  private readonly timeouts: AwakeTimeouts<T>;

  constructor(options: ReaderWatchdogOptions<T>, timers?: Timers) {
    this.options = options;
    this.timeouts = new AwakeTimeouts(options.timeoutMs, (reader) => this.check(reader), timers);
  }

  /** Readers that are watched. */
  get size(): number {
    return this.watched.size;
  }

  /** Watches a reader from now on; has no effect if it is watched already. */
  watch(reader: T): void {
    if (!this.watched.has(reader)) this.expect(reader);
  }

  forget(reader: T): void {
    this.watched.delete(reader);
    this.timeouts.cancel(reader);
  }

  /** Watches no reader any more. */
  stop(): void {
    this.timeouts.cancelAll();
    this.watched.clear();
  }

  /** Gives the client `timeoutMs` to take the minimum. */
  private expect(reader: T): void {
    this.watched.set(reader, this.options.takenBytes(reader) + PROGRESS_MIN_BYTES);
    this.timeouts.start(reader);
  }

  private check(reader: T): void {
    if (this.options.takenBytes(reader) >= (this.watched.get(reader) as number)) {
      this.expect(reader);
      return;
    }
    this.watched.delete(reader);
    this.options.end(reader);
  }
}
