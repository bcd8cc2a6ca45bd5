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
 * - Once the conflicts on a key have lasted as long as a lock wait, the two kinds of client take turns of that length,
 *   so that a client that keeps asking cannot starve ours. The turns go by the wall clock, and so are the same for all
 *   keys and stores: a statement needs the holds of all its keys at once.
 * - It outlasts the lock request, because client-go releases all keys of a statement if one of them conflicts.
 * - Other clients are not delayed, so among themselves they behave as on TiKV.
 */
import { type Clock, RecentMap, type Timers, toHex } from "../../../base/index.js";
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
  /** Bounded by the scheduler's quotas: a delayed command stays admitted. */
  readonly delayed: (() => void)[];
  readonly cancelTimer: () => void;
}

export class KeyHolds {
  /** Both by encoded key, in hex. */
  private readonly conflicts = new RecentMap<string, Conflicts>(ENTRIES_MAX);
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
    const firstMs = isInARow ? earlier.firstMs : nowMs;
    const mayHold = !this.closed && !holds.has(id) && holds.size < ENTRIES_MAX;
    const holdMs = isInARow && mayHold ? this.holdMs(nowMs - firstMs) : 0;
    // A hold prevents conflicts, and must not end their row by that.
    conflicts.set(id, { firstMs, lastMs: Math.max(nowMs + holdMs, earlier?.lastMs ?? 0) });
    if (holdMs === 0) return;
    const hold: Hold = { startTs, delayed: [], cancelTimer: this.deps.timers.after(holdMs, () => this.end(id, hold)) };
    holds.set(id, hold);
  }

  /** Returns for how long to hold a key whose conflicts began `ageMs` ago; 0 during the turn of our clients. */
  private holdMs(ageMs: number): number {
    const turnMs = this.options.waitForLockTimeoutMs;
    if (ageMs < turnMs) return Math.min(2 * ageMs, turnMs);
    return Math.max(0, turnMs - (this.deps.clock.nowMs() % (2 * turnMs)));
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
      if (isPrewrite && !ctx.isOwnClient) this.end(id, hold);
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
    for (const [id, hold] of this.holds) this.end(id, hold);
  }

  private end(id: string, { cancelTimer, delayed }: Hold): void {
    this.holds.delete(id);
    cancelTimer();
    for (const retry of delayed) retry();
  }
}
