/**
 * Keeps a transaction without fair locking (client-go's default) from starving beside Rutile's clients. Its lock
 * request fails with WriteConflict, and succeeds with a new for_update_ts only if nobody has written the key during
 * that round trip. Our clients leave no such gap on a hot key. So from the second such conflict in a row, the key is
 * held: our younger transactions can neither lock nor write it until another client prewrites it, or the hold expires.
 * Conflicts are counted by key, because a program may answer each of them with a new transaction.
 *
 * - A hold only refuses commands before their snapshot, and their clients send them again. No rule depends on it.
 * - It lasts twice the time since the first conflict, which includes a round trip of that client, however slow. A
 *   single conflict delays nobody.
 * - It is never prolonged, and lasts at most as long as a lock wait. That bounds the cost of a client that does not
 *   return, and of a cycle through a hold, which the deadlock detector does not see.
 * - Each key has a debt: the time for which it was held, less the time for which it was not. While that exceeds a lock
 *   wait, the two kinds of client take turns of that length, so that a client that keeps asking cannot starve ours.
 *   Turns go by the wall clock, because a statement needs the holds of all its keys, on all stores, at once.
 * - It outlasts the lock request, because client-go releases all keys of a statement if one of them conflicts.
 * - So a lock wait must be long enough for that client to collect all hot keys of a statement, or the statement can
 *   starve. Each key takes about four round trips, and three of the transactions that hold it.
 * - A delay counts towards our clients' `lockWaitMs`. A delayed commit keeps its other keys locked meanwhile.
 * - Other clients are not delayed, so among themselves they behave as on TiKV.
 */
import { type Clock, equalBytes, RecentMap, type Timers, toHex } from "../../../base/index.js";
import { keyToRaw, tsPhysical } from "../../../format/codec/index.js";
import type { Mutation, RequestOf, TxnCommandKind, TxnError } from "../../txn/index.js";

/** Beyond so many keys with conflicts the earliest is forgotten, and beyond so many holds no key is held. */
const ENTRIES_MAX = 4096;
/** Keeps a client that does not wait for locks from asking in a tight loop. */
const DELAY_MIN_MS = 10;

type LockRequest = RequestOf<"acquirePessimisticLock">;

export interface Command {
  readonly ctx: { readonly isOwnClient?: boolean };
  readonly request: RequestOf<TxnCommandKind>;
  readonly details: { readonly lockWaitMs: number };
}

interface Conflicts {
  readonly firstMs: number;
  readonly lastMs: number;
}

interface Hold {
  /** Encoded. */
  readonly key: Uint8Array;
  readonly startTs: bigint;
  readonly forUpdateTs: bigint;
  readonly beganMs: number;
  /** Bounded by the scheduler's quotas: a delayed command stays admitted. */
  readonly delayed: Set<() => void>;
  readonly cancelTimer: () => void;
}

/** Returns the request, if it is for a lock, and another client has made it without fair locking. */
function unfairRequest({ ctx, request }: Command): LockRequest | undefined {
  const isUnfair = !ctx.isOwnClient && request.kind === "acquirePessimisticLock" && !request.allowLockWithConflict;
  return isUnfair ? request : undefined;
}

function isLockedAt({ key, pessimisticAction }: Mutation, held: Uint8Array): boolean {
  return pessimisticAction === "doPessimisticCheck" && equalBytes(key, held);
}

export class KeyHolds {
  /** All by encoded key, in hex. */
  private readonly conflicts = new RecentMap<string, Conflicts>(ENTRIES_MAX);
  /** When the debt will be paid off, if the key is not held again. */
  private readonly debtEndsMs = new RecentMap<string, number>(ENTRIES_MAX);
  private readonly holds = new Map<string, Hold>();
  private closed = false;

  constructor(
    private readonly options: { readonly waitForLockTimeoutMs: number },
    private readonly deps: { readonly clock: Clock; readonly timers: Timers },
  ) {}

  get isEmpty(): boolean {
    return this.holds.size === 0;
  }

  /** Notes that a command is answered with WriteConflict on an encoded key. */
  onConflict(command: Command, key: Uint8Array): void {
    const request = unfairRequest(command);
    if (request === undefined) return;
    const { forUpdateTs, startTs } = request;
    const { conflicts, holds } = this;
    const nowMs = this.deps.clock.monotonicMs();
    const id = toHex(key);
    const firstMs = this.rowBeganMs(command, id, nowMs);
    conflicts.set(id, { firstMs: firstMs ?? nowMs, lastMs: nowMs });
    if (firstMs === undefined || this.closed || holds.has(id) || holds.size >= ENTRIES_MAX) return;
    const holdMs = Math.min(2 * (nowMs - firstMs), this.allowedMs(id, nowMs));
    if (holdMs <= 0) return;
    const cancelTimer = this.deps.timers.after(holdMs, () => this.end(hold));
    const hold: Hold = {
      key: new Uint8Array(key),
      startTs,
      forUpdateTs,
      beganMs: nowMs,
      delayed: new Set(),
      cancelTimer,
    };
    holds.set(id, hold);
  }

  /** Notes that a command has waited in vain. Its client asks again, so a slow holder does not end its row. */
  onTimeout(command: Command, key: Uint8Array): void {
    if (unfairRequest(command) === undefined) return;
    const [id, nowMs] = [toHex(key), this.deps.clock.monotonicMs()];
    const firstMs = this.rowBeganMs(command, id, nowMs);
    if (firstMs !== undefined) this.conflicts.set(id, { firstMs, lastMs: nowMs });
  }

  /** Returns when the row of conflicts began that the command continues, if any. */
  private rowBeganMs({ details }: Command, id: string, nowMs: number): number | undefined {
    const earlier = this.conflicts.get(id);
    // A client that takes longer than any hold to come back gains nothing from one.
    const arrivalMs = nowMs - details.lockWaitMs;
    return earlier && arrivalMs - earlier.lastMs < this.options.waitForLockTimeoutMs ? earlier.firstMs : undefined;
  }

  /** Returns for how long the key may be held from now on; nothing positive during the turn of our clients. */
  private allowedMs(id: string, nowMs: number): number {
    const turnMs = this.options.waitForLockTimeoutMs;
    const debtMs = (this.debtEndsMs.get(id) ?? 0) - nowMs;
    return debtMs <= turnMs ? turnMs : turnMs - (this.deps.clock.nowMs() % (2 * turnMs));
  }

  /**
   * Returns the hold to which a command must yield, if any. The command has the latches of `keys`, and must release
   * them then. A prewrite of another client ends the holds of its keys.
   */
  obstacle({ ctx, request }: Command, keys: readonly Uint8Array[]): Hold | undefined {
    if (request.kind !== "prewrite" && request.kind !== "acquirePessimisticLock") return undefined;
    for (const key of keys) {
      const hold = this.holds.get(toHex(key));
      if (hold === undefined) continue;
      if (ctx.isOwnClient && !this.passes(request, keys.length, hold)) return hold;
      if (!ctx.isOwnClient && request.kind === "prewrite") this.end(hold);
    }
    return undefined;
  }

  /**
   * Answers a lock request with WriteConflict, so that its client asks again: when the hold ends, or when the request's
   * wait does. It must not stay longer, because the client has chosen the TTL of its locks by that wait, and can renew
   * none of them before it has the answer. `deadlineMs` is set if it has already waited for a lock.
   */
  delay(hold: Hold, request: LockRequest, deadlineMs: number | undefined, answer: (error: TxnError) => void): void {
    const { clock, timers } = this.deps;
    const waitMs = deadlineMs === undefined ? request.waitTimeoutMs || Infinity : deadlineMs - clock.monotonicMs();
    const end = (): void => {
      cancel();
      hold.delayed.delete(end);
      const { primary, startTs } = request;
      const conflict = { conflictStartTs: hold.startTs, conflictCommitTs: 0n, key: keyToRaw(hold.key) };
      answer({ kind: "writeConflict", reason: "pessimisticRetry", primary, startTs, ...conflict });
    };
    const cancel = timers.after(Math.max(DELAY_MIN_MS, Math.min(waitMs, this.options.waitForLockTimeoutMs)), end);
    hold.delayed.add(end);
  }

  /**
   * Older transactions pass, so that a series of holds cannot starve ours in turn. A command that needs several keys
   * free at once also passes an older holder after two turns.
   */
  private passes(request: LockRequest | RequestOf<"prewrite">, keyCount: number, hold: Hold): boolean {
    const isPrewrite = request.kind === "prewrite";
    // The start_ts of a single write may be a spare one, from its client's previous write.
    const beganTs = (isPrewrite ? request.readTs : undefined) ?? request.startTs;
    if (beganTs <= hold.startTs) return true;
    const isPessimistic = isPrewrite && request.forUpdateTs > 0n;
    // Its lock is released only by its commit. But a retry may also write keys that it has not locked.
    if (isPessimistic && request.mutations.some((it) => isLockedAt(it, hold.key))) return true;
    // Fair locking falls back on one key at a time.
    if (keyCount === 1 || (!isPrewrite && request.allowLockWithConflict)) return false;
    // The time that a transaction has queued for its locks does not count, or all of a long queue would pass.
    const ageMs = Number(tsPhysical(hold.forUpdateTs) - tsPhysical(isPessimistic ? request.forUpdateTs : beganTs));
    return ageMs > 2 * this.options.waitForLockTimeoutMs;
  }

  close(): void {
    this.closed = true;
    for (const hold of this.holds.values()) this.end(hold);
  }

  private end({ beganMs, cancelTimer, delayed, key }: Hold): void {
    const id = toHex(key);
    const nowMs = this.deps.clock.monotonicMs();
    const debtMs = Math.max(0, (this.debtEndsMs.get(id) ?? 0) - beganMs) + nowMs - beganMs;
    // A debt of two turns lasts through the next turn of our clients. More would only prolong the taking of turns.
    this.debtEndsMs.set(id, nowMs + Math.min(debtMs, 2 * this.options.waitForLockTimeoutMs));
    this.holds.delete(id);
    cancelTimer();
    for (const answer of delayed) answer();
  }
}
