/**
 * Values as expressions compute with them. Their type is known from the plan, never from the value:
 * a duration is a number of nanoseconds, a document and a vector are bytes.
 */
import type { EvalKind } from "../field_type.js";
import type { Decimal } from "./decimal.js";
import type { Int } from "./integer.js";
import type { Time } from "./time.js";

/** The values of each kind. */
export interface Values {
  /** Within the range of its type: negative only when that is signed. */
  readonly int: Int;
  /** Never NaN. */
  readonly real: number;
  readonly decimal: Decimal;
  readonly string: Uint8Array;
  readonly time: Time;
  /** Nanoseconds. */
  readonly duration: number;
  /** In binary form (json/binary.ts). */
  readonly json: Uint8Array;
  /** Number of the element, from 1 on; 0 = none. */
  readonly enum: Int;
  /** Count and floats, little endian. */
  readonly vector: Uint8Array;
}

/** Any value; null = SQL's NULL. */
export type Value = Values[EvalKind] | null;
