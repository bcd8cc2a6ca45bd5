/** The flags that select records of a collection. Their values get their types from the stored records. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { type KeyRange, ToolError } from "../../base/index.js";
import { type KeyPart, UndecodableError } from "../../client/index.js";
import {
  collectionsOf,
  type FieldShape,
  fieldOf,
  partOf,
  SECTION,
  type StoredCollection,
  storedCollection,
} from "../../client/internal.js";
import { arrayPrefixRange, parseArrayKey } from "../../format/codec/index.js";
import { rangeOfKey } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import { listOption } from "../repeats.js";
import { DATE_EXPECTED, parseDate } from "./fields.js";

type FieldValue = KeyPart | Date;

/** A year or a month stands for its first day. */
const PERIOD = /^\d{4}(-\d\d)?$/;

function typeName(value: unknown): string {
  if (value instanceof Date) return DATE_EXPECTED;
  return value instanceof Uint8Array ? "bytes such as 0x00ff" : `a ${typeof value}`;
}

/** Returns what a text can mean. The first is what it spells. */
function readingsOf(text: string): FieldValue[] {
  const [part, another] = parseArrayKey(`[${text}]`) ?? [];
  const spelled = part === undefined || another !== undefined ? text : part;
  const date = parseDate(PERIOD.test(text) ? `${text}-01-01`.slice(0, 10) : text);
  const integer = /^-?\d+$/.test(text) ? BigInt(text) : undefined;
  const readings = [spelled, text, date, integer].filter((it) => it !== undefined);
  return readings.filter((it, i) => readings.findIndex((other) => typeName(other) === typeName(it)) === i);
}

/** Reads the values of the fields of a key or an index, one after the other. */
export class FlagValues {
  readonly order: Pick<StoredCollection["collection"], "scan" | "count">;
  readonly fields: readonly FieldShape[];
  /** The values of the fields that are fixed so far. */
  readonly equal: (FieldValue | null)[] = [];
  private readonly hasBigints: boolean;

  constructor({ collection, definition }: StoredCollection, index?: string) {
    this.hasBigints = definition.view !== "json";
    this.order = index === undefined ? collection : collection.index(index);
    this.fields =
      definition.indexes.find(({ name }) => name === index)?.on ?? definition.key.map((field) => ({ field }));
  }

  async fix(texts: readonly string[]): Promise<void> {
    for (const text of texts) {
      const isNull = text === "null" && this.fields[this.equal.length]?.nulls;
      this.equal.push(isNull ? null : await this.next(text));
    }
  }

  /** Returns a value of the next field. */
  async next(text: string): Promise<FieldValue> {
    return (await this.readings(text))[0] as FieldValue;
  }

  /**
   * Returns what a text means in the next field: one value, or all that are possible if no record shows a type. Values
   * sort by type, so if the first and the last have one type, a value of another type would select nothing.
   */
  async readings(text: string): Promise<FieldValue[]> {
    const readings = readingsOf(text);
    const [type, ...others] = new Set((await this.ends()).map(typeName));
    if (type === undefined) return readings;
    const value = others.length > 0 ? readings[0] : readings.find((it) => typeName(it) === type);
    if (value !== undefined) return [value];
    const field = JSON.stringify(this.fields[this.equal.length]?.field);
    throw new InvalidArgumentError(`the field ${field} needs ${type}, not ${JSON.stringify(text)}`);
  }

  /** Returns the values that the first and the last record have in the next field. */
  private async ends(): Promise<unknown[]> {
    const { equal, fields, order } = this;
    const field = fields[equal.length]?.field;
    const ends: unknown[] = [];
    for (const reverse of field === undefined ? [] : [false, true]) {
      try {
        for await (const record of order.scan({ equal, limit: 1, reverse })) ends.push(record);
      } catch (error) {
        // The record may lie outside the range that is selected.
        if (!(error instanceof UndecodableError)) throw error;
      }
    }
    const elementsOf = (value: unknown): unknown[] =>
      Array.isArray(value) || value instanceof Set ? [...value] : [value];
    return `${field}`
      .split(".")
      .reduce((values, name) => values.flatMap((value) => elementsOf(fieldOf(value, name))), ends)
      .filter((value) => value !== undefined && value !== null)
      .map((value) => (typeof value === "bigint" && !this.hasBigints ? Number(value) : value));
  }
}

export const equalOption = (help: string): Option => listOption("--equal <value>", help, (text) => text);

export function noSuchCollection(name: string): ToolError {
  return new ToolError(`there is no collection ${JSON.stringify(name)}; see rutile ctl collection`);
}

export interface CollectionFlags {
  readonly collection?: string;
  readonly equal?: readonly string[];
}

/** Adds the flags with which a command that works on keys selects a collection, or a part of its records. */
export function addCollectionFlags(command: Command): Command {
  return command
    .addOption(new Option("--collection <name>", "only this collection").conflicts(["prefix", "start", "end"]))
    .addOption(equalOption("only its records with this value in the next field of their key"));
}

/** The keys that the flags select. */
export interface CollectionKeys {
  readonly ranges: readonly KeyRange[];
  /** The key without which the records are no collection. */
  readonly definition: KeyRange;
  /** Undefined if there is no such collection now. */
  readonly stored: StoredCollection["definition"] | undefined;
}

/** Returns the first parts of the keys that `texts` select. Where all records are gone, every reading counts. */
async function prefixesOf(found: StoredCollection | undefined, texts: readonly string[]): Promise<KeyPart[][]> {
  const values = found && new FlagValues(found);
  if (values !== undefined && texts.length > values.fields.length)
    throw new InvalidArgumentError(`--equal has too many values: the key is ${JSON.stringify(found?.definition.key)}`);
  let prefixes: KeyPart[][] = [[]];
  for (const text of texts) {
    const readings = (await values?.readings(text)) ?? readingsOf(text);
    values?.equal.push(readings[0] as FieldValue);
    prefixes = prefixes.flatMap((prefix) => readings.map((value) => [...prefix, partOf(value) as KeyPart]));
  }
  return prefixes;
}

/** Returns undefined without --collection. */
export async function collectionKeys(
  context: CtlContext,
  { collection: name, equal = [], txn }: CollectionFlags & { readonly txn?: boolean },
): Promise<CollectionKeys | undefined> {
  if (name === undefined && equal.length > 0) throw new InvalidArgumentError("--equal needs --collection");
  if (name === undefined) return undefined;
  if (txn === false) throw new InvalidArgumentError("a collection has no raw keys; omit --no-txn");
  return context.useClient(async (client) => {
    const found = await storedCollection(collectionsOf(client), name);
    const all = arrayPrefixRange([name]);
    const parts = (await prefixesOf(found, equal)).map((prefix) => arrayPrefixRange([name, SECTION.record, ...prefix]));
    return { ranges: equal.length > 0 ? parts : [all], definition: rangeOfKey(all.start), stored: found?.definition };
  });
}
