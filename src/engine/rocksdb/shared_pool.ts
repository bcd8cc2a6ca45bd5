/** libuv's pool of threads, which an embedded store shares with the hashes, compression and files of its program. */
import { access } from "node:fs";
import { devNull } from "node:os";

/** A write that takes this long is looked into, and so long a wait for the pool is worth a warning. */
const LATE_MS = 250;

export const POOL_WARNING =
  "writes are waiting for libuv's thread pool, whose threads are all busy, for example with the program's " +
  "password hashing, zlib or file system calls; install librocksdb, with which Rutile writes on its own " +
  "thread, or run fewer such calls at once than UV_THREADPOOL_SIZE (default 4)";

/** Resolves when the pool has begun all that was queued before. */
function poolRoundTrip(): Promise<void> {
  return new Promise((resolve) => access(devNull, () => resolve()));
}

/** Tells a write that waits for the pool from one that waits for the disk, which leaves the other threads free. */
export class PoolWatch {
  private isWriting = false;
  private isLooking = false;
  private readonly timer = setTimeout(() => this.look(), LATE_MS).unref();

  /** `onCrowded` is called at most once. */
  constructor(private readonly onCrowded: () => void) {}

  /** One write at a time. */
  async during(write: Promise<void>): Promise<void> {
    this.isWriting = true;
    this.timer.refresh();
    try {
      await write;
    } finally {
      this.isWriting = false;
    }
  }

  private look(): void {
    if (!this.isWriting || this.isLooking) return;
    this.isLooking = true;
    let isServed = false;
    // After a long turn the timer fires before answers are read, and an immediate after them.
    const judge = (): void => {
      if (isServed) this.isLooking = false;
      else this.onCrowded();
    };
    void poolRoundTrip().then(() => {
      isServed = true;
    });
    setTimeout(() => setImmediate(judge), LATE_MS).unref();
  }
}
