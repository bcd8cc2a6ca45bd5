/**
 * Direct calls: the store takes their timestamps itself, so each is one round trip. Requests and answers are lists of
 * parts (parts.ts), whose order only this file knows. It never changes: a guest may be of another version. Any other
 * answer declines the call, which has had no effect then. A request that lacks a part throws MalformedWire. Hot path.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import { MalformedWire } from "../../format/pb/index.js";
import { type Part, packParts, partsOf } from "./parts.js";
import { leadingU64, u64Bytes } from "./timestamps.js";

export const DIRECT = { read: "/link/Read", write: "/link/Write", update: "/link/Update" } as const;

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
  /** Undefined: the present. */
  readonly ts: bigint | undefined;
  readonly keys: readonly Uint8Array[];
}

/** Both lists are in the order of the keys. */
export interface ReadAnswer {
  readonly values: readonly Part[];
  /** It ends after the last key that expires; the others have 0n. */
  readonly expiries: readonly bigint[];
}

export interface WriteRequest {
  /** A PrewriteRequest for one phase, without timestamps. */
  readonly prewrite: Uint8Array;
  /** Whether that has expiries, which count from the present. */
  readonly hasExpiries: boolean;
}

/** Reads a key and writes it in one transaction. */
export interface UpdateRequest {
  readonly context: Uint8Array;
  readonly key: Uint8Array;
  /** One of UPDATE. */
  readonly kind: number | undefined;
  readonly operand: Part;
  readonly value: Part;
  /** The time to live, as a difference of timestamps. 0n: for ever; undefined: the key keeps its expiry. */
  readonly life: bigint | undefined;
}

/** Without a start_ts, the store chooses one. */
export type Started<R> = R & { readonly startTs: bigint | undefined };

/** The answer to a write or an update. */
export interface WriteAnswer {
  /** 0n: nothing is committed; undefined: an update has found nothing to write. */
  readonly commitTs: bigint | undefined;
  /** A new timestamp, for a caller that has brought one. */
  readonly spareTs: bigint | undefined;
  /** What an update has read, and at which timestamp. */
  readonly seen:
    | { readonly value: Part; readonly expiresTs: bigint; readonly ts: bigint }
    | undefined;
}

const partOf = (number: bigint | undefined): Part =>
  number === undefined ? undefined : u64Bytes(number);
const numberOf = (part: Part): bigint | undefined => part && leadingU64(part);

function needed<T>(part: T | undefined): T {
  if (part === undefined) throw new MalformedWire("a direct call lacks a part");
  return part;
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

export function packWrite(startTs: bigint | undefined, request: WriteRequest): Uint8Array {
  return packParts([
    partOf(startTs),
    request.prewrite,
    request.hasExpiries ? EMPTY_BYTES : undefined,
  ]);
}

export function writeOf(bytes: Uint8Array): Started<WriteRequest> {
  const [start, prewrite, expiries] = needed(partsOf(bytes));
  return {
    startTs: numberOf(start),
    prewrite: needed(prewrite),
    hasExpiries: expiries !== undefined,
  };
}

export function packUpdate(startTs: bigint | undefined, request: UpdateRequest): Uint8Array {
  const { context, key, kind = UPDATE.look, life, operand, value } = request;
  return packParts([
    partOf(startTs),
    context,
    key,
    Uint8Array.of(kind),
    operand,
    value,
    partOf(life),
  ]);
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

export function packWriteAnswer({ commitTs, seen, spareTs }: WriteAnswer): Uint8Array {
  const parts = [partOf(commitTs), partOf(spareTs)];
  if (seen) parts.push(seen.value, u64Bytes(seen.expiresTs), u64Bytes(seen.ts));
  return packParts(parts);
}

/** Returns undefined if the call was declined. */
export function writeAnswerOf(bytes: Uint8Array): WriteAnswer | undefined {
  const parts = partsOf(bytes);
  if (parts === undefined) return undefined;
  const [commit, spare, value, expiry, read] = parts;
  const seen = read && { value, expiresTs: numberOf(expiry) ?? 0n, ts: leadingU64(read) };
  return { commitTs: numberOf(commit), spareTs: numberOf(spare), seen };
}
