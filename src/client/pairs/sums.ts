/** The arithmetic of increments that are written together, on numbers in decimal text. Pure. */
import { ClientError } from "../errors.js";
import { counterIn } from "../values/read.js";

const TOO_LARGE = "the sum is too large for a number";

/** An increment that waits for its sum. */
export interface Addend {
  readonly by: number;
  /** Seconds; 0: for ever; undefined: the key keeps its expiry. */
  readonly ttl: number | undefined;
  readonly resolve: (sum: number) => void;
  readonly reject: (error: unknown) => void;
}

/** What a round of increments comes to, as if they ran one after the other. */
export interface Sums {
  /** The key's new value. */
  readonly total: number;
  /** The TTL of the last increment that gives one. */
  readonly ttl: number | undefined;
  /** Gives each increment its sum; to be called when the total is written. */
  readonly answer: () => void;
}

/**
 * Adds a round to a key's value, 0 if it has none. An increment whose sum is too large adds nothing and
 * fails. Throws NotANumber.
 */
export function addUp(value: Uint8Array | undefined, round: readonly Addend[]): Sums {
  let total = numberOf(value);
  let ttl: number | undefined;
  const answers = round.map((addend) => {
    const sum = total + addend.by;
    if (!Number.isSafeInteger(sum)) {
      return () => addend.reject(notANumber(TOO_LARGE));
    }
    total = sum;
    ttl = addend.ttl ?? ttl;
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
  throw notANumber(`the value (${value.length} bytes) is no whole number`);
}

function notANumber(message: string): ClientError {
  return new ClientError("RUTILE:Client:NotANumber", message);
}
