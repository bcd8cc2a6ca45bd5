/** The direct calls (direct.ts) of transactions that span stores or lock keys. */
import { flagOf, needed, numberOf, type Part, packParts, partOf, partsOf } from "./parts.js";

/** One store's part of an async commit. Its WriteAnswer has min_commit_ts in place of commit_ts. */
export interface PrewritePart {
  readonly startTs: bigint;
  /** A PrewriteRequest without start_ts and min_commit_ts. */
  readonly prewrite: Uint8Array;
  /** Whether the store raises min_commit_ts above the current timestamp. One part is enough. */
  readonly takesTimestamp: boolean;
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

const listOf = (part: Part): Uint8Array[] => needed(partsOf(needed(part))).map(needed);

export function packPrewritePart(part: PrewritePart): Uint8Array {
  const { mustNotWait, prewrite, startTs, takesTimestamp } = part;
  return packParts([partOf(startTs), prewrite, flagOf(takesTimestamp), undefined, flagOf(mustNotWait)]);
}

export function prewritePartOf(bytes: Uint8Array): PrewritePart {
  const [start, prewrite, takes, _unused, noWait] = needed(partsOf(bytes));
  return {
    startTs: needed(numberOf(start)),
    prewrite: needed(prewrite),
    takesTimestamp: takes !== undefined,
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
