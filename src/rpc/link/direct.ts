/**
 * Direct calls: the store takes the timestamps itself, so each call is one round trip. Hot path.
 *
 * Requests and responses are lists of parts (parts.ts), whose order only this file and its siblings know. The order
 * never changes, because a client of a shared directory may run another version. A response that is not a list of parts
 * declines the call, which then has had no effect. A request that lacks a part throws MalformedWire.
 */

import { assert, EMPTY_BYTES, MIB } from "../../base/index.js";
import type { EntryShape } from "../../format/codec/index.js";
import { flagOf, numberOf, type Part, packParts, partOf, partsOf, required } from "./parts.js";
import { leadingU64, u64Bytes } from "./timestamps.js";

export const DIRECT = {
  read: "/link/Read",
  /** Reads the first page of a scan at a new timestamp. The response has that timestamp and a kvrpcpb.ScanResponse. */
  scan: "/link/Scan",
  write: "/link/Write",
  /** A Write that commits only if the reads of its transaction still hold. */
  checkedWrite: "/link/CheckedWrite",
  /** One of those two, with adds that the store evaluates. */
  add: "/link/Add",
  /** Announces adds to the keys of a ReadRequest, and tells how hot each key is. Stores of 0.8.0 lack it. */
  countAdds: "/link/CountAdds",
  /** Checks a page of the reads of a commit in two phases. Stores of 0.8.0 lack it. */
  check: "/link/Check",
  update: "/link/Update",
  stamp: "/link/Stamp",
  prewrite: "/link/Prewrite",
  /** A Prewrite for two phases, which never commits. Stores of 0.8.0 lack it. */
  firstPhase: "/link/FirstPhase",
  /** The request is a kvrpcpb.CommitRequest, and the response a WriteResponse. */
  commit: "/link/Commit",
  /** A kvrpcpb.PessimisticLockRequest, whose keys are locked one after the other. */
  lock: "/link/Lock",
  /** The same, and then a read at a new timestamp. */
  lockRead: "/link/LockRead",
} as const;

const WRITES = new Set<string>([
  DIRECT.write,
  DIRECT.checkedWrite,
  DIRECT.add,
  DIRECT.update,
  DIRECT.stamp,
  DIRECT.prewrite,
  DIRECT.firstPhase,
]);

export function isDirectWrite(path: string): boolean {
  return WRITES.has(path);
}

/** The response to a call that has had no effect. */
export const DECLINED = EMPTY_BYTES;

/** A read of several keys is declined with TOO_LARGE if their values exceed this size. */
export const READ_BYTES_MAX = 8 * MIB;
export const TOO_LARGE = Uint8Array.of(1);

export const UPDATE = {
  /** Writes nothing. The response may have an empty value in place of the present one. */
  look: 0,
  /** Writes the value, or deletes the key, if the present value is the operand. */
  swap: 1,
  /** Adds the operand to the present value, if both are counters below ADDEND_LIMIT. */
  add: 2,
  /** Writes the present value again, if there is one. */
  renew: 3,
} as const;

/** The sum of two numbers below this magnitude is a safe integer, so the addition in the store cannot overflow. */
export const ADDEND_LIMIT = 1e15;

export interface ReadRequest {
  /** An encoded kvrpcpb.Context. */
  readonly context: Uint8Array;
  /** The timestamp to read at. If undefined, the store takes a new one. */
  readonly ts: bigint | undefined;
  readonly keys: readonly Uint8Array[];
}

/** Both lists are in the order of the keys. */
export interface ReadResponse {
  readonly values: readonly Part[];
  /** The list ends after the last key that expires. Earlier keys without an expiry have 0n. */
  readonly expiries: readonly bigint[];
}

/** The most records that a scan looks up. With one more key, a store reads them in one turn and within their bytes. */
export const LOOKUPS_MAX = 255;

/** What a scan reads beside its page, at the same timestamp. Stores of 0.8.0 ignore it. */
export interface Lookups {
  readonly key: Uint8Array;
  /** For the entries of an index: the records of the first `count` of them. */
  readonly records?: (EntryShape & { readonly count: number }) | undefined;
}

/** The fields but the last are those of kvrpcpb.ScanRequest. */
export interface PageRequest {
  readonly context: Uint8Array;
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly limit: number;
  readonly keyOnly: boolean;
  readonly reverse: boolean;
  readonly needSum: boolean;
  readonly bytesMax?: number | undefined;
  readonly lookups?: Lookups | undefined;
}

/** The response to DIRECT.scan. Its timestamp is unique to this call. */
export interface FirstPageResponse {
  readonly ts: bigint;
  /** The encoded page. The read may be declined although the timestamp is valid, for example because of a lock. */
  readonly read: Uint8Array;
  /** The response of a Read of the lookups: their key, and then the records. It may be declined by itself. */
  readonly found?: Part;
}

export interface WriteRequest {
  /** A PrewriteRequest for one phase, without timestamps. */
  readonly prewrite: Uint8Array;
  /** Whether the prewrite has expiries. They are relative to the current time. */
  readonly hasExpiries: boolean;
  /**
   * Whether the write depends on no read. Its start_ts then only identifies it, and a newer version is not a conflict.
   */
  readonly isBlind: boolean;
  /**
   * Whether the caller may time out or abort within COMMIT_WAIT_MS. The store then does not make the write wait for
   * another commit, because a caller that abandons a write in flight cannot know its outcome.
   */
  readonly mustNotWait: boolean;
}

/** Reads a key and writes it in one transaction. */
export interface UpdateRequest {
  readonly context: Uint8Array;
  readonly key: Uint8Array;
  /** One of UPDATE. */
  readonly kind: number | undefined;
  readonly operand: Part;
  readonly value: Part;
  /** The time to live, as a difference of timestamps. 0n: forever; undefined: the key keeps its expiry. */
  readonly life: bigint | undefined;
}

/**
 * A pair into which the store inserts the transaction's timestamp, as 16 hex digits, and the physical time of that
 * timestamp. The key is `prefix` followed by the array [time + delayMs, timestamp + suffix]. The value is `head`, the
 * timestamp, and `tail`.
 */
export interface StampedPair {
  readonly prefix: Uint8Array;
  readonly suffix: Uint8Array;
  /** If missing, the key is deleted. */
  readonly head: Part;
  readonly tail: Uint8Array;
}

/** Writes StampedPairs in one transaction. The response has the timestamp in `seen`. */
export interface StampRequest {
  readonly context: Uint8Array;
  /**
   * A key that gets a commit record without a change of its value. The client does not know the stamped keys, so after
   * a lost response it checks this key to learn the outcome of the transaction.
   */
  readonly fenceKey: Part;
  readonly delayMs: bigint;
  readonly pairs: readonly StampedPair[];
}

/** Without a start_ts, the store chooses one. */
export type Started<R> = R & { readonly startTs: bigint | undefined };

/** What an update has read, and at which timestamp. */
export interface Seen {
  readonly value: Part;
  readonly expiresTs: bigint;
  readonly ts: bigint;
}

/** The outcome of a direct write. Only "written" has had an effect, and "unknown" may have had one. */
export type WriteOutcome =
  /** For one store's part of an async commit, `commitTs` is its min_commit_ts. For two phases, it means nothing. */
  | { readonly kind: "written"; readonly commitTs: bigint; readonly seen?: Seen | undefined }
  /** An update has found nothing to write. Or the adds to `key` cannot be applied to the value that they have seen. */
  | { readonly kind: "unchanged"; readonly seen: Seen; readonly key?: Part }
  /** A newer version, or a lock, is in the way. `error` is an encoded kvrpcpb.KeyError. */
  | { readonly kind: "conflict"; readonly error: Uint8Array }
  | { readonly kind: "locked"; readonly error: Uint8Array }
  /** Not written for any other reason. The client falls back to requests by Region, which report the reason. */
  | { readonly kind: "declined" }
  /** No response has arrived, or the store itself does not know the outcome. */
  | { readonly kind: "unknown"; readonly why: string };

export type KnownOutcome = Exclude<WriteOutcome, { kind: "unknown" }>;

export const WRITE_DECLINED = { kind: "declined" } as const;

export interface WriteResponse {
  readonly outcome: KnownOutcome;
  /**
   * A unique timestamp that the client can use as the start_ts of a later write. Only sent if the request had a
   * start_ts.
   */
  readonly prefetchedTs?: bigint | undefined;
}

export function packRead({ context, keys, ts }: ReadRequest): Uint8Array {
  return packParts([context, partOf(ts), ...keys]);
}

export function readOf(bytes: Uint8Array): ReadRequest {
  const parts = required(partsOf(bytes));
  return { context: required(parts[0]), ts: numberOf(parts[1]), keys: parts.slice(2).map(required) };
}

export function packReadResponse({ expiries, values }: ReadResponse): Uint8Array {
  if (expiries.length === 0) return packParts(values);
  return packParts([...values, ...Array.from(expiries, (ts) => partOf(ts || undefined))]);
}

/** `count` is the number of keys. Returns undefined if the call was declined. */
export function readResponseOf(bytes: Uint8Array, count: number): ReadResponse | undefined {
  const values = partsOf(bytes);
  return values && { values, expiries: values.splice(count).map((part) => numberOf(part) ?? 0n) };
}

const u32Part = (number: number | undefined): Part => (number === undefined ? undefined : u64Bytes(BigInt(number)));
const u32Of = (part: Part): number => Number(BigInt.asUintN(32, required(numberOf(part))));

export function packPage(request: PageRequest): Uint8Array {
  const { bytesMax, context, endKey, keyOnly, limit, lookups, needSum, reverse, startKey } = request;
  const parts = [context, startKey, endKey, u32Part(limit), flagOf(keyOnly), flagOf(reverse), flagOf(needSum)];
  const records = lookups?.records;
  if (bytesMax !== undefined || lookups) parts.push(u32Part(bytesMax));
  if (lookups) parts.push(lookups.key);
  if (records) parts.push(records.recordPrefix, u32Part(records.count));
  if (records?.after) parts.push(u32Part(records.after.bytes), u32Part(records.after.parts));
  return packParts(parts);
}

function lookupsOf([key, recordPrefix, count, bytes, parts]: readonly Part[]): Lookups | undefined {
  const after = bytes && { bytes: u32Of(bytes), parts: u32Of(parts) };
  return key && { key, records: recordPrefix && { recordPrefix, count: u32Of(count), after } };
}

export function pageRequestOf(bytes: Uint8Array): PageRequest {
  const [context, startKey, endKey, limit, keyOnly, reverse, needSum, bytesMax, ...rest] = required(partsOf(bytes));
  const lookups = lookupsOf(rest);
  return {
    context: required(context),
    startKey: required(startKey),
    endKey: required(endKey),
    limit: u32Of(limit),
    keyOnly: keyOnly !== undefined,
    reverse: reverse !== undefined,
    needSum: needSum !== undefined,
    ...(bytesMax && { bytesMax: u32Of(bytesMax) }),
    ...(lookups && { lookups }),
  };
}

export function packFirstPageResponse({ found, read, ts }: FirstPageResponse): Uint8Array {
  return packParts(found ? [u64Bytes(ts), read, found] : [u64Bytes(ts), read]);
}

/** Returns undefined if the call was declined. */
export function firstPageResponseOf(bytes: Uint8Array): FirstPageResponse | undefined {
  const parts = partsOf(bytes);
  return parts && { ts: required(numberOf(parts[0])), read: required(parts[1]), ...(parts[2] && { found: parts[2] }) };
}

export function packWrite(startTs: bigint | undefined, request: WriteRequest): Uint8Array {
  const { hasExpiries, isBlind, mustNotWait, prewrite } = request;
  const parts = [partOf(startTs), prewrite, flagOf(hasExpiries)];
  if (isBlind || mustNotWait) parts.push(flagOf(isBlind));
  if (mustNotWait) parts.push(flagOf(mustNotWait));
  return packParts(parts);
}

export function writeOf(bytes: Uint8Array): Started<WriteRequest> {
  const [start, prewrite, expiries, blind, noWait] = required(partsOf(bytes));
  return {
    startTs: numberOf(start),
    prewrite: required(prewrite),
    hasExpiries: expiries !== undefined,
    isBlind: blind !== undefined,
    mustNotWait: noWait !== undefined,
  };
}

export function packUpdate(startTs: bigint | undefined, request: UpdateRequest): Uint8Array {
  const { context, key, kind = UPDATE.look, life, operand, value } = request;
  return packParts([partOf(startTs), context, key, Uint8Array.of(kind), operand, value, partOf(life)]);
}

export function updateOf(bytes: Uint8Array): Started<UpdateRequest> {
  const [start, context, key, kind, operand, value, life] = required(partsOf(bytes));
  return {
    startTs: numberOf(start),
    context: required(context),
    key: required(key),
    kind: kind?.[0],
    operand,
    value,
    life: numberOf(life),
  };
}

export function packStamp(startTs: bigint | undefined, request: StampRequest): Uint8Array {
  const parts = [partOf(startTs), request.context, request.fenceKey, u64Bytes(request.delayMs)];
  for (const { head, prefix, suffix, tail } of request.pairs) parts.push(prefix, suffix, head, tail);
  return packParts(parts);
}

export function stampRequestOf(bytes: Uint8Array): Started<StampRequest> {
  const [start, context, fenceKey, delay, ...rest] = required(partsOf(bytes));
  const pairs: StampedPair[] = [];
  for (let at = 0; at < rest.length; at += 4) {
    const [prefix, suffix, head, tail] = rest.slice(at, at + 4);
    pairs.push({ prefix: required(prefix), suffix: required(suffix), head, tail: required(tail) });
  }
  const delayMs = required(numberOf(delay));
  return { startTs: numberOf(start), context: required(context), fenceKey, delayMs, pairs };
}

/**
 * The parts are: commit_ts, the prefetched timestamp, the three fields of Seen, the conflict or the key, and the lock.
 * A commit_ts of 0 means that the write was refused.
 */
export function packWriteResponse({ outcome, prefetchedTs }: WriteResponse): Uint8Array {
  const prefetched = partOf(prefetchedTs);
  const seenParts = (seen: Seen | undefined): Part[] =>
    seen ? [seen.value, u64Bytes(seen.expiresTs), u64Bytes(seen.ts)] : [];
  const refusal = (...errors: Part[]): Uint8Array =>
    packParts([partOf(0n), prefetched, undefined, undefined, undefined, ...errors]);
  switch (outcome.kind) {
    case "written":
      assert(outcome.commitTs !== 0n, "what is written has a timestamp");
      return packParts([partOf(outcome.commitTs), prefetched, ...seenParts(outcome.seen)]);
    case "unchanged":
      return packParts([undefined, prefetched, ...seenParts(outcome.seen), ...(outcome.key ? [outcome.key] : [])]);
    case "conflict":
      return refusal(outcome.error);
    case "locked":
      return refusal(undefined, outcome.error);
    case "declined":
      return packParts([partOf(0n), prefetched]);
  }
}

export function writeResponseOf(bytes: Uint8Array): WriteResponse {
  const [commit, prefetched, value, expiry, read, conflict, lock] = partsOf(bytes) ?? [];
  const [commitTs, prefetchedTs] = [numberOf(commit), numberOf(prefetched)];
  const seen = read && { value, expiresTs: numberOf(expiry) ?? 0n, ts: leadingU64(read) };
  if (commitTs) return { outcome: { kind: "written", commitTs, seen }, prefetchedTs };
  if (commitTs === undefined && seen)
    return { outcome: { kind: "unchanged", seen, ...(conflict && { key: conflict }) }, prefetchedTs };
  if (conflict) return { outcome: { kind: "conflict", error: conflict }, prefetchedTs };
  return { outcome: lock ? { kind: "locked", error: lock } : WRITE_DECLINED, prefetchedTs };
}
