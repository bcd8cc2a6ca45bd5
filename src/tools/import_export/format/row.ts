/** A row of a table, or an object of JSON, as a whole: the types of its cells, and keys that are built from them. */
import { parseArrayKey } from "../../../format/codec/index.js";
import type { Fields } from "./fields.js";
import { type JsonObject, jsonOf, type Member, memberJson } from "./json_reader.js";
import { DataError, type DataPair, quoted } from "./pair.js";

export type WholeRow = Pick<JsonObject, "names" | "members">;

/** What the flags of an import say about whole rows. */
export interface RowChoice {
  /** Whether the value is the whole row, as a JSON object. */
  readonly rowAsJson?: boolean | undefined;
  /** Builds an array key from columns, as in ["customer",{id}]. */
  readonly keyTemplate?: string | undefined;
  /** With it and `rowAsJson`, rows are the records of a collection whose key has these fields. */
  readonly records?: {
    readonly key: readonly string[];
    /** Throws DataError if the columns of a table would give fields the wrong types. */
    checkColumns(names: readonly string[]): void;
    pairOf(json: string): Pick<DataPair, "key" | "value">;
  };
  /** The columns of a table whose cells are not strings. */
  readonly numbers?: readonly string[] | undefined;
  readonly booleans?: readonly string[] | undefined;
  /** The fields of records that become Dates. */
  readonly dates?: readonly string[] | undefined;
}

/** The flags that give the columns of a table a type. */
export const TYPE_FLAGS = ["numbers", "booleans", "dates"] as const;

const NULL: Member = { kind: "literal", text: "null" };
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
const BOOLEANS = { true: /^(true|t|yes|y|1)$/i, false: /^(false|f|no|n|0)$/i };

const LIKE_THOUSANDS = /^[+-]?[1-9]\d{0,2}\.\d{3}$/;
/** A column such as "No." or "Price incl. VAT" is one field. */
const PATH = /^[^.]+(\.[^.\s][^.]*)+$/;

function numberText(name: string, cell: string, separator: string): string {
  // Spreadsheets separate cells with semicolons where the comma is the decimal mark.
  if (separator === ";" && LIKE_THOUSANDS.test(cell)) {
    const fix = `write ${cell.replace(".", "")} or ${cell}0, or separate the cells with commas`;
    throw new DataError(`the point of ${quoted(cell)} in the column ${quoted(name)} may separate thousands; ${fix}`);
  }
  const number = NUMBER.test(cell) ? Number(cell) : Number.NaN;
  const isRounded = /^[+-]?\d+$/.test(cell) && !Number.isSafeInteger(number);
  if (Number.isFinite(number) && !isRounded) return `${number}`;
  const problem = isRounded ? "has more digits than a number keeps" : "is not a number such as 7 or -4.5";
  throw new DataError(
    `${quoted(cell)} in the column ${quoted(name)} ${problem}; correct it, or omit it from --numbers`,
  );
}

function booleanText(name: string, cell: string): string {
  const [text] = Object.entries(BOOLEANS).find(([, spelling]) => spelling.test(cell)) ?? [];
  if (text !== undefined) return text;
  throw new DataError(`${quoted(cell)} in the column ${quoted(name)} is not a boolean such as true, no or 1`);
}

/** Cells stay text unless a flag names their column: 007 and 4,50 cannot be told from numbers. Throws DataError. */
export function typedRow(
  names: readonly string[],
  cells: readonly string[],
  separator: string,
  choice: RowChoice,
): WholeRow {
  const members = names.map((name, i): Member => {
    const text = cells[i] ?? "";
    const read = choice.numbers?.includes(name)
      ? numberText
      : choice.booleans?.includes(name)
        ? booleanText
        : undefined;
    if (read === undefined) return { kind: "string", text };
    return text.trim() === "" ? NULL : { kind: "literal", text: read(name, text.trim(), separator) };
  });
  return { names: [...names], members };
}

/** Returns the record for a row of a table. It has no field for an empty cell, and "address.city" is a nested field. */
export function recordRow({ members, names }: WholeRow): WholeRow {
  const groups = new Map<string, WholeRow | Member>();
  for (const [i, name] of names.entries()) {
    const member = members[i] as Member;
    if (member === NULL || member.text === "") continue;
    const [first = "", ...rest] = PATH.test(name) ? name.split(".") : [name];
    const group = groups.get(first);
    if (group !== undefined && (rest.length === 0 || "kind" in group)) {
      throw new DataError(`the field ${quoted(first)} has both a value and nested fields; rename one of its columns`);
    }
    if (rest.length === 0) groups.set(first, member);
    else {
      const inner = (group as WholeRow | undefined) ?? { names: [], members: [] };
      inner.names.push(rest.join("."));
      inner.members.push(member);
      groups.set(first, inner);
    }
  }
  const nested = (it: WholeRow | Member): Member =>
    "kind" in it ? it : { kind: "nested", text: jsonOf(recordRow(it)) };
  return { names: [...groups.keys()], members: [...groups.values()].map(nested) };
}

/** A string, in which braces mean nothing, or the name of a column in braces. */
const STRING_OR_COLUMN = /"(?:[^"\\]|\\.)*"|\{([^{}]+)\}/g;

function filledIn(template: string, textOf: (column: string) => string): string {
  return template.replace(STRING_OR_COLUMN, (text, column?: string) => (column === undefined ? text : textOf(column)));
}

/** Returns the columns of a template such as ["customer",{id}]; none if the text is not a template. */
export function templateColumns(template: string): string[] {
  const columns: string[] = [];
  const sample = filledIn(template, (column) => `"${columns.push(column)}"`);
  return parseArrayKey(sample) === undefined ? [] : columns;
}

/** Returns the fields of a pair that come from its whole row. Throws DataError. */
export function rowFields(row: WholeRow, { keyTemplate, records, rowAsJson }: RowChoice): Fields {
  if (records !== undefined) return { stored: records.pairOf(jsonOf(row)) };
  const fields: Fields = rowAsJson === true ? { value: jsonOf(row) } : {};
  if (keyTemplate === undefined) return fields;
  const key = filledIn(keyTemplate, (column) => {
    const member = row.members[row.names.indexOf(column)] ?? NULL;
    if (member.text !== "" && memberJson(member) !== NULL.text) return memberJson(member);
    throw new DataError(`${quoted(column)} is empty, but --key needs it`);
  });
  return { ...fields, key, isArray: true };
}
