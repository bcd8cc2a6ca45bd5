/** What lock() takes and returns. */

/** Options of lock(). */
export interface AcquireOptions {
  /**
   * Seconds without a renewal after which another may take the lock.
   * @default 90
   */
  readonly ttlSeconds?: number | undefined;
  /** Ends the wait. It has no effect on a lock that is held. */
  readonly signal?: AbortSignal | undefined;
  /** Longest wait, ms; by default there is no limit. With 0, the lock is taken only if it is free. */
  readonly timeoutMs?: number | undefined;
}

/** A lock that this client has taken. It renews itself until it is released or lost. */
export interface Lock extends AsyncDisposable {
  /** The fencing token: greater than that of every earlier holder. */
  readonly token: bigint;
  /**
   * Aborts with a LockLostError when the lock is released or lost, before another can have it. Reading
   * this property looks at the clock, so `lock.signal.aborted` is right even just after a stall.
   */
  readonly signal: AbortSignal;
  /** Passes the lock on. It never throws, and a second call changes nothing. */
  release(): Promise<void>;
}
