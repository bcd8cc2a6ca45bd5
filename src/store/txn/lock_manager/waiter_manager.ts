/**
 * Lock waits of one store: queues, deadlines, edges for the deadlock detector. Pure: time is an
 * argument (monotonic ms), and the driver calls `tick` at `nextDeadlineMs`. Driven by
 * storage/txn/lock_waits.ts.
 * Source: tikv src/server/lock_manager/{mod,waiter_manager}.rs.
 *
 * A wait ends once, by the first of: the lock's release, its deadline, a deadlock, `withdraw`, `cancel`. Its
 * edges, one to each holder of the lock, are removed when it ends. An edge that closed a cycle was
 * never added to the graph.
 */
import { Heap } from "heap-js";
import { assert, compareBytes, fingerprint64, toHex } from "../../../base/index.js";
import { keyToRaw, LOCK_TYPE, type Lock, tsPhysical } from "../../../format/codec/index.js";
import { holderOf, holdersOf, type ReleasedLock } from "../../mvcc/index.js";
import type { LockInfo, TxnError, WaitForEntry } from "../errors.js";
import type { PessimisticRollbackRequest } from "../requests.js";
import type { DeadlockDetector, DeadlockFound, LockWait, LockWaitEffect, LockWaitToken } from "./lock_wait.js";
import { LockWaitQueues, type QueueEntry, type Woken } from "./wait_queue.js";

export interface LockManagerOptions {
  /** pessimistic-txn.wait-for-lock-timeout, ms: the default and the most that a wait may last. */
  readonly waitForLockTimeoutMs: number;
  /** pessimistic-txn.wake-up-delay-duration, ms. */
  readonly wakeUpDelayMs: number;
  /**
   * Waits at a time; further requests are answered KeyIsLocked at once, as if they did not want to
   * wait.
   */
  readonly waitersMax: number;
}

/** What the waiters of a key share, so that a hand-over of the lock does not visit each of them. */
interface Contested {
  readonly id: string;
  /** The key's latest lock. It replaces the locks that the waiters with a token below `changedBefore` have met. */
  lock: Lock;
  changedBefore: LockWaitToken;
  /** When a transaction last took the lock, and the token of the first waiter that came later. */
  takenMs: number;
  takenBefore: LockWaitToken;
  waitersCount: number;
  /** The waiters that hold other locks, and so can close a cycle. */
  readonly holding: Set<Waiter>;
}

interface Waiter extends QueueEntry {
  readonly token: LockWaitToken;
  readonly wait: LockWait;
  readonly sinceMs: number;
  readonly deadlineMs: number;
  readonly keyHash: bigint;
  /** User key. */
  readonly userKey: Uint8Array;
  readonly contested: Contested;
  /** The edges that the detector has, by holder; they may be for an earlier lock. */
  readonly edges: Map<bigint, WaitForEntry>;
}

/** An event with a time: the deadline of a waiter, or a delayed wake-up of a queue. */
type Due = { readonly atMs: number; readonly waiter: Waiter } | { readonly atMs: number; readonly queueId: string };

/** A wake-up comes before a deadline at the same time, so that the waiter is woken. */
function compareDue(a: Due, b: Due): number {
  return a.atMs - b.atMs || ("waiter" in a ? 1 : 0) - ("waiter" in b ? 1 : 0);
}

/** Waits that one tick ends: a few milliseconds of work, even if thousands are due together. */
const TICK_EFFECTS_MAX = 512;

/** Deleted entries that may stay in the heap beside the live ones. */
const STALE_DUE_MAX = 64;

export class LockManager {
  private readonly waiters = new Map<LockWaitToken, Waiter>();
  /** By digest (key hash, start_ts): the newest wait of a transaction for a key. */
  private readonly digests = new Map<string, Waiter>();
  /** By the hex of the encoded key. */
  private readonly contested = new Map<string, Contested>();
  private readonly dues = new Heap<Due>(compareDue);
  private readonly queues: LockWaitQueues<Waiter>;
  private nextToken: LockWaitToken = 1;

  constructor(
    private options: LockManagerOptions,
    private readonly detector: DeadlockDetector,
  ) {
    this.queues = new LockWaitQueues(
      () => this.options.wakeUpDelayMs,
      (queueId, atMs) => this.dues.push({ atMs, queueId }),
    );
  }

  /** Number of waits. */
  get size(): number {
    return this.waiters.size;
  }

  /** Number of keys that are waited for. */
  get keys(): number {
    return this.queues.keys;
  }

  /** Number of waits for an encoded key. */
  queueLength(key: Uint8Array): number {
    return this.queues.lengthOf(key);
  }

  /** Whether a request waits for an exclusive lock on an encoded key. */
  hasWaitingWriter(key: Uint8Array): boolean {
    return this.queues.entriesOf(key).some(({ wait }) => wait.request.keys.some((it) => !it.isShared));
  }

  /** When to call `tick` next; undefined = not before the next wait. May be too early. */
  get nextDeadlineMs(): number | undefined {
    return this.dues.peek()?.atMs;
  }

  /** Takes effect with the next wait or wake-up. */
  setOptions(options: LockManagerOptions): void {
    this.options = options;
  }

  /**
   * Lets a request wait. Call it before the latches are released, or a wake-up may be lost.
   * `effects` may already end this wait: after a deadlock, with too many waits, or a deadline that
   * has passed.
   */
  wait(nowMs: number, wait: LockWait): { readonly token: LockWaitToken; readonly effects: readonly LockWaitEffect[] } {
    const token = this.nextToken++;
    const askedMs = wait.deadlineMs ?? nowMs + this.timeoutMs(wait.request.waitTimeoutMs);
    const deadlineMs = Math.min(askedMs, nowMs + untilExpiryMs(wait));
    const refused = this.waiters.size >= this.options.waitersMax || deadlineMs <= nowMs;
    if (refused) return { token, effects: [answer(token, lockedError(wait.lock))] };
    const waiter = this.add(nowMs, token, wait, deadlineMs);
    return { token, effects: this.detect(nowMs, waiter) };
  }

  /** Wakes the requests that wait for the locks: one per lock now, the rest of a queue later. */
  release(nowMs: number, locks: readonly ReleasedLock[]): readonly LockWaitEffect[] {
    if (this.waiters.size === 0) return [];
    const effects: LockWaitEffect[] = [];
    for (const { key, startTs, commitTs } of locks) {
      const woken = this.queues.pop(nowMs, key, { startTs, commitTs });
      if (woken !== undefined) effects.push(this.wake(nowMs, woken));
    }
    return effects;
  }

  /** Wakes the next request, because a resumed one has ended without locking `key`: no release will follow. */
  wakeNext(nowMs: number, key: Uint8Array): readonly LockWaitEffect[] {
    const woken = this.queues.pop(nowMs, key);
    return woken === undefined ? [] : [this.wake(nowMs, woken)];
  }

  /**
   * The lock on `key` is new or has changed: the requests that wait there now wait for its holders.
   * For an exclusive lock, only force-lock requests are checked for deadlocks again; others are woken
   * soon and repeated by their clients. The holders of a shared lock change without a wake-up.
   */
  acquired(nowMs: number, key: Uint8Array, lock: Lock): readonly LockWaitEffect[] {
    const contested = this.waiters.size === 0 ? undefined : this.contested.get(toHex(key));
    if (contested === undefined) return [];
    const before = new Set(holdersOf(contested.lock).map(({ startTs }) => startTs));
    if (holdersOf(lock).some(({ startTs }) => !before.has(startTs))) {
      contested.takenMs = nowMs;
      contested.takenBefore = this.nextToken;
    }
    contested.lock = lock;
    contested.changedBefore = this.nextToken;
    const effects: LockWaitEffect[] = [];
    const isShared = lock.type === LOCK_TYPE.shared;
    for (const waiter of contested.holding) {
      if (isShared || waiter.resumable) effects.push(...this.detect(nowMs, waiter));
    }
    // A release wakes one request. If that has opened a shared lock, no release follows for as long as it holds the
    // key, so the next must run now. A reader joins, which brings us here again. A writer closes the lock to later
    // readers, and waits again.
    const woken = isShared && !lock.isShrinkOnly ? this.queues.popResumable(key) : undefined;
    if (woken !== undefined) effects.push(this.wake(nowMs, woken));
    return effects;
  }

  /** Answers the wait that closed a cycle; none if it is over, or now waits for another lock. */
  onDeadlock(nowMs: number, { edge, deadlockKeyHash, waitChain }: DeadlockFound): readonly LockWaitEffect[] {
    const waiter = this.digests.get(digest(edge.keyHash, edge.txn));
    if (waiter === undefined || !holderOf(lockOf(waiter).lock, edge.waitForTxn)) return [];
    waiter.edges.delete(edge.waitForTxn);
    this.end(nowMs, waiter);
    const error: TxnError = {
      kind: "deadlock",
      startTs: edge.txn,
      lockTs: edge.waitForTxn,
      lockKey: edge.key,
      deadlockKeyHash,
      waitChain: [...waitChain, edge],
    };
    return [answer(waiter.token, error)];
  }

  /** Ends the direct calls that wait for the locks which their transaction gives up. */
  withdraw(nowMs: number, { forUpdateTs, keys, startTs }: PessimisticRollbackRequest): readonly LockWaitEffect[] {
    const effects: LockWaitEffect[] = [];
    for (const key of keys) {
      if (this.queues.lengthOf(key) === 0) continue;
      const waiter = this.digests.get(digest(fingerprint64(keyToRaw(key)), startTs));
      if (!waiter?.wait.request.isInOrder || waiter.wait.request.forUpdateTs > forUpdateTs) continue;
      this.end(nowMs, waiter);
      effects.push(answer(waiter.token, lockedError(lockOf(waiter))));
    }
    return effects;
  }

  /** Ends a wait without an answer; does nothing if it is already over. */
  cancel(nowMs: number, token: LockWaitToken): void {
    const waiter = this.waiters.get(token);
    if (waiter !== undefined) this.end(nowMs, waiter);
  }

  /** Answers overdue waits, up to a bound; `nextDeadlineMs` is then already due for the rest. */
  tick(nowMs: number): readonly LockWaitEffect[] {
    const effects: LockWaitEffect[] = [];
    for (let due = this.dues.peek(); due !== undefined; due = this.dues.peek()) {
      if (due.atMs > nowMs || effects.length >= TICK_EFFECTS_MAX) break;
      this.dues.pop();
      if ("queueId" in due) {
        const most = TICK_EFFECTS_MAX - effects.length;
        for (const woken of this.queues.delayed(nowMs, due.queueId, most)) {
          effects.push(this.wake(nowMs, woken));
        }
      } else if (this.waiters.get(due.waiter.token) === due.waiter) {
        this.end(nowMs, due.waiter);
        effects.push(answer(due.waiter.token, timedOut(nowMs, due.waiter)));
      }
    }
    return effects;
  }

  /** Returns the waits, oldest first, and how long they have lasted, for GetWaitForEntries. */
  waitForEntries(nowMs: number): readonly (WaitForEntry & { readonly waitMs: number })[] {
    const waiters = [...this.waiters.values()];
    return waiters.flatMap((waiter) =>
      [...blockersOf(waiter)].map((ts) => ({
        ...edgeOf(waiter, ts),
        waitMs: nowMs - waiter.sinceMs,
      })),
    );
  }

  private timeoutMs(requestedMs: number): number {
    assert(requestedMs >= 0, "a request that does not wait is answered by its command");
    const most = this.options.waitForLockTimeoutMs;
    return requestedMs === 0 ? most : Math.min(requestedMs, most);
  }

  private add(nowMs: number, token: LockWaitToken, wait: LockWait, deadlineMs: number): Waiter {
    const userKey = keyToRaw(wait.key);
    assert(compareBytes(userKey, wait.lock.key) === 0, "a request waits for the lock of its key");
    const id = toHex(wait.key);
    const contested = this.contested.get(id) ?? {
      ...{ id, lock: wait.lock.lock, changedBefore: 0, takenMs: 0, takenBefore: 0 },
      ...{ waitersCount: 0, holding: new Set() },
    };
    const waiter: Waiter = {
      token,
      wait,
      sinceMs: nowMs,
      deadlineMs,
      key: wait.key,
      userKey,
      keyHash: fingerprint64(userKey),
      startTs: wait.request.startTs,
      resumable: wait.request.allowLockWithConflict,
      contested,
      edges: new Map(),
    };
    this.contested.set(id, contested);
    contested.waitersCount++;
    if (!wait.request.isFirstLock) contested.holding.add(waiter);
    this.waiters.set(token, waiter);
    this.digests.set(digest(waiter.keyHash, waiter.startTs), waiter);
    this.queues.push(waiter);
    const { dues } = this;
    dues.push({ atMs: deadlineMs, waiter });
    if (dues.length > STALE_DUE_MAX + 3 * this.waiters.size) {
      dues.init(dues.toArray().filter((due) => "queueId" in due || this.waiters.has(due.waiter.token)));
    }
    return waiter;
  }

  /**
   * Brings the edges of a wait up to date, and checks the new ones for a deadlock. The first lock of
   * a transaction closes no cycle: no other waits for it yet.
   */
  private detect(nowMs: number, waiter: Waiter): readonly LockWaitEffect[] {
    if (waiter.wait.request.isFirstLock) return [];
    const blockers = blockersOf(waiter);
    this.removeEdges(nowMs, waiter, blockers);
    for (const ts of blockers) {
      if (waiter.edges.has(ts)) continue;
      const edge = edgeOf(waiter, ts);
      waiter.edges.set(ts, edge);
      const found = this.detector.detect(nowMs, edge);
      if (found !== undefined) return this.onDeadlock(nowMs, found);
    }
    return [];
  }

  private removeEdges(nowMs: number, { edges }: Waiter, kept?: ReadonlySet<bigint>): void {
    for (const [ts, edge] of edges) {
      if (kept?.has(ts) === true) continue;
      edges.delete(ts);
      this.detector.cleanUpWaitFor(nowMs, edge);
    }
  }

  private wake(nowMs: number, { entry: waiter, reason }: Woken<Waiter>): LockWaitEffect {
    this.drop(nowMs, waiter);
    const { token, wait, deadlineMs } = waiter;
    if (waiter.resumable) return { type: "resume", token, request: wait.request, deadlineMs };
    return answer(token, {
      kind: "writeConflict",
      startTs: waiter.startTs,
      conflictStartTs: reason.startTs,
      conflictCommitTs: reason.commitTs,
      key: waiter.userKey,
      primary: wait.request.primary,
      reason: "pessimisticRetry",
    });
  }

  /** Ends a wait that was not woken. */
  private end(nowMs: number, waiter: Waiter): void {
    this.queues.remove(waiter);
    this.drop(nowMs, waiter);
  }

  /** Forgets a waiter that has left its queue. */
  private drop(nowMs: number, waiter: Waiter): void {
    const isLive = this.waiters.delete(waiter.token);
    assert(isLive, "a wait ends once");
    const { contested } = waiter;
    contested.holding.delete(waiter);
    if (--contested.waitersCount === 0) this.contested.delete(contested.id);
    const id = digest(waiter.keyHash, waiter.startTs);
    if (this.digests.get(id) === waiter) this.digests.delete(id);
    this.removeEdges(nowMs, waiter);
  }
}

const digest = (keyHash: bigint, startTs: bigint): string => `${keyHash}:${startTs}`;

const answer = (token: LockWaitToken, error: TxnError): LockWaitEffect => ({
  type: "answer",
  token,
  error,
});

const lockedError = (lock: LockInfo): TxnError => ({ kind: "keyIsLocked", lock });

/** Returns the current lock: if another transaction has taken the key meanwhile, that transaction's lock. */
function lockOf({ contested, token, userKey, wait }: Waiter): LockInfo {
  return token < contested.changedBefore ? { key: userKey, lock: contested.lock } : wait.lock;
}

/**
 * Clients do not resolve a lock that was taken a moment ago, so its age is at least 1: 0 means
 * unknown.
 */
function timedOut(nowMs: number, waiter: Waiter): TxnError {
  const [lock, { takenBefore, takenMs }] = [lockOf(waiter), waiter.contested];
  if (waiter.token >= takenBefore) return lockedError(lock);
  return lockedError({ ...lock, sinceUpdateMs: Math.max(1, Math.trunc(nowMs - takenMs)) });
}

/**
 * Returns the time until the first holder may be dead. Nobody releases such a lock, and only the client can ask its
 * primary, so a longer wait would have no cause. Heartbeats prolong only the primary: without `liveTxns` a request
 * could never wait for another key of a long transaction.
 */
function untilExpiryMs({ lock, request: { currentMs, liveTxns } }: LockWait): number {
  let leftMs = Number.POSITIVE_INFINITY;
  if (currentMs === undefined) return leftMs;
  const live = new Set(liveTxns);
  for (const { startTs, ttl } of holdersOf(lock.lock))
    if (!live.has(startTs)) leftMs = Math.min(leftMs, Number(tsPhysical(startTs) + ttl) - currentMs);
  return leftMs;
}

/** Returns the transactions that a request waits for. Its own counts only if no other holds the key. */
function blockersOf(waiter: Waiter): Set<bigint> {
  const holders = new Set(holdersOf(lockOf(waiter).lock).map((holder) => holder.startTs));
  if (holders.size > 1) holders.delete(waiter.startTs);
  return holders;
}

function edgeOf({ startTs, keyHash, userKey, wait }: Waiter, waitForTxn: bigint): WaitForEntry {
  return {
    txn: startTs,
    waitForTxn,
    keyHash,
    key: userKey,
    resourceGroupTag: wait.request.resourceGroupTag,
  };
}
