/**
 * Decides which options a call refuses. Programs pass one object of options to different calls, so
 * a call may be given an option that it does not implement. It ignores that option only if obeying
 * it would not change what the call reads, writes or deletes.
 */
import { invalidArgument } from "../errors.js";
import { type CallOptions, checkKinds } from "./kinds.js";
import { toWireTtl } from "./ttl.js";
import type { IsolationName } from "./txn.js";

/** Returns why a call cannot obey these options; undefined if it can. */
export interface OptionRule {
  (options: CallOptions): string | undefined;
  /** Options that the call implements. */
  readonly names?: readonly string[];
}

/** Returns a rule that refuses nothing. It only lists the call's options, for the message about an unknown option. */
export function takes(...names: readonly string[]): OptionRule {
  return Object.assign(() => undefined, { names });
}

export const TAKES_TTL = takes("ttlSeconds");
export const TAKES_LOCK_WAIT = takes("lockWaitMs");
export const TAKES_RANGE = takes("prefix", "startsWith", "start", "end", "limit");

function ownNames(rules: readonly OptionRule[]): string[] {
  return ["timeoutMs", "signal", ...rules.flatMap(({ names = [] }) => names)];
}

const RANGE_NAMES = ["prefix", "startsWith", "start", "end", "after", "limit"] as const;

/** Returns whether an option was given: undefined and null both mean that it was not. */
export function isGiven<T>(option: T | null | undefined): option is T {
  return option !== undefined && option !== null;
}

/** For calls of transactions that could be taken to set the expiry of the pairs that they write. */
export const NO_EXPIRY: OptionRule = ({ ttlSeconds }) =>
  toWireTtl(ttlSeconds) > 0
    ? "ttlSeconds: this option does not apply to this call; pass it to each put or insert"
    : undefined;

/** For calls that always read values. */
export const WITH_VALUES: OptionRule = ({ keyOnly }) =>
  keyOnly ? "keyOnly: this call reads values; only scan and reverseScan can omit them" : undefined;

/** For raw calls that read many keys. */
export const NO_SNAPSHOT: OptionRule = ({ isolation }) =>
  isolation === "snapshot" || isolation === "serializable"
    ? "isolation: raw pairs have no snapshots; omit the option, or read in a transaction"
    : undefined;

/** For calls on the first `limit` keys of a range. */
export const FROM_FIRST: OptionRule = ({ limit, reverse }) =>
  reverse && isGiven(limit)
    ? "reverse: this call counts its limit from the first key; scan for the last keys, and pass them explicitly"
    : undefined;

/** For calls on a range that have no direction, and so cannot continue after a key. */
export const NO_AFTER: OptionRule = ({ after }) =>
  isGiven(after) ? "after: only scan and reverseScan continue after a key; use start or end" : undefined;

/** For expire(), whose seconds are an argument. */
export const NO_TTL_OPTION: OptionRule = ({ ttlSeconds }) =>
  toWireTtl(ttlSeconds) > 0 ? "ttlSeconds: expire takes the seconds as its second argument" : undefined;

/** For calls that name no keys, and that begin or end other calls. */
export const NO_RANGE: OptionRule = (options) => {
  const name = RANGE_NAMES.find((candidate) => isGiven(options[candidate]));
  return (
    name && `${name}: this call cannot be limited to a range of keys; pass the option to the calls that support it`
  );
};

/** Returns the rule for calls of a transaction or snapshot, whose way to read and lock is fixed. */
export function fixedAs(isolation: IsolationName, pessimistic: boolean): OptionRule {
  return (options) => {
    const fixed = { isolation, pessimistic };
    for (const name of ["isolation", "pessimistic"] as const) {
      if (!isGiven(options[name]) || options[name] === fixed[name]) continue;
      return `${name}: it is ${JSON.stringify(fixed[name])} here; only begin and transaction can set it`;
    }
    return undefined;
  };
}

/** For a snapshot and its reads. */
export const OF_SNAPSHOT: OptionRule = fixedAs("snapshot", false);

/**
 * Throws InvalidArgument if an option of a call does not exist, has the wrong type, or breaks one
 * of the call's `rules`.
 */
export function checkOptions(options: object, ...rules: readonly OptionRule[]): void {
  checkKinds(options, () => ownNames(rules));
  for (const rule of rules) {
    const problem = rule(options);
    if (problem !== undefined) throw invalidArgument(problem);
  }
}

/**
 * Returns a range and the options that follow it as one object. Throws InvalidArgument if they give
 * different values to one option. Of `rules` it uses only the names.
 */
export function joinOptions<T extends CallOptions>(
  range: T,
  options: object | undefined,
  ...rules: readonly OptionRule[]
): T {
  if (options === undefined) return range;
  for (const part of [range, options]) checkKinds(part, () => ownNames(rules));
  const given = Object.entries(options).filter(([, value]) => isGiven(value));
  for (const [name, value] of given) {
    const first: unknown = range[name as keyof T];
    if (isGiven(first) && first !== value) throw invalidArgument(`${name} is given twice`);
  }
  return { ...range, ...Object.fromEntries(given) };
}

/** Throws InvalidArgument if a client of transactions was given a column family. */
export function checkNoColumnFamily(cf: string | undefined): void {
  if (isDefaultCf(cf)) return;
  throw invalidArgument(`cf: transactions cannot use the column family "${cf}"; omit the option`);
}

/** Returns whether the option `cf` names the default column family. */
export function isDefaultCf(cf: string | undefined): boolean {
  return !cf || cf === "default";
}
