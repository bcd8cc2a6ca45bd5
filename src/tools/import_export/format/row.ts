/** A row of a table, or an object of JSON, as a whole: the types of its cells, and keys that are built from them. */
import { parseArrayKey } from "../../../format/codec/index.js";
import type { Fields } from "./fields.js";
import { nestedKeyFields } from "./json_key.js";
import { type JsonObject, jsonOf, type Member, memberJson } from "./json_reader.js";
import type { Notes } from "./notes.js";
import { type NumberChoice, numberJson } from "./numbers.js";
import { DataError, type DataPair, quoted } from "./pair.js";

export type WholeRow = Pick<JsonObject, "names" | "members">;

/** The flags that give columns a type. Only the records of a collection have bigints and Dates. */
export const TYPE_FLAGS = ["strings", "numbers", "bigints", "booleans", "dates"] as const;
export type TypeFlag = (typeof TYPE_FLAGS)[number];
export type TypeChoice = NumberChoice & { readonly [Flag in TypeFlag]?: readonly string[] | undefined };

export interface TableShape {
  readonly names: readonly string[];
  readonly separator: string;
}

/** What the flags of an import say about whole rows. */
export interface RowChoice extends TypeChoice {
  /** Whether the value is the whole row, as a JSON object. */
  readonly rowAsJson?: boolean | undefined;
  /** Builds an array key from columns, as in ["customer",{id}]. */
  readonly keyTemplate?: string | undefined;
  /** The name of a further column, which counts the rows from `firstNumber` or 1. */
  readonly numberRows?: string | undefined;
  readonly firstNumber?: number | undefined;
  /** With it and `rowAsJson`, rows are the records of a collection whose key has these fields. */
  readonly records?: {
    readonly key: readonly string[];
    /** The cells of a table are still strings in `json`. Throws DataError. */
    pairOf(json: string, table: TableShape | undefined, notes: Notes): Pick<DataPair, "key" | "value">;
    /** Called after the last row. Throws DataError. */
    end(notes: Notes): void;
  };
}

/** Returns what the spellings of one name have in common, such as createdAt, created_at and "Created at". */
export function looseName(name: string): string {
  return name.toLowerCase().replace(/(?<=[^.])[\s_-]/g, "");
}

/** Returns the position of a name, or else of another spelling of it; -1 if there is neither. */
export function indexOfName(names: readonly string[], name: string): number {
  const at = names.indexOf(name);
  return at >= 0 ? at : names.map(looseName).indexOf(looseName(name));
}

const NULL: Member = { kind: "literal", text: "null" };
const TRUE = /^(true|t|yes|y|1)$/i;
const FALSE = /^(false|f|no|n|0)$/i;
/** A column such as "No." or "Price incl. VAT" is one field. */
const PATH = /^[^.]+(\.[^.\s][^.]*)+$/;

/** Throws DataError. */
export function booleanOf(cell: string, name: string): boolean {
  if (TRUE.test(cell) || FALSE.test(cell)) return TRUE.test(cell);
  const fix = "name it in --strings, or pass --null if this text means no value";
  throw new DataError(`${quoted(cell)} in ${quoted(name)} is not a boolean such as true, no or 1; ${fix}`);
}

/**
 * Returns a function that makes a row of cells; an undefined cell has no value. Cells stay text unless a flag names
 * their column, because 007 and 4,50 cannot be told from numbers. The function throws DataError.
 */
export function rowMaker(
  { names, separator }: TableShape,
  choice: RowChoice,
): (cells: readonly (string | undefined)[]) => WholeRow {
  const columnsOf = (flag: TypeFlag): Set<number> =>
    new Set(choice.records === undefined ? choice[flag]?.map((name) => indexOfName(names, name)) : []);
  const [numbers, booleans] = [columnsOf("numbers"), columnsOf("booleans")];
  const memberOf = (cell: string | undefined, name: string, i: number): Member => {
    if (cell === undefined) return NULL;
    if (!numbers.has(i) && !booleans.has(i)) return { kind: "string", text: cell };
    const text = cell.trim();
    if (text === "") return NULL;
    const json = numbers.has(i) ? numberJson(text, name, choice, separator) : `${booleanOf(text, name)}`;
    return { kind: "literal", text: json };
  };
  return (cells) => ({ names: [...names], members: names.map((name, i) => memberOf(cells[i], name, i)) });
}

/** Returns the record for a row of a table. It has no field for an empty cell, and "address.city" is a nested field. */
function recordRow({ members, names }: WholeRow): WholeRow {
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

/** Returns the JSON of the part of a key that a column gives. */
function partJson({ members, names }: WholeRow, column: string): string {
  const member = members[indexOfName(names, column)] ?? NULL;
  const json = memberJson(member);
  if (member.text === "" || json === NULL.text) throw new DataError(`${quoted(column)} is empty, but --key needs it`);
  const id = json.startsWith("{") ? nestedKeyFields(json).key : undefined;
  if (id !== undefined) return JSON.stringify(id);
  if (member.kind !== "literal" || parseArrayKey(`[${json}]`) !== undefined) return json;
  const fix = "omit it from --numbers, or use --collection or --key-column";
  throw new DataError(`${quoted(json)} in ${quoted(column)} does not fit a number in an array key; ${fix}`);
}

/** Gives the rows of one file the fields of a pair that come from the whole row. */
export class RowFields {
  private number: number;

  constructor(
    private readonly choice: RowChoice,
    private readonly notes: Notes,
  ) {
    this.number = choice.firstNumber ?? 1;
  }

  /** Call it once for each row, in order. Throws DataError. */
  of(given: WholeRow, table?: TableShape): Fields {
    const { keyTemplate, records, rowAsJson } = this.choice;
    const row = this.numbered(given);
    if (records !== undefined)
      return { stored: records.pairOf(jsonOf(table ? recordRow(row) : row), table, this.notes) };
    const fields: Fields = rowAsJson === true ? { value: jsonOf(row) } : {};
    if (keyTemplate === undefined) return fields;
    return { ...fields, key: filledIn(keyTemplate, (column) => partJson(row, column)), isArray: true };
  }

  private numbered(row: WholeRow): WholeRow {
    const { numberRows } = this.choice;
    if (numberRows === undefined) return row;
    const taken = row.names[indexOfName(row.names, numberRows)];
    if (taken !== undefined)
      throw new DataError(`the row already has ${quoted(taken)}; give --number-rows another name`);
    const number: Member = { kind: "literal", text: `${this.number++}` };
    return { names: [numberRows, ...row.names], members: [number, ...row.members] };
  }
}
