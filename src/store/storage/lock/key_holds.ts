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
 * - After a hold that was used, or that has expired at that full length, the key rests. So other clients that keep
 *   asking for it take a fifth of the time from ours. Shorter holds that expire follow each other at once, because
 *   a statement needs the holds of all its keys at the same time.
 * - It outlasts the lock request, because client-go releases all keys of a statement if one of them conflicts.
 * - Other clients are not delayed, so among themselves they behave as on TiKV.
 */
import { type Clock, RecentMap, type Timers, toHex } from "../../../base/index.js";
import type { RequestOf, TxnCommandKind } from "../../txn/index.js";

/** Beyond so many keys with conflicts the earliest is forgotten, and beyond so many holds no key is held. */
const ENTRIES_MAX = 4096;

/** A rest lasts so many times as long as the hold before it. */
const REST_FACTOR = 4;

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
  readonly beganMs: number;
  /** Bounded by the scheduler's quotas: a delayed command stays admitted. */
  readonly delayed: (() => void)[];
  readonly cancelTimer: () => void;
}

export class KeyHolds {
  /** All by encoded key, in hex. */
  private readonly conflicts = new RecentMap<string, Conflicts>(ENTRIES_MAX);
  private readonly restsUntilMs = new RecentMap<string, number>(ENTRIES_MAX);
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
  onConflict({ ctx, details, request }: Command, key: Uint8Array): void {
    if (ctx.isOwnClient || request.kind !== "acquirePessimisticLock" || request.allowLockWithConflict) return;
    const { conflicts, holds, options } = this;
    const { startTs } = request;
    const nowMs = this.deps.clock.monotonicMs();
    const id = toHex(key);
    const earlier = conflicts.get(id);
    // A client that takes longer than any hold to come back gains nothing from one.
    const arrivalMs = nowMs - details.lockWaitMs;
    const isInARow = earlier !== undefined && arrivalMs - earlier.lastMs < options.waitForLockTimeoutMs;
    conflicts.set(id, { firstMs: isInARow ? earlier.firstMs : nowMs, lastMs: nowMs });
    if (!isInARow || this.closed || holds.has(id) || holds.size >= ENTRIES_MAX) return;
    if (nowMs < (this.restsUntilMs.get(id) ?? 0)) return;
    const holdMs = Math.min(2 * (nowMs - earlier.firstMs), options.waitForLockTimeoutMs);
    const cancelTimer = this.deps.timers.after(holdMs, () =>
      this.end(id, hold, holdMs === options.waitForLockTimeoutMs),
    );
    const hold: Hold = { startTs, beganMs: nowMs, delayed: [], cancelTimer };
    holds.set(id, hold);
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
    for (const key of keys) {
      const id = toHex(key);
      const hold = this.holds.get(id);
      if (hold === undefined) continue;
      if (isPrewrite && !ctx.isOwnClient) this.end(id, hold, true);
      // Older transactions pass, so that a series of holds cannot starve ours in turn.
      if (yields && request.startTs > hold.startTs) {
        if (retry !== undefined) hold.delayed.push(retry);
        return false;
      }
    }
    return true;
  }

  close(): void {
    this.closed = true;
    for (const [id, hold] of this.holds) this.end(id, hold, false);
  }

  private end(id: string, { beganMs, cancelTimer, delayed }: Hold, rests: boolean): void {
    const nowMs = this.deps.clock.monotonicMs();
    if (rests) this.restsUntilMs.set(id, nowMs + REST_FACTOR * (nowMs - beganMs));
    this.holds.delete(id);
    cancelTimer();
    for (const retry of delayed) retry();
  }
}
