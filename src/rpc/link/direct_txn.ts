/** The direct calls (direct.ts) of transactions that span stores, lock keys or reserve them. */
import { flagOf, needed, numberOf, type Part, packParts, partOf, partsOf } from "./parts.js";

/** One store's part of an async commit. Its WriteAnswer has min_commit_ts in place of commit_ts. */
export interface PrewritePart {
  readonly startTs: bigint;
  /** A PrewriteRequest without start_ts and min_commit_ts. */
  readonly prewrite: Uint8Array;
  /** Whether the store raises min_commit_ts above the current timestamp. One part is enough. */
  readonly takesTimestamp: boolean;
  /** Whether it has all keys of the transaction. Then the store commits the locks itself. */
  readonly isWhole: boolean;
}

export interface LockAnswer {
  /** A PessimisticLockResponse, with `notFounds` for each key that is locked, and the error of the next. */
  readonly response: Uint8Array;
  /** Set if a key has a version above for_update_ts: a timestamp that covers it, or 0n if PD has given none. */
  readonly forUpdateTs: bigint | undefined;
}

/** The most keys of a lock or reserve call. */
export const RESERVED_KEYS_MAX = 4096;
/** The answer to a reserve call with more keys has no values. */
export const PREFETCHED_KEYS_MAX = 64;

/** See store/storage/lock/reservations.ts. */
export interface ReserveRequest {
  readonly context: Uint8Array;
  readonly id: bigint;
  readonly isLast: boolean;
  readonly keys: readonly Uint8Array[];
  /** Further keys that the transaction is likely to read. */
  readonly reads: readonly Uint8Array[];
}

export interface Grant {
  /** Above all commits of the keys so far. No other call gets it. */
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
  /** One of its keys. */
  readonly key: Uint8Array;
  /** The start_ts of the run, once that has begun. */
  readonly runTs: bigint | undefined;
  readonly ends: boolean;
}

export function packPrewritePart({
  isWhole,
  prewrite,
  startTs,
  takesTimestamp,
}: PrewritePart): Uint8Array {
  return packParts([partOf(startTs), prewrite, flagOf(takesTimestamp), flagOf(isWhole)]);
}

export function prewritePartOf(bytes: Uint8Array): PrewritePart {
  const [start, prewrite, takes, whole] = needed(partsOf(bytes));
  return {
    startTs: needed(numberOf(start)),
    prewrite: needed(prewrite),
    takesTimestamp: takes !== undefined,
    isWhole: whole !== undefined,
  };
}

export function packLockAnswer({ forUpdateTs, response }: LockAnswer): Uint8Array {
  return packParts([response, partOf(forUpdateTs)]);
}

/** Returns undefined if the call was declined. */
export function lockAnswerOf(bytes: Uint8Array): LockAnswer | undefined {
  const parts = partsOf(bytes);
  return parts && { response: needed(parts[0]), forUpdateTs: numberOf(parts[1]) };
}

export function packReserve({ context, id, isLast, keys, reads }: ReserveRequest): Uint8Array {
  return packParts([context, partOf(id), flagOf(isLast), packParts(keys), packParts(reads)]);
}

export function reserveOf(bytes: Uint8Array): ReserveRequest {
  const [context, id, last, keys, reads] = needed(partsOf(bytes));
  const listOf = (part: Part): Uint8Array[] => needed(partsOf(needed(part))).map(needed);
  return {
    context: needed(context),
    id: needed(numberOf(id)),
    isLast: last !== undefined,
    keys: listOf(keys),
    reads: listOf(reads),
  };
}

export function packGrant({ changed, read, ts }: Grant): Uint8Array {
  return packParts([partOf(ts), changed, read]);
}

/** Returns undefined if the call was declined. */
export function grantOf(bytes: Uint8Array): Grant | "waiting" | undefined {
  const parts = partsOf(bytes);
  if (parts?.length === 0) return "waiting";
  return (
    parts && { ts: needed(numberOf(parts[0])), changed: needed(parts[1]), read: needed(parts[2]) }
  );
}

export function packRenew({ ends, id, key, runTs }: RenewRequest): Uint8Array {
  return packParts([partOf(id), key, partOf(runTs), flagOf(ends)]);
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
