/**
 * Lets a request that has met the lock of a finishing commit wait for the end of that lock. Its client would sleep for
 * longer than the commit takes, and ask for a status that nobody needs.
 */
import { type Clock, COMMIT_WAIT_MS, equalBytes, latin1, type Result, type Timers } from "../../../base/index.js";
import { keyFromRaw, LOCK_TYPE } from "../../../format/codec/index.js";
import type { LockInfo, TxnError } from "../../txn/index.js";
import type { TxnStorageError } from "../request.js";
import type { CommitDelay } from "./commit_delay.js";

/** Further requests get the lock at once. */
const WAITERS_MAX = 4096;

/** No reader can push such a lock above its timestamp, and its transaction waits for nothing but its other stores. */
export function isFinishing({ lock }: LockInfo): boolean {
  if (lock.type === LOCK_TYPE.pessimistic || lock.type === LOCK_TYPE.shared) return false;
  return lock.useOnePc || lock.useAsyncCommit || lock.minCommitTs === 0n;
}

/** Returns the lock of a finishing commit, if one has stopped a read of one key or of several. */
export function finishingIn(
  reply: Result<object | readonly (object | { readonly error: TxnError })[], TxnStorageError>,
): LockInfo | undefined {
  const lockOf = (error: TxnError): LockInfo | undefined =>
    error.kind === "keyIsLocked" && isFinishing(error.lock) ? error.lock : undefined;
  if (!reply.ok) return reply.error.type === "txn" ? lockOf(reply.error.error) : undefined;
  if ("length" in reply.value) for (const pair of reply.value) if ("error" in pair) return lockOf(pair.error);
  return undefined;
}

export class CommitWaits {
  /** By encoded key: how to wake each, and whether it has met a tentative guard. */
  private readonly waiters = new Map<string, Map<() => void, boolean>>();
  private count = 0;

  constructor(
    private readonly deps: { readonly clock: Clock; readonly timers: Timers },
    private readonly delay: Pick<CommitDelay, "onContention">,
  ) {}

  /** Returns the reply of `run`. While `lockIn` finds a lock in it, `run` is repeated after each write of that key. */
  around<R>(run: () => R | Promise<R>, lockIn: (reply: R) => LockInfo | undefined): R | Promise<R> {
    const first = run();
    if (first instanceof Promise)
      return first.then((reply: R) => (lockIn(reply) ? this.repeat(run, lockIn, reply) : reply));
    return lockIn(first) ? this.repeat(run, lockIn, first) : first;
  }

  /** Call it when a write of encoded keys has ended. Hot path. */
  onWritten(keys: readonly Uint8Array[]): void {
    if (this.count === 0) return;
    for (const key of keys) for (const wake of this.waiters.get(latin1(key))?.keys() ?? []) wake();
  }

  /**
   * Call it when tentative guards are gone, whether or not their keys were written. It wakes nobody else: two adds
   * that wait for one lock would wake each other with each attempt.
   */
  onUnguarded(keys: readonly Uint8Array[]): void {
    if (this.count === 0) return;
    for (const key of keys)
      for (const [wake, isTentative] of this.waiters.get(latin1(key)) ?? []) if (isTentative) wake();
  }

  private async repeat<R>(run: () => R | Promise<R>, lockIn: (reply: R) => LockInfo | undefined, first: R): Promise<R> {
    const { clock } = this.deps;
    const deadlineMs = clock.monotonicMs() + COMMIT_WAIT_MS;
    let reply = first;
    for (let met = lockIn(reply); met !== undefined; met = lockIn(reply)) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0 || this.count >= WAITERS_MAX) break;
      // The key is watched before the run, because the lock may end while that waits for the disk.
      const { wake, woken } = this.watch(met, leftMs);
      try {
        this.delay.onContention();
        reply = await run();
        const again = lockIn(reply);
        if (again?.lock.startTs === met.lock.startTs && equalBytes(again.key, met.key)) await woken;
      } finally {
        wake();
      }
    }
    return reply;
  }

  private watch({ key, lock }: LockInfo, ms: number): { wake: () => void; woken: Promise<void> } {
    const name = latin1(keyFromRaw(key));
    const all = this.waiters.get(name) ?? new Map();
    let resolve = (): void => {};
    const wake = (): void => {
      if (!all.delete(wake)) return;
      if (all.size === 0) this.waiters.delete(name);
      this.count--;
      cancel();
      resolve();
    };
    const cancel = this.deps.timers.after(Math.ceil(ms), wake);
    this.waiters.set(name, all.set(wake, lock.isTentative === true));
    this.count++;
    return {
      wake,
      woken: new Promise((done) => {
        resolve = done;
      }),
    };
  }
}
