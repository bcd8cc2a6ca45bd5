/** PERSISTED: the keys and values of a lock, which docs/locks.md lists. Timestamps in JSON are decimal texts. */
import { keyInRange } from "../../base/index.js";
import {
  arrayPrefixRange,
  decodeArrayKey,
  encodeArrayKey,
  type KeyPart,
  quoteKey,
} from "../../codec/index.js";
import { type JsonForm, UndecodableError } from "../coding.js";
import type { Transaction } from "../txn/transaction.js";

export interface Lease {
  /** Names the call of lock() that holds it. */
  readonly ticket: string;
  readonly ttlSeconds: number;
  /** start_ts of the transaction that wrote it, so no two leases are equal. */
  readonly renewed: string;
}

const PREFIX = ["rutile", "lock"];
const ALL_LOCKS = arrayPrefixRange(PREFIX);

/** Returns whether a key belongs to a lock. Only its holder and its waiters may write such a key. */
export function isLockKey(key: Uint8Array): boolean {
  if (!keyInRange(key, ALL_LOCKS.start, ALL_LOCKS.end)) return false;
  return decodeArrayKey(key)?.[PREFIX.length] instanceof Uint8Array;
}

export class LockLayout {
  /** The lock's name, for messages. */
  readonly shown: string;
  /** Guarded transactions read it. Renewals leave it alone, so neither waits for the other. */
  readonly token: Uint8Array;
  readonly lease: Uint8Array;
  readonly #line: readonly KeyPart[];

  /** The name is one part, so that the keys of no lock lie among those of another. */
  constructor(name: Uint8Array) {
    const prefix = [...PREFIX, name];
    this.shown = quoteKey(name);
    this.token = encodeArrayKey([...prefix, "token"]);
    this.lease = encodeArrayKey([...prefix, "lease"]);
    this.#line = [...prefix, "line"];
  }

  /** Returns the key of a waiter. */
  place(ticket: bigint): KeyPart[] {
    return [...this.#line, ticket];
  }
}

/** Throws Undecodable if the key has a value that is no lease. */
export async function readLease(
  txn: Transaction<JsonForm>,
  key: Uint8Array,
): Promise<Lease | undefined> {
  const value = await txn.get<Partial<Lease> | null>(key);
  if (value === undefined) return undefined;
  const { renewed, ticket, ttlSeconds } = value ?? {};
  if (typeof renewed === "string" && typeof ticket === "string" && typeof ttlSeconds === "number") {
    return { renewed, ticket, ttlSeconds };
  }
  throw new UndecodableError(`the value of ${quoteKey(key)} is no lease of a lock`, key, undefined);
}
