/**
 * The first of two phases: locks the keys of a transaction, with one call to each store or else Region by Region.
 * These requests never commit it.
 * Source: client-go txnkv/transaction/prewrite.go.
 */

import { fromBigInt, fromMs, kvrpcpb } from "../../../format/pb/index.js";
import { DIRECT, type WriteOutcome } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { type AssertionLevelName, TXN_BATCH_BYTES_MAX } from "../../options/txn.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import { type ChunkLimit, sendChunks } from "../../region/chunks.js";
import { type DirectRoute, RELOAD } from "../../region/request.js";
import { freshAttempts, type TxnClientContext } from "../context.js";
import { directBytesMax, sendParts } from "../direct/calls.js";
import { mutationProto, withContext } from "../direct/prewrite_bytes.js";
import { storeParts } from "../direct/routes.js";
import { TxnAbortedError, WriteConflictError } from "../errors.js";
import type { SerialCheck } from "../isolation/serial_check.js";
import { locksOf } from "../key_error.js";
import type { LockResolver } from "../lock/resolver.js";
import type { LockView } from "../lock/view.js";
import { ExpiryOrigin } from "./expiry_origin.js";
import { actionOf, type CommitMutation, lockTtlMs, ONE_PC_KEYS_MAX } from "./plan.js";

/** The input of a commit. */
export interface CommitInput {
  readonly startTs: bigint;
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
  /** Set if some keys were locked at a later timestamp than that. commit_ts must be above it. */
  readonly lockedTs?: bigint | undefined;
  /** By map key: the for_update_ts that a lock must have; see PessimisticLocks. */
  readonly expectedLocks?: ReadonlyMap<string, bigint> | undefined;
  /** The latest commit_ts that a store may choose. Above it, a direct call only locks its keys for two phases. */
  readonly maxCommitTs?: bigint | undefined;
  /** The first expiry of a counter from which a sum was computed. commit_ts must be below it. */
  readonly sumsExpireTs?: bigint | undefined;
  /** Bytes of keys and values. */
  readonly sizeBytes: number;
  /** Returns the time since the transaction began. */
  readonly elapsedMs: () => number;
  readonly assertions: AssertionLevelName;
  /** Which direct calls may commit the transaction. */
  readonly modes: { readonly onePc: boolean; readonly async: boolean };
  /** Only for a serializable transaction. */
  readonly serialCheck?: SerialCheck | undefined;
}

/** A direct call, and its outcome. */
export interface DirectPrewrite {
  readonly mutations: readonly CommitMutation[];
  readonly isOnePc?: boolean;
  readonly outcome: WriteOutcome;
}

const LEVELS: Readonly<Record<AssertionLevelName, kvrpcpb.AssertionLevel>> = {
  off: kvrpcpb.AssertionLevel.Off,
  fast: kvrpcpb.AssertionLevel.Fast,
  strict: kvrpcpb.AssertionLevel.Strict,
};

const MUTATION_LIMIT: ChunkLimit<CommitMutation> = {
  itemsMax: Number.POSITIVE_INFINITY,
  bytesMax: TXN_BATCH_BYTES_MAX,
  sizeOf: ({ key, value }) => key.length + value.length,
};

export class PrewritePhase {
  readonly #input: CommitInput;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #origin: ExpiryOrigin;
  readonly #mayBeLocked = new Set<CommitMutation>();
  readonly #locksPrimary: boolean;
  #isRetry = false;

  constructor(input: CommitInput, context: TxnClientContext, resolver: LockResolver) {
    this.#input = input;
    this.#context = context;
    this.#resolver = resolver;
    this.#locksPrimary = input.mutations.some(({ key }) => key === input.primary);
    this.#origin = new ExpiryOrigin(input.mutations, input.sizeBytes, input.elapsedMs);
  }

  /** The mutations that are locked, or that a request without a response may lock, now or later. */
  get mayBeLocked(): ReadonlySet<CommitMutation> {
    return this.#mayBeLocked;
  }

  /**
   * Prewrites the keys that the direct calls `sent` have not written. When it throws, it no longer awaits any response.
   */
  async run(sent: readonly DirectPrewrite[], op: Backoffer): Promise<void> {
    const { mutations, nowTs, startTs } = this.#input;
    let written = this.#takeOver(sent);
    this.#context.gcHold.check(startTs);
    const expiring = mutations.find(({ expiry }) => expiry !== undefined);
    if (expiring !== undefined) await this.#context.expirySupport.check(expiring.key, startTs, op);
    await this.#origin.begin(nowTs, () => this.#context.timestamp(op));
    // A direct call that arrives between two of these requests locks the other keys with the store's own origin.
    if (this.#isRetry) this.#origin.outdate();
    // After a direct call that has failed, only a request by Region reports the reason.
    if (sent.length === 0) written = this.#takeOver(await this.#sendByStore(op));
    const left = this.#primaryFirst().filter((mutation) => !written.has(mutation));
    await this.#sendAll(left, op);
  }

  /** Each request is the Prewrite of several Regions, and so is as harmless as those if it is late or repeated. */
  async #sendByStore(op: Backoffer): Promise<readonly DirectPrewrite[]> {
    const [context, { mutations, sizeBytes, startTs }] = [this.#context, this.#input];
    if (sizeBytes > directBytesMax(context) || mutations.length > ONE_PC_KEYS_MAX) return [];
    const keys = mutations.map(({ key }) => key);
    const prewriteOf = (part: readonly CommitMutation[], route: DirectRoute) => {
      const body = kvrpcpb.PrewriteRequest.encode({ ...this.#body(part), startVersion: null }).finish();
      return { startTs, prewrite: withContext(route, body), takesTimestamp: false };
    };
    const parts = storeParts(context, keys) ?? [];
    return sendParts(context, { mutations, parts, path: DIRECT.firstPhase }, prewriteOf, op);
  }

  /**
   * Returns the mutations that direct calls have written. Throws a conflict only after all outcomes are recorded,
   * because the caller must know every lock that it has to undo.
   */
  #takeOver(sent: readonly DirectPrewrite[]): ReadonlySet<CommitMutation> {
    const errors: kvrpcpb.KeyError[] = [];
    for (const { mutations, outcome } of sent) {
      if (outcome.kind === "written" || outcome.kind === "unknown") this.#noteLocks(mutations);
      if (outcome.kind === "conflict" || outcome.kind === "locked") errors.push(kvrpcpb.KeyError.decode(outcome.error));
      this.#isRetry ||= outcome.kind === "unknown";
    }
    this.#throwIfConflict(locksOf(errors, this.#input.startTs, this.#context.parts.mode));
    return new Set(sent.flatMap(({ mutations, outcome }) => (outcome.kind === "written" ? mutations : [])));
  }

  #noteLocks(mutations: readonly CommitMutation[]): void {
    for (const mutation of mutations) this.#mayBeLocked.add(mutation);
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
      await this.#sendAll(this.#origin.mutations, op);
    }
  }

  /** Throws WriteConflict unless the reads of the transaction still hold at `commitTs`, or TxnAborted. */
  async checkReads(commitTs: bigint, op: Backoffer): Promise<void> {
    const { serialCheck, startTs, sumsExpireTs } = this.#input;
    if (sumsExpireTs !== undefined && sumsExpireTs <= commitTs)
      throw new TxnAbortedError(startTs, "a counter has expired during its commit");
    if (serialCheck !== undefined) this.#origin.allowForCheck(await serialCheck.run(startTs, commitTs, op));
  }

  #sendAll(mutations: readonly CommitMutation[], op: Backoffer): Promise<void> {
    const { locator } = this.#context.parts;
    const { concurrencyMax } = this.#context.options;
    const deps = { locator, op, concurrencyMax, settle: true };
    return sendChunks(mutations, MUTATION_LIMIT, deps, this.#send.bind(this));
  }

  #primaryFirst(): CommitMutation[] {
    const { mutations, primary } = this.#input;
    return [...mutations.filter(({ key }) => key === primary), ...mutations.filter(({ key }) => key !== primary)];
  }

  /** Repeats a Prewrite until it meets no locks; throws conflicts and other key errors. */
  async #send(region: CachedRegion, part: readonly CommitMutation[], op: Backoffer): Promise<object | typeof RELOAD> {
    const attempts = { ...freshAttempts(), sent: this.#isRetry ? 1 : 0 };
    for (;;) {
      const response = await this.#context.parts.sender
        .send(region, "Prewrite", this.#body(part), op, attempts)
        .finally(() => attempts.isOpen && this.#noteLocks(part));
      if (response === RELOAD) {
        this.#isRetry ||= attempts.sent > 0;
        return RELOAD;
      }
      if (response.errors.length === 0) {
        this.#noteLocks(part);
        return response;
      }
      await this.#resolveLocks(response.errors, op);
    }
  }

  #body(part: readonly CommitMutation[]): kvrpcpb.IPrewriteRequest {
    const { assertions, forUpdateTs, mutations, primary, startTs } = this.#input;
    // Readers wait for a lock that has no min_commit_ts. If they could push commit_ts instead, the serializable check
    // would restart after each push, and might never finish. Nor can they push a primary that gets no lock.
    const isPushable = this.#input.serialCheck?.hasReads !== true && this.#locksPrimary;
    const least = isPushable ? (forUpdateTs > startTs ? forUpdateTs : startTs) + 1n : 0n;
    return {
      mutations: part.map((mutation) => mutationProto(mutation, this.#origin.ts)),
      primaryLock: primary,
      startVersion: fromBigInt(startTs),
      lockTtl: prewriteTtlMs(this.#input, this.#context.options.managedTtlMs),
      pessimisticActions: forUpdateTs !== 0n ? part.map(actionOf) : [],
      txnSize: mutations.length,
      forUpdateTs: fromBigInt(forUpdateTs),
      minCommitTs: fromBigInt(least),
      assertionLevel: LEVELS[assertions],
      ...(this.#input.expectedLocks && {
        forUpdateTsConstraints: constraintsOf(part, this.#input.expectedLocks),
      }),
    };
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
