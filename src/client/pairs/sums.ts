/** Applies additions to a value in the client, and names what goes wrong. Pure. */
import { type Addition, CounterValue } from "../../format/codec/index.js";
import { KeyedError } from "../errors.js";

/** The value of a key is no integer, or a sum is too large. */
export class NotANumberError extends KeyedError {
  override readonly name = "NotANumberError";

  constructor(key: Uint8Array, message: string) {
    super("RUTILE:Client:NotANumber", key, message);
  }
}

/** A sum would be below its `min` or above its `max`. */
export class OutOfBoundsError extends KeyedError {
  override readonly name = "OutOfBoundsError";
  /** The sum that was refused. */
  readonly sum: bigint;

  constructor(key: Uint8Array, sum: bigint, bound: string) {
    super("RUTILE:Client:OutOfBounds", key, `the sum would be ${sum}, which is ${bound}`);
    this.sum = sum;
  }
}

/** An increment that waits for its sum. */
export interface Addend {
  readonly addition: Addition;
  readonly resolve: (sum: bigint) => void;
  readonly reject: (error: unknown) => void;
}

/** The result of a round of increments, as if they had run one after the other. */
export interface Sums {
  /** Undefined if all of them fail. */
  readonly counter: CounterValue | undefined;
  /** Settles each increment. Call it once the counter is written. */
  readonly answer: () => void;
}

/** Returns the counter of a key with this value. Throws NotANumber. All keys in this file are user keys. */
export function counterAt(key: Uint8Array, value: Uint8Array | undefined): CounterValue {
  const counter = CounterValue.of(value);
  if (counter === undefined) throw new NotANumberError(key, "the value is not an integer");
  return counter;
}

/** Returns the error with which an addition must fail. */
export function refusalOf(key: Uint8Array, counter: CounterValue, addition: Addition): KeyedError | undefined {
  const problem = counter.problemOf(addition);
  if (problem === undefined) return undefined;
  const { by, kind, max, min } = addition;
  if (problem === "tooLarge")
    return new NotANumberError(key, `the sum is too large for a ${kind === "number" ? "number" : "counter"}`);
  const bound = problem === "belowMin" ? `below min (${min})` : `above max (${max})`;
  return new OutOfBoundsError(key, counter.value + by, bound);
}

/** Applies all additions to a value. Throws NotANumber or OutOfBounds. */
export function sumOf(key: Uint8Array, value: Uint8Array | undefined, additions: readonly Addition[]): CounterValue {
  const counter = counterAt(key, value);
  for (const addition of additions) {
    const refusal = refusalOf(key, counter, addition);
    if (refusal !== undefined) throw refusal;
    counter.add(addition);
  }
  return counter;
}

/** Adds a round to a counter. An increment that is refused adds nothing, and fails alone. */
export function addUp(key: Uint8Array, counter: CounterValue, round: readonly Addend[]): Sums {
  let isChanged = false;
  const answers = round.map(({ addition, reject, resolve }) => {
    const refusal = refusalOf(key, counter, addition);
    if (refusal !== undefined) return () => reject(refusal);
    counter.add(addition);
    isChanged = true;
    const sum = counter.value;
    return () => resolve(sum);
  });
  const answer = (): void => {
    for (const give of answers) give();
  };
  return { counter: isChanged ? counter : undefined, answer };
}
