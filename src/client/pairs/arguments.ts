/** Arguments of the calls in operations.ts: pairs with TTLs, and the ranges of deleteRange and checksum. */
import { compareBytes, invalidValueText, nearestName, type OptionKind, problemOf } from "../../base/index.js";
import { type Addition, COUNTER_LIMIT } from "../../format/codec/index.js";
import {
  checkCovered,
  checkNoKey,
  isArrayKey,
  isBytes,
  mapKey,
  readList,
  toKeyBytes,
  toWireKey,
  toWireRange,
} from "../arguments.js";
import type { Coding, Form } from "../coding.js";
import { invalidArgument } from "../errors.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import { checkOptions, isGiven, joinOptions, NO_AFTER, type OptionRule, TAKES_RANGE, takes } from "../options/rules.js";
import { TTL_SECONDS, toWireTtl } from "../options/ttl.js";
import type { Keyed } from "../region/chunks.js";
import type { IncrementOptions, KeyLike, OperationOptions, OrNull, Sum } from "../types.js";
import type { RangeOptions, RawPair, SummedRange } from "./types.js";

/** A pair in request form. */
export interface WirePair extends Keyed {
  readonly value: Uint8Array;
  /** In seconds. Infinity means no expiry, and undefined means the TTL of the call. */
  readonly ttl: number | undefined;
}

/**
 * Returns a pair in request form. Unknown fields are ignored, because programs often pass
 * objects of their own; a misspelt ttlSeconds is refused, because the pair would silently live for
 * ever.
 */
export function toWirePair<F extends Form>(
  pair: RawPair<KeyLike, F["given"]>,
  index: number,
  mode: KeyMode,
  coding: Coding<F>,
): WirePair {
  const at = `pairs[${index}]`;
  if (typeof pair !== "object" || pair === null) {
    throw invalidArgument(invalidValueText(at, pair, "an object such as { key, value }"));
  }
  const { key, ttlSeconds, value } = pair;
  const misnamed = Object.keys(pair).find(isMisnamed);
  if (misnamed !== undefined) {
    throw invalidArgument(`${at}: there is no "${misnamed}"; did you mean ttlSeconds?`);
  }
  const ttl = ttlSeconds ?? undefined;
  const problem = ttl === undefined ? undefined : problemOf(`${at}.ttlSeconds`, ttl, TTL_SECONDS);
  if (problem !== undefined) throw invalidArgument(problem);
  if (coding.isUndefined !== undefined && !("value" in pair)) {
    throw invalidArgument(`${at} has no "value"; to store undefined, write value: undefined`);
  }
  const wire = toWireKey(mode, key, `${at}.key`);
  return { key: wire, value: coding.stored(`${at}.value`, value, wire, mode), ttl };
}

function isMisnamed(name: string): boolean {
  if (name === "key" || name === "value" || name === "ttlSeconds") return false;
  return nearestName(name, ["ttlSeconds"]) !== undefined;
}

/** Returns the pairs of batchPut in request form, keeping the last pair for each key. Throws InvalidArgument. */
export function toCoveredPairs<F extends Form>(
  mode: KeyMode,
  pairs: readonly RawPair<KeyLike, F["given"]>[],
  coding: Coding<F>,
  options: OperationOptions,
): readonly WirePair[] {
  const all = readList("pairs", pairs, (pair, i) => toWirePair(pair, i, mode, coding));
  checkCovered(
    mode,
    all.map(({ key }) => key),
    options,
  );
  return lastOfEachKey(all);
}

function lastOfEachKey(pairs: readonly WirePair[]): readonly WirePair[] {
  const ascends = pairs.every(({ key }, i) => i === 0 || compareBytes((pairs[i - 1] as WirePair).key, key) < 0);
  return ascends ? pairs : [...new Map(pairs.map((pair) => [mapKey(pair.key), pair])).values()];
}

const ADDITION_NAMES = takes("ttlSeconds", "initialTtlSeconds", "min", "max");
const INTEGER: OptionKind = {
  expected: `an integer within ±${Number.MAX_SAFE_INTEGER}, or a bigint of less than 256 bits`,
  accepts: (given) =>
    typeof given === "bigint" ? -COUNTER_LIMIT < given && given < COUNTER_LIMIT : Number.isSafeInteger(given),
};

/** Returns what an increment or an add does. Throws InvalidArgument. */
export function toAddition<F extends Form>(
  by: number | bigint,
  options: IncrementOptions,
  coding: Coding<F>,
  ...rules: readonly OptionRule[]
): Addition {
  // These three are checked separately, because all other calls refuse them.
  const hasOwn = isObject(options) && ("initialTtlSeconds" in options || "min" in options || "max" in options);
  const { initialTtlSeconds, max, min, ...shared } = hasOwn ? options : {};
  checkOptions(hasOwn ? shared : options, ADDITION_NAMES, ...rules);
  const [least, most] = [min === -Infinity ? undefined : min, max === Infinity ? undefined : max];
  const problem =
    problemOf("by", by, INTEGER) ??
    problemOf("min", least ?? 0, INTEGER) ??
    problemOf("max", most ?? 0, INTEGER) ??
    problemOf("initialTtlSeconds", initialTtlSeconds ?? Infinity, TTL_SECONDS);
  if (problem !== undefined) throw invalidArgument(problem);
  if (isGiven(initialTtlSeconds) && isGiven(options.ttlSeconds)) {
    throw invalidArgument("initialTtlSeconds applies to a new key, and ttlSeconds to every key; pass only one of them");
  }
  if ((least ?? -Infinity) > (most ?? Infinity)) throw invalidArgument(`min (${least}) is above max (${most})`);
  const bound = (given: number | bigint | undefined) => (isGiven(given) ? BigInt(given as bigint) : undefined);
  const seconds = (given: number | undefined) => (isGiven(given) ? toWireTtl(given) : undefined);
  return {
    by: BigInt(by),
    kind: typeof by === "number" ? "number" : coding.hasBigints ? "tagged" : "bigint",
    min: bound(least),
    max: bound(most),
    ttl: seconds(options.ttlSeconds),
    initialTtl: seconds(initialTtlSeconds),
  };
}

/** Returns a sum in the type of what was added. */
export function sumFor<N extends number | bigint>({ kind }: Addition, sum: bigint): Sum<N> {
  return (kind === "number" ? Number(sum) : sum) as Sum<N>;
}

const isObject = (given: unknown): given is object =>
  typeof given === "object" && given !== null && !isBytes(given) && !isArrayKey(given);

/** Returns the RangeArguments of a call as one object. Throws InvalidArgument. */
export function rangeCall(
  [first, second, third]: readonly [(KeyLike | OrNull<SummedRange>)?, (KeyLike | RangeOptions)?, RangeOptions?],
  ...rules: readonly OptionRule[]
): SummedRange {
  let range = { start: first, end: second } as SummedRange;
  if (isObject(first)) {
    if (isGiven(second) && !isObject(second)) {
      throw invalidArgument(invalidValueText("end", second, "only options after a range object"));
    }
    range = joinOptions(first as SummedRange, second ?? undefined, TAKES_RANGE, ...rules);
  }
  const call = joinOptions(range, third, TAKES_RANGE, ...rules);
  checkOptions(call, TAKES_RANGE, NO_AFTER, ...rules);
  return call;
}

/** Throws InvalidArgument if a single key is passed in place of a range. A start together with an end is a range. */
export function checkNoSingleKey(given: readonly unknown[]): void {
  if (given.length === 1 && given[0] !== "") checkNoKey(given[0]);
}

const BOUNDS = ["prefix", "startsWith", "start", "end", "limit"] as const;

/**
 * Like rangeCall(), for a deletion. It refuses a bound that is given as undefined or null, because a bound that is
 * missing by mistake would make the call delete more.
 */
export function deletionCall(given: Parameters<typeof rangeCall>[0], ...rules: readonly OptionRule[]): SummedRange {
  const call = rangeCall(given, ...rules);
  // Arguments are named like properties, so that one rule covers both. Only trailing ones can be omitted.
  const names = isObject(given[0]) ? [] : ["start", "end"].slice(0, given.length);
  const positional = Object.fromEntries(names.map((name, at) => [name, given[at]]));
  for (const options of [positional, ...given.filter(isObject)]) {
    const name = BOUNDS.find((bound) => bound in options && !isGiven(call[bound]));
    if (name === undefined) continue;
    const fix = options === positional ? 'pass ""' : "omit the property";
    const expected = `${name === "limit" ? "a number" : "a key"}; to delete without this bound, ${fix}`;
    throw invalidArgument(invalidValueText(name, (options as SummedRange)[name], expected));
  }
  return call;
}

/** Returns the range to delete. Throws InvalidArgument if its start or end is missing. */
export function toDeletedRange(mode: KeyMode, range: SummedRange): WireRange {
  const { end, prefix = "", start, startsWith } = range;
  const isBounded = toKeyBytes("prefix", prefix).length + toKeyBytes("startsWith", startsWith ?? "").length > 0;
  if (!isBounded && start === undefined) {
    throw invalidArgument(
      "start is missing: deleteRange needs a prefix, or a start and an end; " +
        'pass "" as start to delete from the first key',
    );
  }
  if (!isBounded && end === undefined) {
    const all = 'pass "" as end to delete everything from start onward';
    throw invalidArgument(`end is missing: deleteRange needs { prefix }, or a start and an end; ${all}`);
  }
  return toWireRange(mode, range);
}
