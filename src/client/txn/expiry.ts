/**
 * When the values of a transaction expire. The cluster's timestamps are the only clock: an expiry is a
 * timestamp, and a read at that timestamp or later does not see the value. Pure.
 */
import { type CounterValue, expiresTsAfter, tsPhysical } from "../../format/codec/index.js";
import { toWireTtl } from "../options/ttl.js";

/** When a value expires; undefined: never. */
export type Expiry =
  /** Relative to the attempt that commits (commit/expiry_origin.ts). */
  { readonly afterSeconds: number } | { readonly atTs: bigint } | undefined;

/** A value with its expiry. */
export interface Entry {
  readonly value: Uint8Array;
  readonly expiry: Expiry;
}

/** Returns the expiry for the option `ttlSeconds`. Also accepts 0, which means no expiry in requests. */
export function expiryAfter(seconds: number | null | undefined): Expiry {
  const afterSeconds = toWireTtl(seconds);
  return afterSeconds > 0 ? { afterSeconds } : undefined;
}

/** Returns the expiry of a counter that replaces `entry`. */
export function expiryOfSum({ ttl }: CounterValue, entry: Entry | undefined): Expiry {
  return ttl === undefined ? entry?.expiry : expiryAfter(ttl);
}

/** Converts an expiry from a store's response, in which 0n means never. */
export function expiryAt(expiresTs: bigint): Expiry {
  return expiresTs === 0n ? undefined : { atTs: expiresTs };
}

/** Returns whether two values that are committed together expire together. */
export function isSameExpiry(a: Expiry, b: Expiry): boolean {
  if (a === undefined || b === undefined) return a === b;
  return "atTs" in a ? "atTs" in b && a.atTs === b.atTs : "afterSeconds" in b && a.afterSeconds === b.afterSeconds;
}

/** Returns the timestamp of an expiry that counts from `nowTs`. */
export function expiresTsOf(expiry: NonNullable<Expiry>, nowTs: bigint): bigint {
  if ("atTs" in expiry) return expiry.atTs;
  return expiresTsAfter(nowTs, BigInt(Math.ceil(expiry.afterSeconds * 1000)));
}

/** Returns the seconds that a value has left for a read at `ts`, rounded up; 0: it never expires. */
export function secondsLeft(expiry: Expiry, ts: bigint): number {
  if (expiry === undefined) return 0;
  if ("afterSeconds" in expiry) return Math.ceil(expiry.afterSeconds);
  return Math.max(1, Math.ceil(Number(tsPhysical(expiry.atTs) - tsPhysical(ts)) / 1000));
}
