/**
 * Lets a request that has met the lock of a finishing commit wait for the end of that lock. Its client would sleep for
 * longer than the commit takes, and ask for a status that nobody needs.
 */
import { type Clock, equalBytes, latin1, type Timers } from "../../../base/index.js";
import { keyFromRaw, LOCK_TYPE } from "../../../format/codec/index.js";
import type { LockInfo } from "../../txn/index.js";

/** After this time the writer may be dead, and the request's client has to resolve the lock. */
const COMMIT_WAIT_MS = 100;
/** Further requests get the lock at once. */
const WAITERS_MAX = 4096;

/** No reader can push such a lock above its timestamp, and its transaction waits for nothing but its other stores. */
export function isFinishing({ lock }: LockInfo): boolean {
  if (lock.type === LOCK_TYPE.pessimistic || lock.type === LOCK_TYPE.shared) return false;
  return lock.useOnePc || lock.useAsyncCommit || lock.minCommitTs === 0n;
}

export class CommitWaits {
  /** By encoded key. */
  private readonly waiters = new Map<string, Set<() => void>>();
  private count = 0;

  /** `onWait` gets the transaction that is waited for. */
  constructor(
    private readonly deps: { readonly clock: Clock; readonly timers: Timers },
    private readonly onWait: (startTs: bigint) => void,
  ) {}

  /** Returns the reply of `run`. While `lockIn` finds a lock in it, `run` is repeated after each write of that key. */
  around<R>(
    run: () => R | Promise<R>,
    lockIn: (reply: R) => LockInfo | undefined,
    waitMs = COMMIT_WAIT_MS,
  ): R | Promise<R> {
    const first = run();
    if (first instanceof Promise)
      return first.then((reply: R) =>
        lockIn(reply) ? this.repeat(run, lockIn, reply, waitMs) : reply,
      );
    return lockIn(first) ? this.repeat(run, lockIn, first, waitMs) : first;
  }

  /** Call it when a write of encoded keys has ended. Hot path. */
  onWritten(keys: readonly Uint8Array[]): void {
    if (this.count === 0) return;
    for (const key of keys) for (const wake of this.waiters.get(latin1(key)) ?? []) wake();
  }

  private async repeat<R>(
    run: () => R | Promise<R>,
    lockIn: (reply: R) => LockInfo | undefined,
    first: R,
    waitMs: number,
  ): Promise<R> {
    const { clock } = this.deps;
    const deadlineMs = clock.monotonicMs() + waitMs;
    let reply = first;
    for (let met = lockIn(reply); met !== undefined; met = lockIn(reply)) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0 || this.count >= WAITERS_MAX) break;
      this.onWait(met.lock.startTs);
      // The key is watched before the run, because the lock may end while that waits for the disk.
      const { wake, woken } = this.watch(latin1(keyFromRaw(met.key)), leftMs);
      try {
        reply = await run();
        const again = lockIn(reply);
        if (again?.lock.startTs === met.lock.startTs && equalBytes(again.key, met.key)) await woken;
      } finally {
        wake();
      }
    }
    return reply;
  }

  private watch(name: string, ms: number): { wake: () => void; woken: Promise<void> } {
    const all = this.waiters.get(name) ?? new Set();
    let resolve = (): void => {};
    const wake = (): void => {
      if (!all.delete(wake)) return;
      if (all.size === 0) this.waiters.delete(name);
      this.count--;
      cancel();
      resolve();
    };
    const cancel = this.deps.timers.after(Math.ceil(ms), wake);
    this.waiters.set(name, all.add(wake));
    this.count++;
    return {
      wake,
      woken: new Promise((done) => {
        resolve = done;
      }),
    };
  }
}
