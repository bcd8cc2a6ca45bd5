/**
 * Settings of schedulers under PD's names: read from requests and from storage, all or none. PURE.
 */
import type { JsonObject } from "../../../base/index.js";
import { type Id, parseId } from "../../core/index.js";

/** As PD shows the keys that a scheduler works on: all of them. */
export const ALL_KEYS = [{ "start-key": "", "end-key": "" }] as const;

/** Transfers of one round. Source: pd EvictLeaderBatchSize. */
export const EVICT_BATCH = 3;

/** A number that may be set. */
export interface Bounds {
  readonly least: number;
  readonly most: number;
}

/** Bounds of "batch" where leaders are evicted. Source: pd invalidEvictLeaderBatchSizeMsg. */
export const BATCH_BOUNDS: Bounds = { least: 1, most: 10 };

/** Returns what is wrong with a setting, for the user. */
export function wrongSetting(name: string, given: unknown, expected: string): string {
  return `${name}: ${JSON.stringify(given) ?? "nothing"} is not ${expected}`;
}

/** Returns the first name of `given` that is not one of `known`, as an error. */
export function unknownSetting(given: JsonObject, known: readonly string[]): string | undefined {
  const name = Object.keys(given).find((name) => !known.includes(name));
  return name === undefined ? undefined : `Config item is not found: ${name}`;
}

/** Returns why a number is none within its bounds; undefined if it is one, or not given. */
export function wrongNumber(given: JsonObject, name: string, bounds: Bounds, isWhole = true): string | undefined {
  const value = given[name];
  const { least, most } = bounds;
  if (value === undefined) return undefined;
  const isFit = typeof value === "number" && value >= least && value <= most;
  if (isFit && (!isWhole || Number.isInteger(value))) return undefined;
  return wrongSetting(name, value, `a ${isWhole ? "whole " : ""}number from ${least} to ${most}`);
}

/** Returns ids in JSON; undefined if one is none. */
export function idsOf(given: readonly unknown[]): Id[] | undefined {
  const ids = given.map(parseId).filter((id) => id !== undefined);
  return ids.length === given.length ? ids : undefined;
}
