/**
 * Programs use Infinity for a pair that never expires, because a TTL that they compute may well be 0. Requests, stored
 * values and files use 0. Pure.
 */
import type { OptionKind } from "../../base/index.js";

export const TTL_SECONDS: OptionKind = {
  expected: `a number above 0 and up to ${Number.MAX_SAFE_INTEGER}, or Infinity for no expiry`,
  accepts: (given) =>
    typeof given === "number" && given > 0 && (given <= Number.MAX_SAFE_INTEGER || given === Infinity),
};

/** Returns the seconds that a program has given, with 0 for never. */
export function toWireTtl(seconds: number | null | undefined): number {
  return seconds === Infinity ? 0 : (seconds ?? 0);
}

/** Returns the seconds for a program, with Infinity for never; undefined stands for a missing key. */
export function fromWireTtl(seconds: number | undefined): number | undefined {
  return seconds === 0 ? Infinity : seconds;
}
