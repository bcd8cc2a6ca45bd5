/** What lock() takes and returns. */

/** Options of lock(). */
export interface AcquireOptions {
  /**
   * Number of seconds without a renewal after which another caller may acquire the lock.
   * @default 90
   */
  readonly ttlSeconds?: number | undefined;
  /** Aborts the wait for the lock. It has no effect on a lock that is already held. */
  readonly signal?: AbortSignal | undefined;
  /** Maximum time to wait, in ms. By default there is no limit. With 0, the lock is acquired only if it is free. */
  readonly timeoutMs?: number | undefined;
}

/** A lock that this client has acquired. It is renewed automatically until it is released or lost. */
export interface Lock extends AsyncDisposable {
  /** The fencing token, which is greater than the token of every earlier holder. */
  readonly token: bigint;
  /**
   * Aborts with a LockLostError when the lock is released or lost, before another caller can acquire the lock. Reading
   * this property checks the clock, so `lock.signal.aborted` is correct even immediately after a stall.
   */
  readonly signal: AbortSignal;
  /** Releases the lock to the next caller. It never throws, and a second call has no effect. */
  release(): Promise<void>;
}
