/**
 * Checks changes of a running store's configuration, with the parsers and relations that a start uses.
 * It has no state and does no I/O.
 */

import {
  checkTikv,
  type Field,
  type Fields,
  followDefaults,
  KNOWN_KEYS,
  TIKV_FIELDS,
  type TikvConfig,
  type TomlValue,
} from "../../base/config/index.js";
import { err, type JsonObject, nearestName, ok, type Result } from "../../base/index.js";

const FIELDS: Fields = TIKV_FIELDS;

/** The fields that can change while a store runs, by key. */
export const ONLINE_FIELDS: ReadonlyMap<string, Field<unknown>> = new Map(
  Object.entries(FIELDS).filter(([, field]) => field.online),
);

/** What a store was started with. */
export interface Configured {
  readonly values: TikvConfig;
  /** The keys that a file, a variable or a flag has set; the defaults of others may follow a change. */
  readonly given: ReadonlySet<string>;
}

/** Parsed values by key. In a request, undefined gives a key its configured value back. */
export type Changes = ReadonlyMap<string, unknown>;

/** Characters of a key or value that an error repeats. */
const SHOWN_CHARS = 80;

/** Clients send numbers and booleans as text too, as TiKV accepts them. */
function tomlOf(given: unknown): TomlValue[] {
  if (typeof given === "number") return [Number.isSafeInteger(given) ? BigInt(given) : given];
  if (typeof given !== "string") return [given as TomlValue];
  if (/^-?\d{1,20}$/.test(given)) return [BigInt(given), given];
  if (/^-?\d+\.\d+$/.test(given)) return [Number(given), given];
  return /^(true|false)$/i.test(given) ? [given.toLowerCase() === "true", given] : [given];
}

function whyNotOnline(key: string): string {
  if (Object.hasOwn(FIELDS, key)) {
    return `${key} cannot change while the store runs; set it in the configuration file and restart the store`;
  }
  if ([...KNOWN_KEYS].includes(key)) return `${key} is a setting of TiKV or PD that a store of Rutile does not use`;
  const shown = key.slice(0, SHOWN_CHARS);
  const near = nearestName(shown, Object.keys(FIELDS));
  const hint = near === undefined ? "GET /config/online lists the settings that can change" : `did you mean ${near}?`;
  return `unknown key ${JSON.stringify(shown)}; ${hint}`;
}

/** Returns the value of a key that can change, or what is wrong with either. */
export function parseChange(key: string, given: unknown): Result<unknown, string> {
  const field = ONLINE_FIELDS.get(key);
  if (field === undefined) return err(whyNotOnline(key));
  if (given === null) return ok(undefined);
  let expected = "";
  for (const value of tomlOf(given)) {
    const parsed = field.parse(value);
    if (parsed.ok) return parsed;
    expected = parsed.error;
  }
  const shown = typeof given === "object" ? "a list or an object" : JSON.stringify(given);
  return err(`${key}: given ${String(shown).slice(0, SHOWN_CHARS)}, expected ${expected}`);
}

/** Returns the changes in a request, whose keys may have "_" for "-" as in TiKV, or all its problems. */
export function parseChanges(request: JsonObject): Result<Changes, readonly string[]> {
  const changes = new Map<string, unknown>();
  const problems: string[] = [];
  for (const [name, given] of Object.entries(request)) {
    const key = name.replaceAll("_", "-");
    const parsed = parseChange(key, given);
    if (parsed.ok) changes.set(key, parsed.value);
    else problems.push(parsed.error);
  }
  return problems.length === 0 ? ok(changes) : err(problems);
}

/** Returns `earlier` with a request on top. */
export function merged(earlier: Changes, request: Changes): Changes {
  const all = new Map([...earlier, ...request]);
  return new Map([...all].filter(([, value]) => value !== undefined));
}

function problemsOf(values: TikvConfig, given: ReadonlySet<string>): string[] {
  const checked = { values, given, problems: [], warnings: [], where: () => "" };
  return checkTikv(checked).map(({ text }) => text);
}

/** Returns the configuration with `changes`, or the relations between keys that they break. */
export function changedValues(configured: Configured, changes: Changes): Result<TikvConfig, readonly string[]> {
  if (changes.size === 0) return ok(configured.values);
  const given = new Set([...configured.given, ...changes.keys()]);
  const values = followDefaults({ ...configured.values, ...Object.fromEntries(changes) }, given);
  // A program that embeds a store replaces values after their check; that is no fault of the change.
  const old = problemsOf(configured.values, configured.given);
  const problems = problemsOf(values, given).filter((problem) => !old.includes(problem));
  return problems.length === 0 ? ok(values) : err(problems);
}
