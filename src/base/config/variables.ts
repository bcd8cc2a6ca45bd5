/**
 * Keys that environment variables set: RUTILE_SERVER_ADDR for server.addr. A variable wins over the
 * file, and a flag wins over a variable.
 */
import { join, resolve } from "node:path";
import { looksUnexpanded, nearestName } from "../index.js";
import { PD_FIELDS } from "./pd.js";
import type { Field, Fields, TomlValue } from "./schema.js";
import { TIKV_FIELDS } from "./tikv.js";
import { type Problem, parseToml } from "./toml.js";
import { DEMANDING_KEYS, type UnusedKey } from "./unused/demands.js";
import { KNOWN_KEYS } from "./unused/known_keys.js";
import type { FlagValue } from "./validate.js";

/** The environment of a process, as `process.env` has it. */
export type Variables = Readonly<Record<string, string | undefined>>;

const PREFIX = "RUTILE_";

/** Returns the name of the variable that sets `key`. */
export function variableOf(key: string): string {
  return `${PREFIX}${key.toUpperCase().replace(/[.-]/g, "_")}`;
}

/** Means what --data-dir means, for every command, although `data-dir` is a key of PD only. */
export const DATA_DIR_VARIABLE = variableOf("data-dir");

export const SECRET_VARIABLE = variableOf("secret");
export const SECRET_FILE_VARIABLE = variableOf("secret-file");
const INSECURE_VARIABLE = variableOf("insecure");

const KEYS: ReadonlyMap<string, string> = new Map([
  ...Object.keys({ ...PD_FIELDS, ...TIKV_FIELDS }).map((key) => [variableOf(key), key] as const),
  [SECRET_VARIABLE, "security.secret"],
  [SECRET_FILE_VARIABLE, "security.secret-file"],
  [INSECURE_VARIABLE, "security.insecure"],
]);

/** Returns `variables` without those that set keys: for a child that gets its keys in a file. */
export function withoutKeyVariables(variables: Variables): Variables {
  const names = new Set([...KEYS.keys(), ...DEMANDING_KEYS.map(variableOf)]);
  return Object.fromEntries(Object.entries(variables).filter(([name]) => !names.has(name)));
}

/** Reads `text` as the right side of a line of TOML; undefined if it is not one. */
function tomlValueOf(text: string): TomlValue | undefined {
  const read = parseToml(`value = ${text}`, "");
  if (!read.ok || Object.keys(read.document.values).length > 1) return undefined;
  return read.document.values.value;
}

/** Text needs no quotes, so `text` is read both as it is and as TOML, and the key's type decides. */
function valueFor(field: Field<unknown>, text: string): TomlValue {
  const toml = tomlValueOf(text);
  if (toml === undefined) return text;
  const looksLikeToml = /^\s*["'[{]/.test(text);
  return !looksLikeToml && field.parse(text).ok ? text : toml;
}

/** Returns the keys that DATA_DIR_VARIABLE sets for a command that has `fields`. */
function dataDirValues(fields: Fields, given: TomlValue): FlagValue[] {
  const flag = DATA_DIR_VARIABLE;
  const [hasPd, hasStore] = ["data-dir" in fields, "storage.data-dir" in fields];
  const isBase = hasPd && hasStore && PD_FIELDS["data-dir"].parse(given).ok;
  if (!isBase) return [{ flag, key: hasPd ? "data-dir" : "storage.data-dir", value: given }];
  // The base is accepted, so its subdirectories must be too. join() drops the "./" of "./~".
  const base = looksUnexpanded(join(String(given))) ? resolve(String(given)) : String(given);
  return [
    { flag, key: "data-dir", value: join(base, "pd") },
    { flag, key: "storage.data-dir", value: join(base, "store") },
  ];
}

/** Returns what `variables` give to those keys of demands.ts that are not among `fields`. */
export function demandingVariables(fields: Fields, variables: Variables): UnusedKey[] {
  return DEMANDING_KEYS.flatMap((key) => {
    const where = variableOf(key);
    const text = variables[where] ?? "";
    return text === "" || key in fields ? [] : [{ key, where, value: tomlValueOf(text) ?? text }];
  });
}

/** Kubernetes adds such variables for each service, and a service may be named rutile-pd. */
const SERVICE_LINK = /_SERVICE_(HOST|PORT)|_PORT(_\d+_(TCP|UDP|SCTP)\w*)?$/;
const SHORT_WORD_MAX = 5;

/** Without one of these settings, a server would run with no backup, or with less protection than was meant. */
const VITAL = /^(BACKUP_|SECURITY_|SECRET)/;

/**
 * Returns what to say about a variable that sets no key. Other programs use the prefix too, so it says
 * something only of a name that was probably meant as a key.
 */
function unknownVariable(name: string): { readonly text: string; readonly isFatal?: boolean } | undefined {
  if (SERVICE_LINK.test(name)) return undefined;
  const unused = [...KNOWN_KEYS].find((key) => variableOf(key) === name);
  if (unused !== undefined) return { text: `${unused} is a setting of TiKV or PD that Rutile does not use` };
  const rest = name.slice(PREFIX.length);
  const names = [...KEYS.keys()].map((known) => known.slice(PREFIX.length));
  // The name of a section alone is no attempt at a key.
  if (names.some((known) => known.startsWith(`${rest}_`) && !rest.includes("_"))) return undefined;
  // Any short word is near NAME or LEASE.
  const misspelt = rest.length > SHORT_WORD_MAX ? nearestName(rest, names) : undefined;
  const near = names.find((known) => known.endsWith(`_${rest}`)) ?? misspelt;
  const isFatal = near === misspelt && VITAL.test(near ?? "");
  if (near !== undefined) return { text: `matches no setting; did you mean ${PREFIX}${near}?`, isFatal };
  const section = `${rest.split("_", 1)[0]?.toLowerCase()}.`;
  const isInSection = [...KEYS.values()].some((key) => key.startsWith(section));
  return isInSection ? { text: "matches no setting; --print-default-config lists the settings" } : undefined;
}

/**
 * Returns the values that `variables` give to `fields`, and warnings or problems for those without effect. An
 * empty variable counts as not set, because that is what compose files and shells make of a missing one.
 */
export function readVariables(
  fields: Fields,
  variables: Variables,
): {
  readonly values: readonly FlagValue[];
  readonly warnings: readonly Problem[];
  readonly problems: readonly Problem[];
} {
  const problems: Problem[] = [];
  const values: FlagValue[] = [];
  const warnings: Problem[] = [];
  for (const [name, text = ""] of Object.entries(variables)) {
    if (!name.startsWith(PREFIX) || text === "") continue;
    const key = KEYS.get(name);
    const field = fields[key ?? ""];
    if (key === undefined) {
      const unknown = unknownVariable(name);
      if (unknown !== undefined) (unknown.isFatal ? problems : warnings).push({ where: name, text: unknown.text });
    } else if (name === DATA_DIR_VARIABLE) {
      // In front, so that the variable of storage.data-dir wins over it.
      values.unshift(...dataDirValues(fields, valueFor(PD_FIELDS["data-dir"], text)));
    } else if (name === INSECURE_VARIABLE && /^[01]$/.test(text)) values.push({ flag: name, key, value: text === "1" });
    else if (field !== undefined) values.push({ flag: name, key, value: valueFor(field, text) });
    else if (key.startsWith("security.")) {
      // One image or environment file serves all commands, so other keys pass without a word. But a PD
      // that was given the store's name for the authority would let in every client.
      warnings.push({ where: name, text: `${key} is used by another command, not by this one` });
    }
  }
  return { values, warnings, problems };
}
