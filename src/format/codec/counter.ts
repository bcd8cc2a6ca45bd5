/**
 * The value of a counter, and its arithmetic, which clients and stores share. PERSISTED. A counter is an integer in
 * decimal text, or a bigint of the view `values`, which would read that text as a number. Pure.
 */
import { encode, Token, Tokenizer, Type } from "cborg";
import { latin1, rethrowAssertion, utf8 } from "../../base/index.js";
import { bigintOf, CBOR_TAG, isMarked, taggedBigint } from "./cbor.js";

/** Every counter, addend and bound is below this magnitude. So a counter is a short value, and cheap to parse. */
export const COUNTER_LIMIT = 2n ** 256n;
/** A sign and 78 digits. */
export const COUNTER_BYTES_MAX = 79;
const DECIMAL = /^-?\d+$/;
const SAFE_LIMIT = 2n ** 53n;
const AS_TOKENS = { typeEncoders: { Array: (tokens: Token[]) => tokens } };

/** What a program has added: a number, a bigint, or a bigint through the view `values`. The order is on the wire. */
export const ADDEND_KINDS = ["number", "bigint", "tagged"] as const;

/** One call of `add` or `increment`. */
export interface Addition {
  readonly by: bigint;
  readonly kind: (typeof ADDEND_KINDS)[number];
  readonly min: bigint | undefined;
  readonly max: bigint | undefined;
  /** Seconds; 0: forever; undefined: the key keeps its expiry. */
  readonly ttl: number | undefined;
  /** The same for a key that this addition creates. */
  readonly initialTtl: number | undefined;
}

export type SumProblem = "tooLarge" | "belowMin" | "aboveMax";

export function encodeCounter(value: number | bigint): Uint8Array {
  return utf8(String(value));
}

/** Returns undefined unless the bytes are an integer in decimal text, below COUNTER_LIMIT. */
export function decodeCounter(bytes: Uint8Array): bigint | undefined {
  if (bytes.length > COUNTER_BYTES_MAX) return undefined;
  const text = latin1(bytes);
  return DECIMAL.test(text) ? within(BigInt(text), COUNTER_LIMIT) : undefined;
}

export const isSafe = (value: bigint): boolean => within(value, SAFE_LIMIT) !== undefined;

function within(value: bigint | undefined, limit: bigint): bigint | undefined {
  return value !== undefined && -limit < value && value < limit ? value : undefined;
}

/** Returns the integer that marked CBOR holds, as a number or a bigint. */
function decodeMarked(bytes: Uint8Array): number | bigint | undefined {
  try {
    const tokens = new Tokenizer(bytes, { allowBigInt: true });
    tokens.next();
    const { type, value } = tokens.next();
    const content = type.name === "tag" ? tokens.next() : undefined;
    const found: unknown = content ? content.type.name === "bytes" && bigintOf(value, content.value) : value;
    if (!tokens.done() || type.name === "array" || type.name === "map") return undefined;
    if (typeof found === "bigint") return within(found, COUNTER_LIMIT);
    return Number.isSafeInteger(found) ? (found as number) : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/** The value of a key while additions are applied to it. */
export class CounterValue {
  /** The TTL of the last addition that has given one; see Addition. */
  ttl: number | undefined;

  private constructor(
    public value: bigint,
    private isTagged: boolean,
    private isNew: boolean,
  ) {}

  /** A missing key counts as 0. Returns undefined if the value is no integer. */
  static of(bytes: Uint8Array | undefined): CounterValue | undefined {
    if (bytes === undefined) return new CounterValue(0n, false, true);
    const isCbor = bytes.length <= COUNTER_BYTES_MAX && isMarked(bytes);
    const value = isCbor ? decodeMarked(bytes) : decodeCounter(bytes);
    return value === undefined
      ? undefined
      : new CounterValue(BigInt(value), isCbor && typeof value === "bigint", false);
  }

  /** Returns why an addition must fail. The sum of a number must be exact as a number. */
  problemOf({ by, kind, max, min }: Addition): SumProblem | undefined {
    const sum = this.value + by;
    if (min !== undefined && sum < min) return "belowMin";
    if (max !== undefined && sum > max) return "aboveMax";
    return within(sum, kind === "number" ? SAFE_LIMIT : COUNTER_LIMIT) === undefined ? "tooLarge" : undefined;
  }

  add({ by, initialTtl, kind, ttl }: Addition): void {
    this.value += by;
    this.isTagged ||= kind === "tagged";
    this.ttl = ttl ?? (this.isNew ? initialTtl : this.ttl);
    this.isNew = false;
  }

  encode(): Uint8Array {
    if (!this.isTagged) return encodeCounter(this.value);
    const { bytes, tag } = taggedBigint(this.value);
    const tags = [CBOR_TAG.selfDescribed, tag].map((number) => new Token(Type.tag, number));
    return encode([...tags, new Token(Type.bytes, bytes)], AS_TOKENS);
  }
}
