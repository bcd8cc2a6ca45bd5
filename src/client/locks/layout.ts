/** PERSISTED: the keys and values of a lock (docs/reference/formats.md). Timestamps in JSON are decimal strings. */
import { arrayPrefixRange, encodeArrayKey, type KeyPart, LOCK_PREFIX, quoteKey } from "../../format/codec/index.js";
import { type JsonForm, UndecodableError } from "../coding.js";
import type { Transaction } from "../txn/transaction.js";

export interface Lease {
  /** Identifies the lock() call that holds it. */
  readonly ticket: string;
  readonly ttlSeconds: number;
  /** start_ts of the transaction that wrote it, so no two leases are equal. */
  readonly renewed: string;
  /** The holder's mark (../records/presence.ts). */
  readonly process?: string | undefined;
}

/** Returns the value of a place in the line. */
export function placeValue(process: string | undefined): object | true {
  return process === undefined ? true : { process };
}

/** Returns undefined if the value is not a timestamp. */
export function timestampIn(value: unknown): bigint | undefined {
  return /^\d{1,20}$/.test(`${value}`) ? BigInt(`${value}`) : undefined;
}

/** Returns the mark in a lease or a place. Takes any value. */
export function processIn(value: unknown): string | undefined {
  const { process } = Object(value) as { readonly process?: unknown };
  return typeof process === "string" ? process : undefined;
}

export class LockLayout {
  /** The lock's name, for messages. */
  readonly shown: string;
  /** The key that guarded transactions read. Renewals do not write it, so neither waits for the other. */
  readonly token: Uint8Array;
  readonly lease: Uint8Array;
  /** Where the line begins (waiting_line.ts). */
  readonly front: Uint8Array;
  readonly #line: readonly KeyPart[];

  /** The name is a single key part, so the keys of different locks never interleave. */
  constructor(name: Uint8Array) {
    const prefix = [...LOCK_PREFIX, name];
    this.shown = quoteKey(name);
    this.token = encodeArrayKey([...prefix, "token"]);
    this.lease = encodeArrayKey([...prefix, "lease"]);
    this.front = encodeArrayKey([...prefix, "front"]);
    this.#line = [...prefix, "line"];
  }

  /** Returns the key of a waiter. */
  place(ticket: bigint): KeyPart[] {
    return [...this.#line, ticket];
  }

  /** Returns the range of the waiters that arrived later. */
  behind(ticket: bigint): { readonly start: KeyPart[]; readonly end: Uint8Array } {
    return { start: this.place(ticket + 1n), end: arrayPrefixRange(this.#line).end };
  }
}

/** Returns undefined if the value is not a lease. */
export function leaseIn(value: unknown): Lease | undefined {
  const { renewed, ticket, ttlSeconds } = Object(value) as Partial<Lease>;
  if (typeof renewed !== "string" || typeof ticket !== "string") return undefined;
  if (typeof ttlSeconds !== "number") return undefined;
  return { renewed, ticket, ttlSeconds, process: processIn(value) };
}

/** Throws Undecodable if the key's value is not a lease. */
export async function readLease(txn: Transaction<JsonForm>, key: Uint8Array): Promise<Lease | undefined> {
  const value = await txn.get(key);
  const lease = leaseIn(value);
  if (value === undefined || lease !== undefined) return lease;
  throw new UndecodableError(`the value of ${quoteKey(key)} is not a lock lease`, key, undefined);
}
