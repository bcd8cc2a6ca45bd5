/** The direct calls (direct.ts) of transactions that span stores, lock keys or have reads to check. */
import type { KeyRange } from "../../base/index.js";
import { flagOf, listOf, numberOf, type Part, packParts, partOf, partsOf, required } from "./parts.js";

/** One store's part of an async commit, or of the first of two phases. */
export interface PrewritePart {
  readonly startTs: bigint;
  /** A PrewriteRequest without start_ts. For an async commit, it has no min_commit_ts either. */
  readonly prewrite: Uint8Array;
  /** Whether the store raises an async commit's min_commit_ts above the current timestamp. One part is enough. */
  readonly takesTimestamp: boolean;
  /** See WriteRequest. */
  readonly mustNotWait: boolean;
}

/** What a serializable transaction has read without a lock. */
export interface CheckedReads {
  readonly readTs: bigint;
  readonly keys: readonly Uint8Array[];
  /** An empty end is no bound. */
  readonly ranges: readonly KeyRange[];
  /** A pair that must exist at commit_ts, however often it has been written. */
  readonly held: { readonly key: Uint8Array; readonly value: Uint8Array } | undefined;
}

export interface CheckedWrite {
  /** The request of DIRECT.write. */
  readonly write: Uint8Array;
  readonly reads: CheckedReads;
}

export interface LockReadRequest {
  /** A PessimisticLockRequest. */
  readonly lock: Uint8Array;
  /** The keys to read once all locks are held. */
  readonly reads: readonly Uint8Array[];
}

export interface LockResponse {
  /**
   * A PessimisticLockResponse. It has `notFounds` for each key that was locked, and the error of the first key that was
   * not.
   */
  readonly response: Uint8Array;
  /**
   * A timestamp at or above all versions of the locked keys, or 0n if PD did not supply one. Undefined if the request's
   * for_update_ts is already high enough.
   */
  readonly forUpdateTs: bigint | undefined;
  /**
   * Only for a LockRead that has locked all its keys: the response to its read, which may be declined. The read is at
   * `forUpdateTs`, which was taken after the last lock and is unique to this call.
   */
  readonly read?: Part;
}

/** The maximum number of keys that one call locks. */
export const LOCKED_KEYS_MAX = 4096;
/** The maximum number of keys and ranges in one CheckedWrite or Check. */
export const CHECKED_READS_MAX = 1024;
/** The records that a CheckedWrite may read. It does so in one turn, while its transaction holds latches. */
export const CHECKED_RECORDS_MAX = 2048;
/** The maximum number of keys that one LockRead reads. */
export const PREFETCHED_KEYS_MAX = 64;

function packRanges(ranges: readonly KeyRange[]): [starts: Uint8Array, ends: Uint8Array] {
  return [packParts(ranges.map(({ start }) => start)), packParts(ranges.map(({ end }) => end))];
}

function rangesOf(starts: Part, ends: Part): KeyRange[] {
  const endKeys = listOf(ends);
  return listOf(starts).map((start, i) => ({ start, end: required(endKeys[i]) }));
}

export function packPrewritePart(part: PrewritePart): Uint8Array {
  const { mustNotWait, prewrite, startTs, takesTimestamp } = part;
  return packParts([partOf(startTs), prewrite, flagOf(takesTimestamp), undefined, flagOf(mustNotWait)]);
}

export function prewritePartOf(bytes: Uint8Array): PrewritePart {
  const [start, prewrite, takes, _unused, noWait] = required(partsOf(bytes));
  return {
    startTs: required(numberOf(start)),
    prewrite: required(prewrite),
    takesTimestamp: takes !== undefined,
    mustNotWait: noWait !== undefined,
  };
}

export function packCheckedWrite({ reads, write }: CheckedWrite): Uint8Array {
  const { held, keys, ranges, readTs } = reads;
  return packParts([write, partOf(readTs), packParts(keys), ...packRanges(ranges), held?.key, held?.value]);
}

export function checkedWriteOf(bytes: Uint8Array): CheckedWrite {
  const [write, read, keys, starts, ends, key, value] = required(partsOf(bytes));
  const reads = {
    readTs: required(numberOf(read)),
    keys: listOf(keys),
    ranges: rangesOf(starts, ends),
    held: key && { key, value: required(value) },
  };
  return { write: required(write), reads };
}

export function packLockRead({ lock, reads }: LockReadRequest): Uint8Array {
  return packParts([lock, packParts(reads)]);
}

export function lockReadOf(bytes: Uint8Array): LockReadRequest {
  const [lock, reads] = required(partsOf(bytes));
  return { lock: required(lock), reads: listOf(reads) };
}

export function packLockResponse({ forUpdateTs, read, response }: LockResponse): Uint8Array {
  return packParts([response, partOf(forUpdateTs), read]);
}

/** Returns undefined if the call was declined. */
export function lockResponseOf(bytes: Uint8Array): LockResponse | undefined {
  const parts = partsOf(bytes);
  return parts && { response: required(parts[0]), forUpdateTs: numberOf(parts[1]), read: parts[2] };
}
