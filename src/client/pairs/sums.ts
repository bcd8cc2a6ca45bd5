/** The arithmetic of increments that are written together, on numbers stored as decimal strings. Pure. */
import { ClientError } from "../errors.js";
import { isGiven } from "../options/rules.js";
import { toWireTtl } from "../options/ttl.js";
import type { IncrementOptions } from "../types.js";
import { counterIn } from "../values/read.js";

const TOO_LARGE = "the sum is too large for a number";

/** What an increment does to the expiry of its key. */
export interface Lifetimes {
  /** Seconds; 0: forever; undefined: the key keeps its expiry. */
  readonly ttl: number | undefined;
  /** The same for a key that this increment creates. */
  readonly initialTtl: number | undefined;
}

/** An increment that waits for its sum. */
export interface Addend extends Lifetimes {
  readonly by: number;
  readonly resolve: (sum: number) => void;
  readonly reject: (error: unknown) => void;
}

/** The result of a round of increments, as if they had run one after the other. */
export interface Sums {
  /** The key's new value. */
  readonly total: number;
  /** The TTL of the last increment that gives one. */
  readonly ttl: number | undefined;
  /** Resolves each increment with its sum. Call it once the total is written. */
  readonly answer: () => void;
}

export function lifetimesOf({ initialTtlSeconds, ttlSeconds }: IncrementOptions): Lifetimes {
  const given = (seconds: number | undefined): number | undefined =>
    isGiven(seconds) ? toWireTtl(seconds) : undefined;
  return { ttl: given(ttlSeconds), initialTtl: given(initialTtlSeconds) };
}

/** Returns the TTL that an increment gives its key; undefined: the key keeps its expiry. */
export function ttlAfter({ initialTtl, ttl }: Lifetimes, isNew: boolean): number | undefined {
  return ttl ?? (isNew ? initialTtl : undefined);
}

/**
 * Adds a round to a key's value, 0 if it has none. An increment whose sum is too large adds nothing and
 * fails. Throws NotANumber.
 */
export function addUp(value: Uint8Array | undefined, round: readonly Addend[]): Sums {
  let total = numberOf(value);
  let ttl: number | undefined;
  let isNew = value === undefined;
  const answers = round.map((addend) => {
    const sum = total + addend.by;
    if (!Number.isSafeInteger(sum)) {
      return () => addend.reject(notANumber(TOO_LARGE));
    }
    total = sum;
    ttl = ttlAfter(addend, isNew) ?? ttl;
    isNew = false;
    return () => addend.resolve(sum);
  });
  const answer = (): void => {
    for (const give of answers) give();
  };
  return { total, ttl, answer };
}

/** Adds one increment to a key's value, 0 if it has none. Throws NotANumber. */
export function sumOf(value: Uint8Array | undefined, by: number): number {
  const sum = numberOf(value) + by;
  if (Number.isSafeInteger(sum)) return sum;
  throw notANumber(TOO_LARGE);
}

function numberOf(value: Uint8Array | undefined): number {
  if (value === undefined) return 0;
  const number = counterIn(value);
  if (number !== undefined) return number;
  throw notANumber(`the value (${value.length} bytes) is not an integer`);
}

function notANumber(message: string): ClientError {
  return new ClientError("RUTILE:Client:NotANumber", message);
}
