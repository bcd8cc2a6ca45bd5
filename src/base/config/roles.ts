/**
 * The configuration of each command: which fields it has, what it checks, where its data goes.
 * `start` runs both roles from one file, so it takes the keys of both.
 */
import { dirname, join } from "node:path";
import { SHORTHAND_FIELDS, spellOut } from "./membership.js";
import { followMemory, followThreads } from "./memory.js";
import { checkPd, PD_FIELDS } from "./pd.js";
import { followDefaults } from "./raftstore.js";
import { type Fields, type Values, withoutScheme } from "./schema.js";
import { checkTikv, TIKV_FIELDS, type TikvConfig } from "./tikv.js";
import { checkTls, URL_KEYS } from "./tls.js";
import { type Problem, readTomlFile, type TomlDocument } from "./toml.js";
import { type Member, type UnmetDemand, unmetDemands } from "./unused/demands.js";
import { type FlagValue, type Validated, validate } from "./validate.js";
import { demandingVariables, readVariables, type Variables } from "./variables.js";

/** Keys of PD and of a store in one file. */
export const START_FIELDS = { ...PD_FIELDS, ...TIKV_FIELDS } as const;
export type StartConfig = Values<typeof START_FIELDS>;

export const ROLES = ["start", "store", "pd"] as const;
export type Role = (typeof ROLES)[number];

interface FieldsOf {
  readonly start: typeof START_FIELDS;
  readonly store: typeof TIKV_FIELDS;
  readonly pd: typeof PD_FIELDS;
}

/** The fields of each role, for --print-default-config. */
export const ROLE_FIELDS: FieldsOf = { start: START_FIELDS, store: TIKV_FIELDS, pd: PD_FIELDS };

export const ROLE_MEMBERS: Readonly<Record<Role, readonly Member[]>> = {
  start: ["pd", "store"],
  store: ["store"],
  pd: ["pd"],
};

/** Where `start` keeps its data, unless the file says otherwise. */
export const DATA_DIR_DEFAULT = "./rutile-data";

export interface Loaded<R extends Role> {
  readonly values: Values<FieldsOf[R]>;
  readonly given: ReadonlySet<string>;
  readonly warnings: readonly Problem[];
  readonly unmet: readonly UnmetDemand[];
}

export type LoadResult<R extends Role> =
  | { readonly ok: true; readonly config: Loaded<R> }
  | {
      readonly ok: false;
      readonly problems: readonly Problem[];
      readonly warnings: readonly Problem[];
    };

/**
 * Reads the file of `role`, if there is one, the variables over it and the flags over both; returns
 * every problem at once.
 */
export function loadConfig<R extends Role>(
  role: R,
  file: string | undefined,
  flagValues: readonly FlagValue[],
  variables: Variables = {},
): LoadResult<R> {
  let document: TomlDocument | undefined;
  if (file !== undefined) {
    const read = readTomlFile(file);
    if (!read.ok) return { ok: false, problems: read.problems, warnings: [] };
    document = read.document;
  }
  const fields: FieldsOf[R] = ROLE_FIELDS[role];
  const environment = readVariables(fields, variables);
  const flags = [
    ...(document === undefined ? [] : shorthandsOf(document, fields)),
    ...[environment.values, flagValues].flatMap((values) => [...spellOut(values, fields), ...withImpliedTtl(values)]),
  ];
  const sources = document === undefined ? { flags } : { document, flags };
  const checked = validate(fields, sources, Object.keys(START_FIELDS));
  const problems = [...checked.problems, ...environment.problems, ...relationsOf(role, checked)];
  const { given } = checked;
  const warnings = [...checked.warnings, ...environment.warnings];
  if (problems.length > 0) return { ok: false, problems, warnings };
  const values = filled(role, checked);
  const unused = [...checked.unused, ...demandingVariables(fields, variables)];
  const unmet = unmetDemands(unused, ROLE_MEMBERS[role], values);
  return { ok: true, config: { values, given, warnings, unmet } };
}

/** Returns what the shorthands of a file stand for, but for the keys that the file itself changes. */
function shorthandsOf(document: TomlDocument, fields: Fields): FlagValue[] {
  const { values, where } = validate(fields, { document });
  const keys = Object.keys(SHORTHAND_FIELDS);
  const given = keys.map((key) => ({ flag: where(key), key, value: values[key] as string }));
  // A file that was printed with the defaults has all keys.
  const isDefault = (key: string): boolean => `${values[key]}` === `${fields[key]?.defaultValue}`;
  return spellOut(given, fields).filter(({ key }) => isDefault(key));
}

/**
 * Lets API version 2 turn TTLs on, unless the same source says otherwise. So `--api-version 2` also wins
 * over the `enable-ttl = false` of a file that was printed with the defaults.
 */
function withImpliedTtl(values: readonly FlagValue[]): readonly FlagValue[] {
  const v2 = values.find(({ key, value }) => key === "storage.api-version" && value === 2n);
  if (v2 === undefined) return values;
  return [{ flag: v2.flag, key: "storage.enable-ttl", value: true }, ...values];
}

/** Returns a store's values with the defaults that follow other keys or the memory. */
function filledStore(values: TikvConfig, given: ReadonlySet<string>): TikvConfig {
  const hasTtl = values["storage.enable-ttl"] || values["storage.api-version"] === 2;
  return followMachine(followDefaults({ ...values, "storage.enable-ttl": hasTtl }, given), given);
}

/** Returns `values` with the defaults lowered to fit the memory and the cores that this process may use now. */
export function followMachine<V extends TikvConfig>(values: V, given: ReadonlySet<string>): V {
  return followThreads(followMemory(values, given), given);
}

function filled<R extends Role>(role: R, { given, values }: Validated<FieldsOf[R]>): Values<FieldsOf[R]> {
  const all: unknown = role === "pd" ? values : filledStore(values as unknown as TikvConfig, given);
  const plain: Record<string, unknown> = { ...(all as object) };
  for (const key of URL_KEYS) {
    const addresses = plain[key] as readonly string[] | undefined;
    if (addresses !== undefined) plain[key] = addresses.map(withoutScheme);
  }
  return plain as Values<FieldsOf[R]>;
}

function relationsOf(role: Role, checked: unknown): Problem[] {
  const problems: Problem[] = [];
  if (role !== "pd") problems.push(...checkTikv(checked as Validated<typeof TIKV_FIELDS>));
  if (role !== "store") problems.push(...checkPd(checked as Validated<typeof PD_FIELDS>));
  problems.push(...checkTls(checked as Validated<typeof START_FIELDS>, role !== "pd"));
  return problems;
}

/**
 * Returns where `start` keeps PD's and the store's data: below `base` (--data-dir), unless the file
 * or a variable names a directory for one of them and no flag says otherwise.
 */
export function startDirs(
  config: Loaded<"start">,
  flag: string | undefined,
): { readonly base: string; readonly pd: string; readonly store: string } {
  const base = flag ?? DATA_DIR_DEFAULT;
  const pick = (key: "data-dir" | "storage.data-dir", name: string): string =>
    flag === undefined && config.given.has(key) ? config.values[key] : join(base, name);
  const [pd, store] = [pick("data-dir", "pd"), pick("storage.data-dir", "store")];
  const isMoved = store !== join(base, "store");
  if (!isMoved) return { base, pd, store };
  // `base` is what the start shows as the place of the data.
  const areSiblings = join(dirname(store), "pd") === join(pd);
  return { base: areSiblings ? dirname(store) : store, pd, store };
}
