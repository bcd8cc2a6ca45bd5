/** The flags that select records of a collection. Their values get their types from the stored records. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { type KeyRange, ToolError } from "../../base/index.js";
import { ClientError, type KeyPart, UndecodableError } from "../../client/index.js";
import {
  collectionsOf,
  type FieldShape,
  fieldOf,
  type StoredCollection,
  storedCollection,
} from "../../client/internal.js";
import { arrayPrefixRange, parseArrayKey, SECTION } from "../../format/codec/index.js";
import { rangeOfKey } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import { listOption } from "../repeats.js";
import { DATE_EXPECTED, parseDate } from "./fields.js";

type FieldValue = KeyPart | Date;

/** A year or a month stands for its first day. */
const PERIOD = /^\d{4}(-\d\d)?$/;

const INTEGER = /^-?\d+$/;

function typeName(value: unknown): string {
  if (value instanceof Date) return DATE_EXPECTED;
  return value instanceof Uint8Array ? "bytes such as 0x00ff" : `a ${typeof value}`;
}

/** Reads a text as a part of an array key is read. Any other text is a string. */
function spelledBy(text: string): KeyPart {
  const [part, another] = parseArrayKey(`[${text}]`) ?? [];
  return part === undefined || another !== undefined ? text : part;
}

/** Returns what a text can mean. The first is what it spells. In JSON, a bigint means the same number, if any. */
function readingsOf(text: string, hasBigints: boolean): FieldValue[] {
  const date = parseDate(PERIOD.test(text) ? `${text}-01-01`.slice(0, 10) : text);
  const integer = INTEGER.test(text) ? BigInt(text) : undefined;
  const readings = [spelledBy(text), text, date, integer]
    .map((it) => (typeof it === "bigint" && !hasBigints ? parseArrayKey(`[${it}]`)?.[0] : it))
    .filter((it) => it !== undefined);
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
      this.equal.push(isNull ? null : await this.match(text));
    }
  }

  /** Returns a bound of the next field. */
  async next(text: string): Promise<FieldValue> {
    return this.fitting(text, await this.types());
  }

  /** Returns the value of the next field. If it has several types, that is the first reading that has records. */
  private async match(text: string): Promise<FieldValue> {
    const types = await this.types();
    for (const value of types.length > 1 ? readingsOf(text, this.hasBigints) : [])
      if (await this.hasRecords(value)) return value;
    return this.fitting(text, types);
  }

  /** Returns the reading with the field's only type, or else the first. Throws if none can have records. */
  private fitting(text: string, types: readonly string[]): FieldValue {
    const readings = readingsOf(text, this.hasBigints);
    const field = JSON.stringify(this.fields[this.equal.length]?.field);
    const isRounded = /^-?\d+n?$/.test(text) && readings.every((it) => typeof it === "string");
    if (isRounded && types.includes(typeName(0))) {
      const remedy = `pass the number ${Number.parseFloat(text)}, or a string in double quotes`;
      throw new InvalidArgumentError(`the field ${field} has numbers, which would round ${text}; ${remedy}`);
    }
    if (types.length !== 1) return readings[0] as FieldValue;
    const value = readings.find((it) => typeName(it) === types[0]);
    if (value !== undefined) return value;
    throw new InvalidArgumentError(`the field ${field} needs ${types[0]}, not ${JSON.stringify(text)}`);
  }

  private async hasRecords(value: FieldValue): Promise<boolean> {
    try {
      return (await this.order.count({ equal: [...this.equal, value], limit: 1 })) > 0;
    } catch (error) {
      // The collection refuses a type that no record has.
      if (error instanceof ClientError && error.code === "RUTILE:Client:InvalidArgument") return false;
      throw error;
    }
  }

  /** Values sort by type, so if the first and the last record have one type in the next field, all have it. */
  private async types(): Promise<string[]> {
    return [...new Set((await this.ends()).map(typeName))];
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
    .addOption(equalOption(`only its records with this value in the next field of their key: acme, 7, '"7"'`));
}

/** The keys that the flags select. */
export interface CollectionKeys {
  readonly range: KeyRange;
  /** The key without which the records are no collection. */
  readonly definition: KeyRange;
  /** Undefined if there is no such collection now. */
  readonly stored: StoredCollection["definition"] | undefined;
}

export const NO_EQUAL_RECORD = `check its values and their types; the string 7 is written '"7"'`;

/**
 * Returns the parts that the texts spell. The present records cannot give them a type: 7 and "7" may be two tenants,
 * one of which has been deleted.
 */
function partsOf(stored: StoredCollection["definition"] | undefined, texts: readonly string[]): KeyPart[] {
  if (stored !== undefined && texts.length > stored.key.length)
    throw new InvalidArgumentError(`--equal has too many values: the key is ${JSON.stringify(stored.key)}`);
  return texts.map(spelledBy);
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
    const stored = (await storedCollection(collectionsOf(client), name))?.definition;
    const { start } = arrayPrefixRange([name]);
    const records = arrayPrefixRange([name, SECTION.record, ...partsOf(stored, equal)]);
    // The records are the last of its keys. Those of a queue with the same name follow.
    return { range: equal.length > 0 ? records : { start, end: records.end }, definition: rangeOfKey(start), stored };
  });
}
