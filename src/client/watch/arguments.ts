/** The arguments of watch(), and their checks. */

import { BOOLEAN, compareBytes, integerFrom, MIB, nextKey, type OptionKind, optionsProblem } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import { givesArrays, isArrayKey, isBytes, toWireKey, toWireRange } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import { CALL_KINDS } from "../options/kinds.js";
import { checkOptions, isGiven, NO_AFTER, type OptionRule, WITH_VALUES } from "../options/rules.js";
import type { KeyLike, KeyRange } from "../types.js";
import type { WatchPlan } from "./types.js";

const BUFFER_BYTES_DEFAULT = 32 * MIB;

/** Without `key`, `prefix`, `start` and `end`, a watch covers all keys. */
export interface WatchOptions<B extends KeyLike = KeyLike> extends KeyRange<B> {
  /** Watches only this key. It must not be set to undefined, because that could only be a mistake. */
  readonly key?: B;
  /**
   * Begins with a "put" for each existing pair, in key order.
   * @default false
   */
  readonly initial?: boolean | undefined;
  /**
   * Reports the changes after this timestamp, such as the `checkpoint` or `checkpointText` of an earlier watch.
   * @default the time of the call
   */
  readonly since?: bigint | string | undefined;
  /** Ends the watch. The loop over the watch then ends without an error. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Maximum time to wait for PD, and for the leader of a region, while the watch is starting, in ms. Once the watch is
   * ready, it waits indefinitely for an unavailable cluster.
   * @default the client's timeoutMs
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Maximum memory for changes that the reader has not consumed, and for values that will expire. Data that does not
   * fit is read again from the stores later.
   * @default 32 MiB
   */
  readonly bufferBytes?: number | undefined;
}

/** The arguments of watch(): a key, or an object with the key or range, followed by further options. */
export type WatchArguments<B extends KeyLike = KeyLike> = [target?: B | WatchOptions<B>, options?: WatchOptions<B>];

const TIMESTAMP: OptionKind = {
  expected: "a bigint, such as the checkpoint of a watch or the result of timestamp(), or a checkpointText",
  accepts: (given) =>
    typeof given === "string"
      ? /^\d{1,20}$/.test(given) && BigInt(given) <= TS_MAX
      : typeof given === "bigint" && given >= 0n,
};

const WATCH_KINDS = {
  ...CALL_KINDS,
  key: CALL_KINDS.prefix,
  initial: BOOLEAN,
  since: TIMESTAMP,
  bufferBytes: integerFrom(1),
};

const OWN_NAMES = [
  ...["key", "prefix", "startsWith", "start", "end"],
  ...["initial", "since", "bufferBytes", "timeoutMs", "signal"],
];

const IN_COMMIT_ORDER: OptionRule = ({ limit, reverse }) => {
  if (isGiven(limit)) return "limit: a watch has no limit; leave the loop with break";
  return reverse ? "reverse: a watch reports changes in commit order" : undefined;
};

/** Returns both arguments as one object. Throws InvalidArgument. */
function joined([target = {}, more = {}]: WatchArguments): WatchOptions {
  const first = isBytes(target) || isArrayKey(target) ? { key: target } : target;
  const all: Record<string, unknown> = {};
  for (const part of [first, more]) {
    const problem = optionsProblem("options", part, WATCH_KINDS, () => OWN_NAMES);
    if (problem !== undefined) throw invalidArgument(problem);
    for (const [name, value] of Object.entries(part)) {
      // A key that is missing by mistake must not turn into a watch of all keys.
      if (!isGiven(value) && name !== "key") continue;
      if (name in all && all[name] !== value) throw invalidArgument(`${name} is given twice`);
      all[name] = value;
    }
  }
  return all;
}

function rangeOf(mode: KeyMode, options: WatchOptions): WireRange {
  if ("key" in options) {
    if (isGiven(options.prefix ?? options.startsWith ?? options.start ?? options.end)) {
      throw invalidArgument("key: a watch takes either a key, or a range given by prefix, start and end");
    }
    const start = toWireKey(mode, options.key as KeyLike);
    return { start, end: nextKey(start) };
  }
  const range = toWireRange(mode, options);
  if (range.end.length === 0 || compareBytes(range.start, range.end) < 0) return range;
  throw invalidArgument("the range is empty, so the watch would never report a change");
}

/** Returns what a call asks for, and whether keys come back as arrays. Throws InvalidArgument. */
export function toWatchCall(
  mode: KeyMode,
  given: WatchArguments,
): { readonly plan: WatchPlan; readonly givesArrays: boolean } {
  const options = joined(given);
  const { bufferBytes = BUFFER_BYTES_DEFAULT, initial = false, key, since, ...shared } = options;
  checkOptions(shared, WITH_VALUES, NO_AFTER, IN_COMMIT_ORDER);
  const { signal, timeoutMs } = shared;
  const sinceTs = since === undefined ? undefined : BigInt(since);
  return {
    plan: {
      range: rangeOf(mode, options),
      initial,
      since: sinceTs,
      bufferBytes,
      signal,
      timeoutMs,
    },
    givesArrays: givesArrays(mode, key === undefined ? shared : { prefix: key }),
  };
}
