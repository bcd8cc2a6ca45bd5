/**
 * Direct calls: the store takes their timestamps itself, so each is one round trip. Requests and answers are lists of
 * parts (parts.ts), whose order only this file and direct_txn.ts know. It never changes: a client of a shared directory
 * may be of another version. Any other answer declines the call, which has had no effect then. A request that lacks a
 * part throws MalformedWire. Hot path.
 */

import { assert, EMPTY_BYTES, MIB } from "../../base/index.js";
import { flagOf, needed, numberOf, type Part, packParts, partOf, partsOf } from "./parts.js";
import { leadingU64, u64Bytes } from "./timestamps.js";

export const DIRECT = {
  read: "/link/Read",
  /** The first page of a scan, at a new timestamp that the answer names. What it has read is a kvrpcpb.ScanResponse. */
  scan: "/link/Scan",
  write: "/link/Write",
  update: "/link/Update",
  stamp: "/link/Stamp",
  /** The calls from here on need the capability "link-txn", as do reads and writes with keys in several Regions. */
  prewrite: "/link/Prewrite",
  /** A kvrpcpb.CommitRequest, with a WriteAnswer. */
  commit: "/link/Commit",
  /** A kvrpcpb.PessimisticLockRequest, whose keys are locked one after the other. */
  lock: "/link/Lock",
  /** The same, and then a read at a new timestamp. It needs the capability "lock-read". */
  lockRead: "/link/LockRead",
} as const;

export function isDirectWrite(path: string): boolean {
  return path === DIRECT.write || path === DIRECT.update || path === DIRECT.stamp || path === DIRECT.prewrite;
}

/** The answer to a call that has had no effect. */
export const DECLINED = EMPTY_BYTES;

/** A read of several keys whose values have more bytes is declined with TOO_LARGE. */
export const READ_BYTES_MAX = 8 * MIB;
export const TOO_LARGE = Uint8Array.of(1);

export const UPDATE = {
  /** Writes nothing. */
  look: 0,
  /** Writes the value, or deletes the key, if the present value is the operand. */
  swap: 1,
  /** Adds the operand to the present value, if both are counters below ADDEND_LIMIT. */
  add: 2,
  /** Writes the present value again, if there is one. */
  renew: 3,
} as const;

/** The sum of two numbers of a smaller magnitude is a safe integer, so a store never meets an overflow. */
export const ADDEND_LIMIT = 1e15;

export interface ReadRequest {
  /** An encoded kvrpcpb.Context. */
  readonly context: Uint8Array;
  /** Undefined: a new timestamp. */
  readonly ts: bigint | undefined;
  readonly keys: readonly Uint8Array[];
}

/** Both lists are in the order of the keys. */
export interface ReadAnswer {
  readonly values: readonly Part[];
  /** It ends after the last key that expires; the others have 0n. */
  readonly expiries: readonly bigint[];
}

/** The fields are those of kvrpcpb.ScanRequest. */
export interface PageRequest {
  readonly context: Uint8Array;
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly limit: number;
  readonly keyOnly: boolean;
  readonly reverse: boolean;
  readonly needSum: boolean;
  /** Stores of 0.7.0 ignore it. */
  readonly bytesMax?: number | undefined;
}

/** The answer to DIRECT.scan. No other call gets its timestamp. */
export interface FirstAnswer {
  readonly ts: bigint;
  /** It may be declined, as at a lock. */
  readonly read: Uint8Array;
}

export interface WriteRequest {
  /** A PrewriteRequest for one phase, without timestamps. */
  readonly prewrite: Uint8Array;
  /** Whether that has expiries, which count from the present. */
  readonly hasExpiries: boolean;
  /** Whether it depends on no read. Then its start_ts only identifies it, and a version above that is no conflict. */
  readonly isBlind: boolean;
  /**
   * Whether the caller may give up within COMMIT_WAIT_MS. Then the store does not hold the write back for a commit in
   * its way, because a caller that leaves a write behind cannot know its outcome.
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
 * A pair that the store completes with its timestamp, in 16 hex digits, and with the time of that. The key is
 * `prefix` and the array [time + delayMs, timestamp + suffix]. The value is `head`, the timestamp, and `tail`.
 */
export interface StampedPair {
  readonly prefix: Uint8Array;
  readonly suffix: Uint8Array;
  /** Without it, the key is deleted. */
  readonly head: Part;
  readonly tail: Uint8Array;
}

/** Writes such pairs in one transaction. The answer has the timestamp in `seen`. */
export interface StampRequest {
  readonly context: Uint8Array;
  /**
   * Gets a record that changes nothing. A client that does not know the other keys can check this one for the outcome
   * of the transaction.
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

/** What has become of a call that writes. Only "written" has had an effect, and "unknown" may have. */
export type WriteOutcome =
  /** Of a part of an async commit, `commitTs` is its min_commit_ts. */
  | { readonly kind: "written"; readonly commitTs: bigint; readonly seen?: Seen | undefined }
  /** An update has found nothing to write. */
  | { readonly kind: "unchanged"; readonly seen: Seen }
  /** A newer version, or a lock, is in the way. `error` is an encoded kvrpcpb.KeyError. */
  | { readonly kind: "conflict"; readonly error: Uint8Array }
  | { readonly kind: "locked"; readonly error: Uint8Array }
  /** For any other reason, which the complete path will tell. */
  | { readonly kind: "declined" }
  /** No answer has come, or the store does not know. */
  | { readonly kind: "unknown"; readonly why: string };

export type KnownOutcome = Exclude<WriteOutcome, { kind: "unknown" }>;

export const WRITE_DECLINED = { kind: "declined" } as const;

export interface WriteAnswer {
  readonly outcome: KnownOutcome;
  /** A unique prefetched timestamp, for a caller that supplied one. */
  readonly spareTs?: bigint | undefined;
}

export function packRead({ context, keys, ts }: ReadRequest): Uint8Array {
  return packParts([context, partOf(ts), ...keys]);
}

export function readOf(bytes: Uint8Array): ReadRequest {
  const parts = needed(partsOf(bytes));
  return { context: needed(parts[0]), ts: numberOf(parts[1]), keys: parts.slice(2).map(needed) };
}

export function packReadAnswer({ expiries, values }: ReadAnswer): Uint8Array {
  if (expiries.length === 0) return packParts(values);
  return packParts([...values, ...Array.from(expiries, (ts) => partOf(ts || undefined))]);
}

/** `count` is the number of keys. Returns undefined if the call was declined. */
export function readAnswerOf(bytes: Uint8Array, count: number): ReadAnswer | undefined {
  const values = partsOf(bytes);
  return values && { values, expiries: values.splice(count).map((part) => numberOf(part) ?? 0n) };
}

export function packPage(request: PageRequest): Uint8Array {
  const { bytesMax, context, endKey, keyOnly, limit, needSum, reverse, startKey } = request;
  const count = u64Bytes(BigInt(limit));
  return packParts([
    context,
    startKey,
    endKey,
    count,
    flagOf(keyOnly),
    flagOf(reverse),
    flagOf(needSum),
    ...(bytesMax === undefined ? [] : [u64Bytes(BigInt(bytesMax))]),
  ]);
}

const u32Of = (part: Part): number => Number(BigInt.asUintN(32, needed(numberOf(part))));

export function pageRequestOf(bytes: Uint8Array): PageRequest {
  const [context, startKey, endKey, limit, keyOnly, reverse, needSum, bytesMax] = needed(partsOf(bytes));
  return {
    context: needed(context),
    startKey: needed(startKey),
    endKey: needed(endKey),
    limit: u32Of(limit),
    keyOnly: keyOnly !== undefined,
    reverse: reverse !== undefined,
    needSum: needSum !== undefined,
    ...(bytesMax && { bytesMax: u32Of(bytesMax) }),
  };
}

export function packFirstAnswer({ read, ts }: FirstAnswer): Uint8Array {
  return packParts([u64Bytes(ts), read]);
}

/** Returns undefined if the call was declined. */
export function firstAnswerOf(bytes: Uint8Array): FirstAnswer | undefined {
  const parts = partsOf(bytes);
  return parts && { ts: needed(numberOf(parts[0])), read: needed(parts[1]) };
}

export function packWrite(startTs: bigint | undefined, request: WriteRequest): Uint8Array {
  const { hasExpiries, isBlind, mustNotWait, prewrite } = request;
  const parts = [partOf(startTs), prewrite, flagOf(hasExpiries)];
  if (isBlind || mustNotWait) parts.push(flagOf(isBlind));
  if (mustNotWait) parts.push(flagOf(mustNotWait));
  return packParts(parts);
}

export function writeOf(bytes: Uint8Array): Started<WriteRequest> {
  const [start, prewrite, expiries, blind, noWait] = needed(partsOf(bytes));
  return {
    startTs: numberOf(start),
    prewrite: needed(prewrite),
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
  const [start, context, key, kind, operand, value, life] = needed(partsOf(bytes));
  return {
    startTs: numberOf(start),
    context: needed(context),
    key: needed(key),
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
  const [start, context, fenceKey, delay, ...rest] = needed(partsOf(bytes));
  const pairs: StampedPair[] = [];
  for (let at = 0; at < rest.length; at += 4) {
    const [prefix, suffix, head, tail] = rest.slice(at, at + 4);
    pairs.push({ prefix: needed(prefix), suffix: needed(suffix), head, tail: needed(tail) });
  }
  const delayMs = needed(numberOf(delay));
  return { startTs: numberOf(start), context: needed(context), fenceKey, delayMs, pairs };
}

/** The parts: commit_ts, spare, three of what was seen, conflict, lock. A commit_ts of 0 means a refusal. */
export function packWriteAnswer({ outcome, spareTs }: WriteAnswer): Uint8Array {
  const spare = partOf(spareTs);
  const seenParts = (seen: Seen | undefined): Part[] =>
    seen ? [seen.value, u64Bytes(seen.expiresTs), u64Bytes(seen.ts)] : [];
  const refusal = (...errors: Part[]): Uint8Array =>
    packParts([partOf(0n), spare, undefined, undefined, undefined, ...errors]);
  switch (outcome.kind) {
    case "written":
      assert(outcome.commitTs !== 0n, "what is written has a timestamp");
      return packParts([partOf(outcome.commitTs), spare, ...seenParts(outcome.seen)]);
    case "unchanged":
      return packParts([undefined, spare, ...seenParts(outcome.seen)]);
    case "conflict":
      return refusal(outcome.error);
    case "locked":
      return refusal(undefined, outcome.error);
    case "declined":
      return packParts([partOf(0n), spare]);
  }
}

export function writeAnswerOf(bytes: Uint8Array): WriteAnswer {
  const [commit, spare, value, expiry, read, conflict, lock] = partsOf(bytes) ?? [];
  const [commitTs, spareTs] = [numberOf(commit), numberOf(spare)];
  const seen = read && { value, expiresTs: numberOf(expiry) ?? 0n, ts: leadingU64(read) };
  if (commitTs) return { outcome: { kind: "written", commitTs, seen }, spareTs };
  if (commitTs === undefined && seen) return { outcome: { kind: "unchanged", seen }, spareTs };
  if (conflict) return { outcome: { kind: "conflict", error: conflict }, spareTs };
  return { outcome: lock ? { kind: "locked", error: lock } : WRITE_DECLINED, spareTs };
}
