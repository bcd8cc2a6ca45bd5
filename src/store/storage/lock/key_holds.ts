/**
 * Keeps a transaction without fair locking (client-go's default) from starving beside Rutile's clients. Its lock
 * request fails with WriteConflict, and succeeds with a new for_update_ts only if nobody has written the key during
 * that round trip. Our clients leave no such gap on a hot key. So from the second such conflict in a row, the key is
 * held: our younger transactions can neither lock nor write it until another client prewrites it, or the hold expires.
 * Conflicts are counted by key, because a program may answer each of them with a new transaction.
 *
 * - A hold only delays or refuses commands before their snapshot. No rule depends on it.
 * - It lasts twice the time since the first conflict, which includes a round trip of that client, however slow. A
 *   single conflict delays nobody.
 * - It is never prolonged, and lasts at most as long as a lock wait. That bounds the cost of a client that does not
 *   return, and of a cycle through a hold, which the deadlock detector does not see.
 * - Each key has a debt: the time for which it was held, less the time for which it was not. While that exceeds a lock
 *   wait, the two kinds of client take turns of that length, so that a client that keeps asking cannot starve ours.
 *   Turns go by the wall clock, because a statement needs the holds of all its keys, on all stores, at once.
 * - It outlasts the lock request, because client-go releases all keys of a statement if one of them conflicts.
 * - Other clients are not delayed, so among themselves they behave as on TiKV.
 */
import { type Clock, RecentMap, type Timers, toHex } from "../../../base/index.js";
import { tsPhysical } from "../../../format/codec/index.js";
import type { RequestOf, TxnCommandKind } from "../../txn/index.js";

/** Beyond so many keys with conflicts the earliest is forgotten, and beyond so many holds no key is held. */
const ENTRIES_MAX = 4096;

interface Command {
  readonly ctx: { readonly isOwnClient?: boolean };
  readonly request: RequestOf<TxnCommandKind>;
  readonly details: { readonly lockWaitMs: number };
}

interface Conflicts {
  readonly firstMs: number;
  readonly lastMs: number;
}

interface Hold {
  readonly startTs: bigint;
  readonly forUpdateTs: bigint;
  readonly beganMs: number;
  /** Bounded by the scheduler's quotas: a delayed command stays admitted. */
  readonly delayed: (() => void)[];
  readonly cancelTimer: () => void;
}

/** Returns the request, if it is for a lock, and another client has made it without fair locking. */
function unfairRequest({ ctx, request }: Command): RequestOf<"acquirePessimisticLock"> | undefined {
  const isUnfair = !ctx.isOwnClient && request.kind === "acquirePessimisticLock" && !request.allowLockWithConflict;
  return isUnfair ? request : undefined;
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
    const cancelTimer = this.deps.timers.after(holdMs, () => this.end(id, hold));
    const hold: Hold = { startTs, forUpdateTs, beganMs: nowMs, delayed: [], cancelTimer };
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
   * Returns whether a command that has the latches of `keys` may run. If not, it must release them, and `retry`, if
   * given, is called when the hold ends.
   */
  admits({ ctx, request }: Command, keys: readonly Uint8Array[], retry: (() => void) | undefined): boolean {
    if (request.kind !== "prewrite" && request.kind !== "acquirePessimisticLock") return true;
    const isPrewrite = request.kind === "prewrite";
    // A pessimistic prewrite already has its locks, and the key is free only after its commit.
    const yields = ctx.isOwnClient && !(isPrewrite && request.forUpdateTs > 0n);
    // The start_ts of a single write may be a spare one, from its client's previous write.
    const beganTs = (isPrewrite ? request.readTs : undefined) ?? request.startTs;
    for (const key of keys) {
      const id = toHex(key);
      const hold = this.holds.get(id);
      if (hold === undefined) continue;
      if (isPrewrite && !ctx.isOwnClient) this.end(id, hold);
      if (yields && !this.passes(beganTs, keys.length, hold)) {
        if (retry !== undefined) hold.delayed.push(retry);
        return false;
      }
    }
    return true;
  }

  /**
   * Older transactions pass, so that a series of holds cannot starve ours in turn. A command needs all its keys free at
   * once, so with several keys it also passes an older holder after two turns.
   */
  private passes(beganTs: bigint, keyCount: number, { forUpdateTs, startTs }: Hold): boolean {
    const ageMs = Number(tsPhysical(forUpdateTs) - tsPhysical(beganTs));
    return beganTs <= startTs || (keyCount > 1 && ageMs > 2 * this.options.waitForLockTimeoutMs);
  }

  close(): void {
    this.closed = true;
    for (const [id, hold] of this.holds) this.end(id, hold);
  }

  private end(id: string, { beganMs, cancelTimer, delayed }: Hold): void {
    const nowMs = this.deps.clock.monotonicMs();
    const debtMs = Math.max(0, (this.debtEndsMs.get(id) ?? 0) - beganMs) + nowMs - beganMs;
    // A debt of two turns lasts through the next turn of our clients. More would only prolong the taking of turns.
    this.debtEndsMs.set(id, nowMs + Math.min(debtMs, 2 * this.options.waitForLockTimeoutMs));
    this.holds.delete(id);
    cancelTimer();
    for (const retry of delayed) retry();
  }
}
