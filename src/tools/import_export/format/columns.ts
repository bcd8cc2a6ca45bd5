/** Which columns of a table, or members of a JSON object, are the fields of a pair. */
import { type ExpiryChoice, FIELDS, type Field } from "./fields.js";
import type { Notes } from "./notes.js";
import { DataError, quoted } from "./pair.js";
import { indexOfName, looseName, type RowChoice, TYPE_FLAGS, templateColumns } from "./row.js";

/** What the flags of an import say about columns. */
export interface ColumnChoice extends RowChoice, ExpiryChoice {
  readonly keyColumn?: string | undefined;
  readonly valueColumn?: string | undefined;
  readonly ttlColumn?: string | undefined;
  /** The names of the columns of a table that has no header. */
  readonly columns?: readonly string[] | undefined;
  /** Whether the cells of a table may be quoted. Undefined: they may, but see `checkQuotes` in csv.ts. */
  readonly quotes?: boolean | undefined;
  /** Whether a backslash in a table is an escape. Undefined: it is not, but see `textOf` in csv.ts. */
  readonly escapes?: boolean | undefined;
  /** The texts of cells that have no value. */
  readonly null?: readonly string[] | undefined;
  /** Whether the keys are the texts of arrays. */
  readonly array?: boolean | undefined;
  /** False: the user says that the keys are raw. */
  readonly txn?: boolean | undefined;
  /** False: expiry times are not read. */
  readonly ttl?: boolean | undefined;
}

export interface ReadOptions extends ColumnChoice {
  /** Called with what the user should know about a file that is read all the same. */
  readonly note?: (text: string) => void;
}

/** The index of the column of each field that has one. */
export type Layout = ReadonlyMap<Field, number>;

/** Such as ttlSeconds, ttl_sec and "TTL (s)". */
const TTL_IN_SECONDS = /^ttl[\s_([-]*(in[\s_-]*)?(s|secs?|seconds)[)\]]?$/;
const NAME_LENGTH_MAX = 100;
const LISTED_MAX = 20;

/** Returns a name as it is compared. trim() also removes a byte-order mark. */
export function plainName(name: string): string {
  return name.trim().toLowerCase();
}

export function choosesColumns(choice: ColumnChoice): boolean {
  const { columns, keyColumn, keyTemplate, rowAsJson, ttlColumn, valueColumn } = choice;
  return rowAsJson === true || (columns ?? keyColumn ?? keyTemplate ?? valueColumn ?? ttlColumn) !== undefined;
}

/** Returns the columns from which a key is built; none if one column holds the whole key. */
function keyColumns({ keyTemplate, records }: ColumnChoice): readonly string[] {
  return records?.key ?? (keyTemplate === undefined ? [] : templateColumns(keyTemplate));
}

/** Returns whether the flags name no column that a row must have, because the row's number is its key. */
export function needsNoColumn(choice: ColumnChoice): boolean {
  const { numberRows, rowAsJson } = choice;
  return rowAsJson === true && numberRows !== undefined && keyColumns(choice).every((name) => name === numberRows);
}

/** Returns the first of those columns that is not among `names`. A nested field of a record may lie within a member. */
function lackedByKey(names: readonly string[], choice: ColumnChoice): string | undefined {
  const holds = (name: string, column: string): boolean =>
    name === column || (choice.records !== undefined && column.startsWith(`${name}.`));
  const isLacked = (column: string): boolean => !names.some((name) => holds(looseName(name), looseName(column)));
  return keyColumns(choice).find((column) => column !== choice.numberRows && isLacked(column));
}

/** Returns the fields that flags have taken over, so that columns of these names are not read. */
function overruled(choice: ColumnChoice): Field[] {
  const { keyColumn, keyTemplate, records, rowAsJson, ttl, ttlColumn, valueColumn } = choice;
  const fields: Field[] = records === undefined ? [] : ["key_kind"];
  if ((keyColumn ?? keyTemplate ?? records) !== undefined) fields.push("key", "key64");
  if (valueColumn !== undefined || rowAsJson === true) fields.push("value", "value64");
  if (ttlColumn !== undefined || rowAsJson === true || ttl === false) fields.push("ttl", "expires");
  return fields;
}

/** Returns where the fields are among `names`. Throws DataError if one is there twice. */
export function layoutOf(names: readonly string[], choice: ColumnChoice): Layout {
  const plain = names.map(plainName);
  const layout = new Map<Field, number>();
  const take = (field: Field, list: readonly string[], name: string): boolean => {
    const at = list.indexOf(name);
    if (at < 0) return false;
    if (list.includes(name, at + 1)) throw new DataError(`the column ${name} appears twice`);
    layout.set(field, at);
    return true;
  };
  const taken = overruled(choice);
  for (const field of FIELDS) if (!taken.includes(field)) take(field, plain, field);
  if (!taken.includes("ttl") && !layout.has("ttl") && !layout.has("expires")) {
    const alias = plain.find((name) => name.length < NAME_LENGTH_MAX && TTL_IN_SECONDS.test(name));
    if (alias !== undefined) take("ttl", plain, alias);
  }
  const chosen = { key: choice.keyColumn, value: choice.valueColumn, ttl: choice.ttlColumn };
  for (const field of ["key", "value", "ttl"] as const) {
    const name = chosen[field];
    if (name !== undefined && !take(field, names, name)) take(field, plain, plainName(name));
  }
  return layout;
}

/** Returns the fields of a pair that no column gives. Throws what layoutOf() throws. */
export function missingIn(names: readonly string[], choice: ColumnChoice): ("key" | "value")[] {
  const layout = layoutOf(names, choice);
  const needed = choice.rowAsJson === true ? (["key"] as const) : (["key", "value"] as const);
  return needed.filter((field) =>
    field === "key" && keyColumns(choice).length > 0
      ? lackedByKey(names, choice) !== undefined
      : !layout.has(field) && !layout.has(`${field}64`),
  );
}

function listed(names: readonly string[]): string {
  const more = names.length > LISTED_MAX ? ` and ${names.length - LISTED_MAX} more` : "";
  return `${names.slice(0, LISTED_MAX).map(quoted).join(", ")}${more}`;
}

/** What a format calls the parts of its records. */
export type Part = "column" | "member";

/** Returns the text for a field that has no column, with the columns that there are. */
export function missingText(
  field: "key" | "value" | "ttl",
  part: Part,
  names: readonly string[],
  choice: ColumnChoice,
): string {
  const chosen = choice[`${field}Column`];
  const found = names.length === 0 ? "there are none" : `the ${part}s are ${listed(names)}`;
  const lacked = field === "key" ? lackedByKey(names, choice) : undefined;
  const numbering = choice.records === undefined ? "" : "; for rows without a key, pass --number-rows";
  if (lacked !== undefined) return `no ${part} ${quoted(lacked)}, which the key needs; ${found}${numbering}`;
  const whole = field === "value" ? ", or pass --row-as-json" : "";
  const name = chosen === undefined ? field : quoted(chosen);
  return `no ${part} ${name}; ${found}. Choose one with --${field}-column${whole}`;
}

/** Returns the names to which a flag gives a type, but which a table lacks. */
export function lackedByTypes(names: readonly string[], choice: ColumnChoice): { flag: string; name: string }[] {
  const typed = TYPE_FLAGS.flatMap((flag) => choice[flag]?.map((name) => ({ flag, name })) ?? []);
  return typed.filter(({ name }) => name !== choice.numberRows && indexOfName(names, name) < 0);
}

/** Throws DataError if a flag gives a type to a column that a table lacks. */
export function checkTyped(names: readonly string[], choice: ColumnChoice): void {
  const [lacked] = lackedByTypes(names, choice);
  if (lacked === undefined) return;
  throw new DataError(
    `no column ${quoted(lacked.name)}, which --${lacked.flag} names; the columns are ${listed(names)}`,
  );
}

/** Names the columns that are not read, each once in a file. */
export function noteUnread(
  names: readonly string[],
  layout: Layout,
  part: Part,
  choice: ColumnChoice,
  notes: Notes,
): void {
  if (choice.rowAsJson === true) return;
  const read = new Set([...layout.values(), ...keyColumns(choice).map((column) => indexOfName(names, column))]);
  const isWaived = (name: string): boolean => choice.ttl === false && ["ttl", "expires"].includes(plainName(name));
  const unread = names.filter((name, i) => !read.has(i) && !isWaived(name) && notes.isNew(`unread ${quoted(name)}`));
  if (unread.length === 0) return;
  const subject = unread.length === 1 ? `${part} ${listed(unread)} is` : `${part}s ${listed(unread)} are`;
  notes.say(`the ${subject} not read; see --ttl-column, --value-column and --row-as-json`);
}
