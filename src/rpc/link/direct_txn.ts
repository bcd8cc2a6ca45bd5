/** The direct calls (direct.ts) of transactions that span stores or lock keys. */
import { flagOf, needed, numberOf, type Part, packParts, partOf, partsOf } from "./parts.js";

/** One store's part of an async commit. Its WriteAnswer has min_commit_ts in place of commit_ts. */
export interface PrewritePart {
  readonly startTs: bigint;
  /** A PrewriteRequest without start_ts and min_commit_ts. */
  readonly prewrite: Uint8Array;
  /** Whether the store raises min_commit_ts above the current timestamp. One part is enough. */
  readonly takesTimestamp: boolean;
  /**
   * Whether it has all keys of the transaction. That ends a reservation; stores of 0.5.0 also commit the locks then.
   */
  readonly isWhole: boolean;
  /** See WriteRequest. */
  readonly mustNotWait: boolean;
}

export interface LockReadRequest {
  /** A PessimisticLockRequest. */
  readonly lock: Uint8Array;
  /** The keys to read once all locks are held. */
  readonly reads: readonly Uint8Array[];
}

export interface LockAnswer {
  /** A PessimisticLockResponse, with `notFounds` for each key that is locked, and the error of the next. */
  readonly response: Uint8Array;
  /**
   * A timestamp that covers all versions of the locked keys, or 0n if PD has given none. Undefined if the
   * for_update_ts of the request does.
   */
  readonly forUpdateTs: bigint | undefined;
  /**
   * Of a LockRead that has locked all its keys: the answer to its read, which may be declined. The read is at
   * `forUpdateTs`, which was taken after the last lock, and which no other call gets.
   */
  readonly read?: Part;
}

/** The most keys of a call that locks. */
export const LOCKED_KEYS_MAX = 4096;
/** The most keys that such a call reads. */
export const PREFETCHED_KEYS_MAX = 64;

/** See store/server/link/reserve.ts. */
export interface ReserveRequest {
  readonly context: Uint8Array;
  /** The start_ts of the transaction's first run. */
  readonly id: bigint;
  readonly keys: readonly Uint8Array[];
  /** Further keys that the transaction is likely to read. */
  readonly reads: readonly Uint8Array[];
}

export interface Grant {
  /** No other call gets it. */
  readonly ts: bigint;
  /** A byte for each reserved key: 1 if it is known to have a version above `id`. */
  readonly changed: Uint8Array;
  /** The answer to a read of `keys` and `reads` at `ts`. It may be declined. */
  readonly read: Uint8Array;
}

/** The answer to a reserve call that is to be repeated, and to every renew call. */
export const NO_GRANT = packParts([]);

/** Keeps or ends a reservation. */
export interface RenewRequest {
  readonly id: bigint;
  /** The first of its keys. */
  readonly key: Uint8Array;
  /** The start_ts of the run, once that has begun. */
  readonly runTs: bigint | undefined;
  readonly ends: boolean;
}

const listOf = (part: Part): Uint8Array[] => needed(partsOf(needed(part))).map(needed);

export function packPrewritePart(part: PrewritePart): Uint8Array {
  const flags = [part.takesTimestamp, part.isWhole, part.mustNotWait].map(flagOf);
  return packParts([partOf(part.startTs), part.prewrite, ...flags]);
}

export function prewritePartOf(bytes: Uint8Array): PrewritePart {
  const [start, prewrite, takes, whole, noWait] = needed(partsOf(bytes));
  return {
    startTs: needed(numberOf(start)),
    prewrite: needed(prewrite),
    takesTimestamp: takes !== undefined,
    isWhole: whole !== undefined,
    mustNotWait: noWait !== undefined,
  };
}

export function packLockRead({ lock, reads }: LockReadRequest): Uint8Array {
  return packParts([lock, packParts(reads)]);
}

export function lockReadOf(bytes: Uint8Array): LockReadRequest {
  const [lock, reads] = needed(partsOf(bytes));
  return { lock: needed(lock), reads: listOf(reads) };
}

export function packLockAnswer({ forUpdateTs, read, response }: LockAnswer): Uint8Array {
  return packParts([response, partOf(forUpdateTs), read]);
}

/** Returns undefined if the call was declined. */
export function lockAnswerOf(bytes: Uint8Array): LockAnswer | undefined {
  const parts = partsOf(bytes);
  return parts && { response: needed(parts[0]), forUpdateTs: numberOf(parts[1]), read: parts[2] };
}

export function reserveOf(bytes: Uint8Array): ReserveRequest {
  const [context, id, _isLastStore, keys, reads] = needed(partsOf(bytes));
  return {
    context: needed(context),
    id: needed(numberOf(id)),
    keys: listOf(keys),
    reads: listOf(reads),
  };
}

export function packGrant({ changed, read, ts }: Grant): Uint8Array {
  return packParts([partOf(ts), changed, read]);
}

export function renewOf(bytes: Uint8Array): RenewRequest {
  const [id, key, run, ends] = needed(partsOf(bytes));
  return {
    id: needed(numberOf(id)),
    key: needed(key),
    runTs: numberOf(run),
    ends: ends !== undefined,
  };
}
