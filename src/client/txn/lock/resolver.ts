/**
 * Resolves the locks of other transactions: asks the primary how the transaction ended, then
 * commits or rolls back its locks, or says how long to wait. Source: client-go
 * txnkv/txnlock/lock_resolver.go; Percolator §2.2.
 */
import { assert } from "../../../base/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import { fromBigInt } from "../../../format/pb/index.js";
import { mapKey } from "../../arguments.js";
import { BIG_TXN_KEYS } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import { RELOAD } from "../../region/request.js";
import { freshAttempts, type TxnClientContext } from "../context.js";
import { errorOf } from "../key_error.js";
import { fence } from "./fence.js";
import { rollbackPessimistic } from "./pessimistic_rollback.js";
import { isFinal, StatusCache, statusOf, type TxnStatus } from "./txn_status.js";
import { type LockView, remainingMs } from "./view.js";

/** Which locks a read can ignore or read through, and how long it must wait for the others. */
export interface ReadVerdict {
  /** Transactions whose locks do not affect the read. */
  readonly ignored: readonly bigint[];
  /**
   * Transactions that were committed before the read, which therefore reads the values of their
   * locks.
   */
  readonly committed: readonly bigint[];
  /** 0 if no lock remains to wait for. */
  readonly waitMs: number;
}

const ROLLED_BACK: TxnStatus = { kind: "rolledBack", isFinal: true };
/** How often and how long a reader waits for a primary's lock, which usually comes right after the secondaries'. */
const PRIMARY_WAITS = { count: 4, mostMs: 16 };

export class LockResolver {
  readonly #context: TxnClientContext;
  readonly #cache: StatusCache;
  /** The transactions for whose locks a store scans a Region. One such scan for each reader would stall that store. */
  readonly #sweeping = new Set<bigint>();

  constructor(context: TxnClientContext) {
    this.#context = context;
    this.#cache = new StatusCache(context.options.statusCacheMax);
  }

  /**
   * Classifies the locks that a read at `readTs` has met; resolves ended ones in the background.
   */
  async forRead(locks: readonly LockView[], readTs: bigint, op: Backoffer): Promise<ReadVerdict> {
    const ignored: bigint[] = [];
    const committed: bigint[] = [];
    let waitMs = Number.POSITIVE_INFINITY;
    for (const group of byStatus(locks)) {
      const [lock] = group as [LockView];
      const status = await this.#statusOf(lock, readTs, op);
      if (status.kind === "alive") {
        if (status.isPushed) ignored.push(lock.startTs);
        else waitMs = Math.min(waitMs, Math.max(1, status.remainingMs));
        continue;
      }
      const isSeen = status.kind === "committed" && status.commitTs <= readTs;
      (isSeen ? committed : ignored).push(lock.startTs);
      await this.#context.background.run("resolve locks", () =>
        this.#finish(group, status, this.#context.backgroundOp()),
      );
    }
    return { ignored, committed, waitMs: Number.isFinite(waitMs) ? waitMs : 0 };
  }

  /**
   * Resolves the locks that a write has met, if their transactions have ended. Returns how long to
   * wait for the others, ms; 0 if none is left.
   */
  async forWrite(locks: readonly LockView[], op: Backoffer): Promise<number> {
    const livesMs = [...(await this.liveAmong(locks, op)).values()];
    return livesMs.length === 0 ? 0 : livesMs.reduce((a, b) => Math.min(a, b));
  }

  /** Like forWrite(), but returns the remaining TTL of each live transaction in ms, by start_ts. */
  async liveAmong(locks: readonly LockView[], op: Backoffer): Promise<Map<bigint, number>> {
    const live = new Map<bigint, number>();
    for (const group of byStatus(locks)) {
      const [lock] = group as [LockView];
      const status = await this.#statusOf(lock, 0n, op);
      if (status.kind === "alive") live.set(lock.startTs, Math.max(1, status.remainingMs));
      else await this.#finish(group, status, op);
    }
    return live;
  }

  /** Returns the status of the lock's transaction, and ends the transaction if it has expired. */
  async #statusOf(lock: LockView, callerTs: bigint, op: Backoffer): Promise<TxnStatus> {
    const known = this.#cache.get(lock.startTs);
    if (known !== undefined) return known;
    let status = await this.#checkPrimary(lock, callerTs, false, op);
    const primary = status.kind === "alive" ? status.primary : undefined;
    if (status.kind === "alive" && primary?.isAsync === true && status.remainingMs < 0) {
      status = await this.#endAsync(lock, primary, callerTs, op);
    }
    if (isFinal(status)) this.#cache.put(lock.startTs, status);
    return status;
  }

  /**
   * Checks the primary. While it has neither a lock nor a record, the transaction counts as alive until `lock` expires.
   */
  async #checkPrimary(lock: LockView, callerTs: bigint, forceSyncCommit: boolean, op: Backoffer): Promise<TxnStatus> {
    let rollbackIfNotExist = false;
    for (let waits = 0; ; waits++) {
      const nowTs = lock.ttlMs === 0n ? TS_MAX : await this.#context.timestamp(op);
      const body = {
        primaryKey: lock.primary,
        lockTs: fromBigInt(lock.startTs),
        callerStartTs: fromBigInt(callerTs),
        currentTs: fromBigInt(nowTs),
        rollbackIfNotExist,
        forceSyncCommit,
        resolvingPessimisticLock: lock.isPessimistic,
        verifyIsPrimary: true,
      };
      const { sender, mode } = this.#context.parts;
      const response = await sender.sendTo(lock.primary, "CheckTxnStatus", body, op);
      const { error } = response;
      if (error === null) return statusOf(response, lock.startTs, nowTs);
      if (error.primaryMismatch !== null && lock.isPessimistic) return NOT_LOCKED;
      if (error.txnNotFound === null) throw errorOf(error, lock.startTs, mode);
      const leftMs = remainingMs(lock.startTs, lock.ttlMs, nowTs);
      if (leftMs < 0) {
        rollbackIfNotExist = true;
        continue;
      }
      // The caller must check its own key again, because that lock may be gone. The primary may never show the outcome:
      // a rollback leaves no record where another commit has the same timestamp, and a later rollback of the key
      // removes the record.
      if (lock.isPessimistic || waits >= PRIMARY_WAITS.count) return alive(leftMs);
      await op.wait("txnNotFound", `transaction ${lock.startTs} has no primary lock yet`, 0, PRIMARY_WAITS.mostMs);
    }
  }

  /**
   * Ends an async commit whose primary has expired. It is committed if and only if all secondaries
   * are locked; CheckSecondaryLocks prevents the missing ones from being locked later.
   */
  async #endAsync(lock: LockView, primary: LockView, callerTs: bigint, op: Backoffer): Promise<TxnStatus> {
    const { minCommitTs, secondaries: keys } = primary;
    const outcome = await fence({ startTs: lock.startTs, keys, minCommitTs }, this.#context, op);
    if (outcome.kind === "prewritten") return this.#checkPrimary(lock, callerTs, true, op);
    const status = outcome.kind === "committed" ? outcome : ROLLED_BACK;
    await this.#context.background.run("finish an async commit", () =>
      this.#resolve([primary.key, ...primary.secondaries], lock.startTs, status, this.#context.backgroundOp()),
    );
    return status;
  }

  /** Resolves one group from byStatus(), whose transaction has ended. */
  async #finish(locks: readonly LockView[], status: TxnStatus, op: Backoffer): Promise<void> {
    const [first] = locks as [LockView];
    if (first.isPessimistic) return this.#unlock(locks, op);
    const keys = locks.map(({ key }) => key);
    const { startTs } = first;
    const isBig = locks.some(({ txnSize }) => txnSize >= BigInt(BIG_TXN_KEYS));
    if (!isBig || this.#sweeping.has(startTs)) return this.#resolve(keys, startTs, status, op);
    this.#sweeping.add(startTs);
    await this.#resolve(keys, startTs, status, op, true).finally(() => this.#sweeping.delete(startTs));
  }

  /**
   * Commits or rolls back locks; with `isBig` all locks of the transaction in the regions of
   * `keys`.
   */
  async #resolve(
    keys: readonly Uint8Array[],
    startTs: bigint,
    status: TxnStatus,
    op: Backoffer,
    isBig = false,
  ): Promise<void> {
    assert(isFinal(status), "only locks of ended transactions are resolved");
    const commitTs = status.kind === "committed" ? status.commitTs : 0n;
    await this.#context.sendKeys(keys, op, async (region, part, partOp) => {
      const body = {
        startVersion: fromBigInt(startTs),
        commitVersion: fromBigInt(commitTs),
        keys: isBig ? [] : part,
      };
      const { sender, mode } = this.#context.parts;
      const response = await sender.send(region, "ResolveLock", body, partOp, freshAttempts());
      if (response === RELOAD) return RELOAD;
      if (response.error !== null) throw errorOf(response.error, startTs, mode);
      return response;
    });
  }

  #unlock(locks: readonly LockView[], op: Backoffer): Promise<void> {
    const [first] = locks as [LockView];
    const newest = locks.reduce((ts, lock) => (lock.forUpdateTs > ts ? lock.forUpdateTs : ts), 0n);
    const keys = locks.map(({ key }) => key);
    const forUpdateTs = newest === 0n ? TS_MAX : newest;
    return rollbackPessimistic(this.#context, keys, first.startTs, forUpdateTs, op);
  }
}

/** The key that a pessimistic lock names as its primary is no longer the primary, so the lock protects nothing. */
const NOT_LOCKED: TxnStatus = { kind: "rolledBack", isFinal: false };

function alive(leftMs: number): TxnStatus {
  return { kind: "alive", remainingMs: leftMs, isPushed: false, primary: undefined };
}

/**
 * Groups the locks to which the same response from a primary applies, and keeps one lock for each key.
 *
 * A pessimistic lock can be invalid although its transaction is alive: the primary gets no rollback record, and may
 * still be prewritten and committed. If that response also removed a prewritten lock, the commit would lose that key.
 * Likewise, a lock that names an abandoned primary says nothing about the locks that name the current one.
 */
function byStatus(locks: readonly LockView[]): LockView[][] {
  const groups = new Map<string, Map<string, LockView>>();
  for (const lock of locks) {
    const name = `${lock.startTs} ${lock.isPessimistic} ${mapKey(lock.primary)}`;
    const group = groups.get(name) ?? new Map<string, LockView>();
    if (!group.has(mapKey(lock.key))) group.set(mapKey(lock.key), lock);
    groups.set(name, group);
  }
  return [...groups.values()].map((group) => [...group.values()]);
}
