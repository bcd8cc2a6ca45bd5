/** A configuration that a program gives as an object, with the keys of the file. */
import { err, nearestName, ok, type Result, withoutSecrets } from "../index.js";
import { MEMBERSHIP_FIELDS } from "./membership.js";
import { type Loaded, loadConfig, ROLE_MEMBERS, START_FIELDS } from "./roles.js";
import { unmetDemands } from "./unused/demands.js";
import type { FlagValue } from "./validate.js";

type GivenValue = string | number | boolean | readonly string[];

function withNearest(key: string, known: readonly string[]): string {
  const near = nearestName(key, known);
  return near === undefined ? key : `${key} (did you mean ${near}?)`;
}

function toml(value: GivenValue): FlagValue["value"] {
  return typeof value === "number" && Number.isInteger(value) ? BigInt(value) : value;
}

/** Returns the configuration of PD and a store, or a text that lists all problems. */
export function loadProgramKeys(
  keys: Readonly<Record<string, GivenValue>>,
  moreFlags: readonly FlagValue[] = [],
): Result<Loaded<"start">, string> {
  const given = Object.entries(keys);
  // A store inside a program has no port, and so no part in a cluster.
  const known = Object.keys(START_FIELDS).filter((key) => !(key in MEMBERSHIP_FIELDS));
  const unknown = given.filter(([key]) => !known.includes(key));
  if (unknown.length > 0) {
    const names = unknown.map(([key]) => withNearest(key, known));
    const unused = unknown.map(([key, value]) => ({
      key,
      value: toml(value ?? ""),
      where: "config",
    }));
    const advice = unmetDemands(unused, ROLE_MEMBERS.start, {}).map(({ text }) => text);
    return err([`unknown keys: ${names.join(", ")}`, ...advice].join(". "));
  }
  const missing = given.find(([, value]) => value === null);
  if (missing !== undefined) return err(`${missing[0]}: given null; omit the setting to use its default`);
  const flags = given.map(([key, value]) => ({ flag: "config", key, value: toml(value) }));
  const loaded = loadConfig("start", undefined, [...flags, ...moreFlags]);
  return loaded.ok ? ok(loaded.config) : err(loaded.problems.map(({ text }) => withoutSecrets(text)).join("; "));
}
