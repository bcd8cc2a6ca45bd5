/**
 * The first phase: locks all keys of a transaction; with async commit or 1PC this also commits it.
 * Source: client-go txnkv/transaction/prewrite.go.
 */

import { assert, keyInRange, TikvError, unreachable } from "../../../base/index.js";
import { fromBigInt, fromMs, kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import type { WriteOutcome } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { type AssertionLevelName, TXN_BATCH_BYTES_MAX } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import { type ChunkLimit, sendChunks } from "../../region/chunks.js";
import { type MakeBody, RELOAD } from "../../region/request.js";
import { freshAttempts, type TxnClientContext } from "../context.js";
import { WriteConflictError } from "../errors.js";
import { expiresTsOf } from "../expiry.js";
import type { SerialCheck } from "../isolation/serial_check.js";
import { locksOf } from "../key_error.js";
import type { LockResolver } from "../lock/resolver.js";
import type { LockView } from "../lock/view.js";
import { ExpiryOrigin } from "./expiry_origin.js";
import {
  actionOf,
  type CommitMutation,
  fitsOneEntry,
  leavesLock,
  lockTtlMs,
  maxCommitTs,
  PrewriteProgress,
} from "./plan.js";

/** The input of a commit. */
export interface CommitInput {
  readonly startTs: bigint;
  readonly isSingleCall?: boolean;
  /** Set to start_ts if that was taken after everything that the commit must follow. It saves a round trip to PD. */
  readonly nowTs?: bigint | undefined;
  /** In key order, not empty. */
  readonly mutations: readonly CommitMutation[];
  readonly primary: Uint8Array;
  /** Whether the prewrite's locks get the TTL managedTtlMs, like the pessimistic locks that the transaction holds. */
  readonly isPessimistic: boolean;
  /** Whether a conflict is followed by another attempt, which will wait in the key's lock queue. */
  readonly mayRetry?: boolean;
  /** 0n unless the transaction holds pessimistic locks. Keys without such a lock were read at this timestamp. */
  readonly forUpdateTs: bigint;
  /** By map key: the for_update_ts that a lock must have; see PessimisticLocks. */
  readonly expectedLocks?: ReadonlyMap<string, bigint> | undefined;
  /** Bytes of keys and values. */
  readonly sizeBytes: number;
  /** Returns the time since the transaction began. */
  readonly elapsedMs: () => number;
  readonly assertions: AssertionLevelName;
  readonly modes: { readonly onePc: boolean; readonly async: boolean };
  /** Only for a serializable transaction. */
  readonly serialCheck?: SerialCheck | undefined;
}

/** A direct call of by_store.ts, and its outcome. */
export interface DirectPrewrite {
  readonly mutations: readonly CommitMutation[];
  readonly isOnePc: boolean;
  readonly outcome: WriteOutcome;
}

const LEVELS: Readonly<Record<AssertionLevelName, kvrpcpb.AssertionLevel>> = {
  off: kvrpcpb.AssertionLevel.Off,
  fast: kvrpcpb.AssertionLevel.Fast,
  strict: kvrpcpb.AssertionLevel.Strict,
};

/** Limits one Prewrite, Commit or BatchRollback. */
export const MUTATION_LIMIT: ChunkLimit<CommitMutation> = {
  itemsMax: Number.POSITIVE_INFINITY,
  bytesMax: TXN_BATCH_BYTES_MAX,
  sizeOf: ({ key, value }) => key.length + value.length,
};

const ONE_REQUEST: ChunkLimit<CommitMutation> = {
  ...MUTATION_LIMIT,
  bytesMax: Number.POSITIVE_INFINITY,
};

export class PrewritePhase {
  readonly progress: PrewriteProgress;
  readonly #input: CommitInput;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #origin: ExpiryOrigin;
  #minCommitTs = 0n;
  #maxCommitTs = 0n;
  #isRetry = false;
  /** Whether every request so far has contained all keys of the transaction. */
  #isOneRequest = true;

  constructor(input: CommitInput, context: TxnClientContext, resolver: LockResolver) {
    this.#input = input;
    this.#context = context;
    this.#resolver = resolver;
    this.progress = new PrewriteProgress(input.mutations.length, input.modes);
    this.#origin = new ExpiryOrigin(input.mutations, input.sizeBytes, input.elapsedMs);
  }

  /**
   * Prewrites the keys that the direct calls `sent` have not written. When it throws, it no longer awaits any response.
   */
  async run(sent: readonly DirectPrewrite[], op: Backoffer): Promise<void> {
    this.#recordDirect(sent);
    if (sent.length > 0 && sent.every(isWritten)) return;
    this.#context.gcHold.check(this.#input.startTs);
    const expiring = this.#input.mutations.find(({ expiry }) => expiry !== undefined);
    if (expiring !== undefined) {
      await this.#context.expirySupport.check(expiring.key, this.#input.startTs, op);
    }
    // Checked first, because a transaction that falls back to two phases needs no timestamp here.
    if (this.progress.mode === "onePc" && !(await this.#isOneRegion(op))) {
      this.progress.leaveOnePc();
    }
    if (this.progress.mode !== "twoPhase" || expiring !== undefined) {
      const { nowTs } = this.#input;
      if (nowTs !== undefined) this.#origin.set(nowTs, 0);
      if (nowTs === undefined || this.#origin.isStale) this.#origin.set(await this.#context.timestamp(op));
      this.#boundCommitTs();
    }
    if (this.#needsLargeRequest()) {
      try {
        return await this.#sendAll(this.#input.mutations, ONE_REQUEST, op);
      } catch (error) {
        // The store's entry limit is below the default. It has written nothing of that request, so send smaller ones.
        if (!(error instanceof TikvError && error.code === "KV:Raftstore:EntryTooLarge")) throw error;
        this.#isRetry = true;
      }
    }
    const done = new Set(sent.filter(isWritten).flatMap(({ mutations }) => mutations));
    await this.#sendAll(
      this.#primaryFirst().filter((it) => !done.has(it)),
      MUTATION_LIMIT,
      op,
    );
  }

  /**
   * Records the outcomes of direct calls as if they were responses by Region. Throws a conflict only after all outcomes
   * are recorded, because the caller must know every lock that it has to undo.
   */
  #recordDirect(sent: readonly DirectPrewrite[]): void {
    const errors: kvrpcpb.KeyError[] = [];
    for (const { isOnePc, mutations, outcome } of sent) {
      const keys = mutations.map(({ key }) => key);
      if (!isOnePc) this.progress.leaveOnePc();
      switch (outcome.kind) {
        case "written":
          assert(!isOnePc, "a commit in one phase leaves nothing to take over");
          this.progress.onDone(keys, outcome.commitTs, 0n);
          break;
        case "unknown":
          this.progress.onOpen(keys);
          this.#isRetry = true;
          break;
        case "conflict":
        case "locked":
          errors.push(kvrpcpb.KeyError.decode(outcome.error));
          break;
        case "declined":
        case "unchanged":
          break;
        default:
          unreachable(outcome);
      }
    }
    this.#throwIfConflict(locksOf(errors, this.#input.startTs, this.#context.parts.mode));
  }

  /** Whether values would lose too much of their TTL if the locks were committed as they are. */
  get needsRenewal(): boolean {
    return this.#origin.needsRenewal;
  }

  /**
   * Writes the locks again with a new origin for their TTLs, if necessary. Call it only between the two phases, while
   * no request in flight can commit the primary: readers take the values of a committed transaction from its locks.
   */
  async renew(op: Backoffer): Promise<void> {
    while (this.#origin.needsRenewal) {
      this.#isRetry = true;
      this.#origin.renew(await this.#context.timestamp(op));
      await this.#sendAll(this.#origin.mutations, MUTATION_LIMIT, op);
    }
  }

  #sendAll(mutations: readonly CommitMutation[], limit: ChunkLimit<CommitMutation>, op: Backoffer): Promise<void> {
    const { locator } = this.#context.parts;
    const { concurrencyMax } = this.#context.options;
    const deps = { locator, op, concurrencyMax, settle: true };
    return sendChunks(mutations, limit, deps, this.#send.bind(this));
  }

  /** Snapshots that exist already must not see this commit, so commit_ts is above all timestamps so far. */
  #boundCommitTs(): void {
    const { slackMs, ts } = this.#origin;
    const latestTs = maxCommitTs(ts, slackMs);
    this.#minCommitTs = ts + 1n;
    this.#maxCommitTs = this.#input.serialCheck?.cap(latestTs) ?? latestTs;
  }

  /**
   * Refreshes the timestamps of a delayed prewrite that could commit the transaction. If the keys are split over
   * several requests, all must keep the same origin. If that origin is too old, min_commit_ts passes max_commit_ts, and
   * the store falls back to two phases.
   */
  async #refreshTimestamps(op: Backoffer): Promise<void> {
    const nowTs = await this.#context.timestamp(op);
    op.check();
    if (this.#isOneRequest) {
      this.#origin.move(nowTs);
      this.#boundCommitTs();
    } else if (nowTs >= this.#minCommitTs) {
      this.#minCommitTs = nowTs + 1n;
    }
  }

  /** Returns whether a one-phase commit is possible, but needs a request above the usual size limit. */
  #needsLargeRequest(): boolean {
    const { mutations, sizeBytes } = this.#input;
    return this.progress.mode === "onePc" && sizeBytes > TXN_BATCH_BYTES_MAX && fitsOneEntry(mutations);
  }

  /** Returns whether all keys are in the region of the primary, as the cache knows it. */
  async #isOneRegion(op: Backoffer): Promise<boolean> {
    const { mutations, primary } = this.#input;
    const { endKey, startKey } = await this.#context.parts.locator.locate(primary, op);
    // Mutations are in key order: if the first and the last are in the region, all are.
    return [mutations.at(0), mutations.at(-1)].every(
      (mutation) => mutation !== undefined && keyInRange(mutation.key, startKey, endKey),
    );
  }

  #primaryFirst(): CommitMutation[] {
    const { mutations, primary } = this.#input;
    const at = mutations.findIndex(({ key }) => key === primary);
    const first = mutations[at] as CommitMutation;
    return [first, ...mutations.slice(0, at), ...mutations.slice(at + 1)];
  }

  /** Repeats a Prewrite until it meets no locks; throws conflicts and other key errors. */
  async #send(region: CachedRegion, part: readonly CommitMutation[], op: Backoffer): Promise<object | typeof RELOAD> {
    const keys = part.map(({ key }) => key);
    if (part.length < this.#input.mutations.length) {
      this.#isOneRequest = false;
      this.progress.leaveOnePc();
    }
    const attempts = { ...freshAttempts(), sent: this.#isRetry ? 1 : 0 };
    for (;;) {
      const body = this.#bodies(part, op);
      const response = await this.#context.parts.sender
        .send(region, "Prewrite", body, op, attempts)
        .catch((error: unknown) => {
          if (attempts.isOpen) this.progress.onOpen(keys);
          throw error;
        });
      if (attempts.isOpen) this.progress.onOpen(keys);
      if (response === RELOAD) {
        this.#isRetry ||= attempts.sent > 0;
        return RELOAD;
      }
      if (response.errors.length === 0) {
        const onePcCommitTs = toBigInt(response.onePcCommitTs);
        this.progress.onDone(keys, toBigInt(response.minCommitTs), onePcCommitTs);
        return response;
      }
      this.progress.onRefused(keys);
      await this.#resolveLocks(response.errors, op);
    }
  }

  /**
   * Returns the body of a request. If it could commit values that expire, returns a function that builds one per
   * attempt.
   */
  #bodies(part: readonly CommitMutation[], op: Backoffer): kvrpcpb.IPrewriteRequest | MakeBody<"Prewrite"> {
    if (this.#origin.mutations.length === 0 || this.progress.mode === "twoPhase") return this.#body(part);
    return () => (this.#origin.isStale ? this.#refreshTimestamps(op).then(() => this.#body(part)) : this.#body(part));
  }

  #body(part: readonly CommitMutation[]): kvrpcpb.IPrewriteRequest {
    const { assertions, forUpdateTs, mutations, primary, startTs } = this.#input;
    const { isAsync, mode } = this.progress;
    const isTwoPhase = mode === "twoPhase";
    // Readers wait for a lock that has no min_commit_ts. If they could push commit_ts instead, the serializable check
    // would restart after each push, and might never finish.
    const isPushable = this.#input.serialCheck?.needsTwoPhases !== true;
    const least = isPushable ? (forUpdateTs > startTs ? forUpdateTs : startTs) + 1n : 0n;
    const hasPrimary = part.some(({ key }) => key === primary);
    return {
      mutations: part.map((mutation) => toProto(mutation, this.#origin.ts)),
      primaryLock: primary,
      startVersion: fromBigInt(startTs),
      lockTtl: prewriteTtlMs(this.#input, this.#context.options.managedTtlMs),
      pessimisticActions: forUpdateTs !== 0n ? part.map(actionOf) : [],
      txnSize: mutations.length,
      forUpdateTs: fromBigInt(forUpdateTs),
      minCommitTs: fromBigInt(isTwoPhase ? least : this.#minCommitTs),
      maxCommitTs: fromBigInt(isTwoPhase ? 0n : this.#maxCommitTs),
      useAsyncCommit: isAsync,
      secondaries: isAsync && hasPrimary ? this.#secondaries() : [],
      tryOnePc: mode === "onePc",
      assertionLevel: LEVELS[assertions],
      ...(this.#input.expectedLocks && {
        forUpdateTsConstraints: constraintsOf(part, this.#input.expectedLocks),
      }),
    };
  }

  #secondaries(): Uint8Array[] {
    const { mutations, primary } = this.#input;
    const locks = mutations.filter((mutation) => mutation.key !== primary && leavesLock(mutation));
    return locks.map(({ key }) => key);
  }

  /**
   * Resolves the locks of ended transactions, and waits for commits in progress. It never waits for a pessimistic lock,
   * which lasts as long as its owner's function runs. Readers of our other keys would be blocked for all that time.
   */
  async #resolveLocks(errors: readonly kvrpcpb.KeyError[], op: Backoffer): Promise<void> {
    const locks = locksOf(errors, this.#input.startTs, this.#context.parts.mode);
    this.#throwIfConflict(locks);
    // Only a lock whose owner is alive is a conflict. Otherwise a transaction without retries could never get past the
    // lock of a dead client.
    for (const lock of locks.filter(({ isPessimistic }) => isPessimistic))
      if ((await this.#resolver.forWrite([lock], op)) > 0) throw this.#conflictWith(lock);
    const prewritten = locks.filter(({ isPessimistic }) => !isPessimistic);
    const waitMs = await this.#resolver.forWrite(prewritten, op);
    const reason = `locked by transaction ${(prewritten[0] ?? (locks[0] as LockView)).startTs}`;
    if (waitMs > 0) await op.wait("txnLockFast", reason, 0, waitMs);
    else op.note(reason);
  }

  /** Throws WriteConflict if one of the locks fails this commit regardless of the state of its owner. */
  #throwIfConflict(locks: readonly LockView[]): void {
    const { forUpdateTs, mayRetry, startTs } = this.#input;
    const winner = locks.find((lock) => {
      // Stores report other transactions' locks to a pessimistic prewrite as expired. Resolving them would abort live
      // transactions.
      if (forUpdateTs !== 0n) return true;
      // The next attempt waits in the key's lock queue, and finds out there whether the owner is alive.
      if (lock.isPessimistic) return mayRetry === true;
      // Two commits may each have prewritten a key that the other needs, and no deadlock detector sees that. So only a
      // younger transaction waits for an older one. The older one loses nothing by failing now, because it would
      // conflict with the younger one's commit anyway.
      return lock.startTs > startTs;
    });
    if (winner !== undefined) throw this.#conflictWith(winner);
  }

  #conflictWith({ key, startTs }: LockView): WriteConflictError {
    const { mode } = this.#context.parts;
    return new WriteConflictError(mode.fromWire(key), startTs, 0n, "locked by another transaction");
  }
}

export function prewriteTtlMs({ elapsedMs, isPessimistic, sizeBytes }: CommitInput, managedTtlMs: number): number {
  return isPessimistic ? fromMs(elapsedMs() + managedTtlMs) : lockTtlMs(sizeBytes, elapsedMs(), managedTtlMs);
}

function constraintsOf(
  part: readonly CommitMutation[],
  expected: ReadonlyMap<string, bigint>,
): kvrpcpb.PrewriteRequest.IForUpdateTSConstraint[] {
  return part.flatMap(({ key }, index) => {
    const ts = expected.get(mapKey(key));
    return ts === undefined ? [] : { index, expectedForUpdateTs: fromBigInt(ts) };
  });
}

function isWritten({ outcome }: DirectPrewrite): boolean {
  return outcome.kind === "written";
}

function toProto({ assertion, expiry, key, op, value }: CommitMutation, nowTs: bigint): kvrpcpb.IMutation {
  if (expiry === undefined) return { op, key, value, assertion };
  const { Insert, InsertExpiring, PutExpiring } = kvrpcpb.Op;
  const expiresTs = fromBigInt(expiresTsOf(expiry, nowTs));
  return { op: op === Insert ? InsertExpiring : PutExpiring, key, value, assertion, expiresTs };
}
