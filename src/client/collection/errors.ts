/** The errors of collections. */
import { arrayKeyText, encodeArrayKey, type KeyPart, quoteKey } from "../../format/codec/index.js";
import { ClientError } from "../errors.js";

/** Returns how messages name a collection. */
export function subjectOf(collection: string): string {
  return `collection ${JSON.stringify(collection)}`;
}

/** Returns the values of some fields as a program writes them: one alone, and several as an array. */
export function partsText(parts: readonly KeyPart[]): string {
  const key = encodeArrayKey(parts);
  const text = quoteKey(key);
  return parts.length === 1 && text === arrayKeyText(key) ? text.slice(1, -1) : text;
}

/** A record does not fit its collection's schema, key or indexes. */
export class InvalidRecordError extends ClientError {
  override readonly name = "InvalidRecordError";
  readonly collection: string;
  /** The first field that is wrong, such as "address.city"; undefined if the record is wrong as a whole. */
  readonly field: string | undefined;
  /** Everything that was found wrong. */
  readonly issues: readonly { readonly field: string | undefined; readonly message: string }[];

  /** `what` names the record. */
  constructor(collection: string, what: string, issues: InvalidRecordError["issues"]) {
    const [first] = issues;
    const field = first?.field === undefined ? "" : `field ${JSON.stringify(first.field)}: `;
    const more = issues.length > 1 ? ` (and ${issues.length - 1} more)` : "";
    const problem = `${field}${first?.message.replace(/\.$/, "") ?? "the schema refuses it"}${more}`;
    super("RUTILE:Client:InvalidRecord", `${subjectOf(collection)}: ${what} is invalid: ${problem}`);
    this.collection = collection;
    this.field = first?.field;
    this.issues = issues;
  }
}

/** Two records have, or would have, the same value in a unique index. */
export class UniqueIndexError extends ClientError {
  override readonly name = "UniqueIndexError";
  readonly collection: string;
  readonly index: string;
  /** One value for each field of the index. */
  readonly values: readonly KeyPart[];
  /** The key of the record that holds the value, and the key of the other record. Each has one part for each field. */
  readonly keys: readonly [readonly KeyPart[], readonly KeyPart[]];

  constructor(collection: string, index: string, values: readonly KeyPart[], keys: UniqueIndexError["keys"]) {
    const where = `${subjectOf(collection)}, unique index ${JSON.stringify(index)}`;
    const records = `the records ${partsText(keys[0])} and ${partsText(keys[1])}`;
    super("RUTILE:Client:UniqueIndex", `${where}: ${records} cannot both have the value ${partsText(values)}`);
    this.collection = collection;
    this.index = index;
    this.values = values;
    this.keys = keys;
  }
}

export const MISMATCH = "RUTILE:Client:CollectionMismatch";

/** Returns the error for a call that does not fit what is stored under the name of a collection. */
export function mismatch(collection: string, problem: string, remedy: string): ClientError {
  return new ClientError(MISMATCH, `${subjectOf(collection)}: ${problem}`, { remedy });
}
