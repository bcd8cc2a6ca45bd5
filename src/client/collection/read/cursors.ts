/**
 * The places of records in a selection, and the cursors that name them. Pure.
 *
 *     cursor:      head (4 bytes) · rest
 *     with anyOf:  head (4 bytes) · length of rest (2 bytes) · rest · owner
 *
 * The head is a hash of the order, with the cursor's flags mixed in. It tells the cursors of other orders apart, which
 * would silently skip records.
 */
import { compareBytes, concatBytes, hashBytes, nextKey } from "../../../base/index.js";
import { invalidArgument } from "../../errors.js";
import type { PagePair } from "../../region/scan.js";
import type { Branch, KeySelection, RecordOrder } from "./ranges.js";

/** Where a record stands among those of all branches. */
export interface Place {
  /** The key without the prefix of its branch, and without the owner. */
  readonly rest: Uint8Array;
  /** The record's key, if records of different branches can have the same `rest`. Otherwise it is empty. */
  readonly owner: Uint8Array;
}

/** Where a read begins. */
export interface RecordCursor extends Place {
  /** Whether it leads to the previous page, against the direction of the call. */
  readonly isBack: boolean;
  /** Whether the record at the place is read too. */
  readonly isInclusive: boolean;
}

const FLAG = { reverse: 1, back: 2, inclusive: 4, mergedFields: 8 } as const;
const HEAD_BYTES = 4;
const LENGTH_BYTES = 2;
/** Longer than the cursor of any key that a collection writes. */
const CURSOR_LENGTH_MAX = 12_000;
const NO_OWNER = new Uint8Array(0);

export function comparePlaces(a: Place, b: Place): number {
  return compareBytes(a.rest, b.rest) || compareBytes(a.owner, b.owner);
}

/** A record has the same place in every branch. Throws Undecodable. */
export function placeOf(
  order: RecordOrder,
  { mergedFields }: KeySelection,
  { hasNull, prefix }: Omit<Branch, "range">,
  { key, value }: PagePair,
): Place {
  const { fields, index, layout } = order;
  const rest = key.subarray(prefix.length);
  if (mergedFields === 0) return { rest, owner: NO_OWNER };
  const hasLaterNull = fields.some(({ nulls }) => nulls) && order.valuesIn(key).includes(null, mergedFields);
  // Such an entry ends with the record's key in all branches.
  if (index?.unique === false || hasLaterNull) return { rest, owner: NO_OWNER };
  const recordKey = index ? layout.recordKey(layout.ownerOf(key, value)) : key;
  const owner = recordKey.subarray(layout.records.start.length);
  return { rest: hasNull ? rest.subarray(0, -owner.length) : rest, owner };
}

/** Whether a read from a cursor includes a place. `reverse` is the direction in which it reads. */
export function isAhead(place: Place, cursor: RecordCursor, reverse: boolean): boolean {
  return (reverse ? -1 : 1) * comparePlaces(place, cursor) >= (cursor.isInclusive ? 0 : 1);
}

/**
 * Returns the part of a branch that lies ahead of a cursor. If the cursor has an owner, its first key may still fail
 * isAhead(). Anybody may have made the cursor, so it can only narrow the range.
 */
export function narrowed(branch: Branch, { isInclusive, owner, rest }: RecordCursor, reverse: boolean): Branch {
  const { hasNull, prefix, range } = branch;
  const key = concatBytes(prefix, rest, hasNull ? owner : NO_OWNER);
  const edge = reverse === (isInclusive || owner.length > 0) ? nextKey(key) : key;
  if (reverse) return compareBytes(edge, range.end) < 0 ? { ...branch, range: { ...range, end: edge } } : branch;
  return compareBytes(edge, range.start) > 0 ? { ...branch, range: { ...range, start: edge } } : branch;
}

/** The cursors of the calls with one order and direction. */
export class CursorCodec {
  readonly #head: number;
  readonly #isMerged: boolean;

  constructor({ prefix }: RecordOrder, { mergedFields }: KeySelection, reverse: boolean) {
    this.#head = hashBytes(prefix) ^ (reverse ? FLAG.reverse : 0) ^ (mergedFields * FLAG.mergedFields);
    this.#isMerged = mergedFields > 0;
  }

  encode({ isBack, isInclusive, owner, rest }: RecordCursor): string {
    const head = Buffer.alloc(HEAD_BYTES + (this.#isMerged ? LENGTH_BYTES : 0));
    head.writeInt32BE(this.#head ^ (isBack ? FLAG.back : 0) ^ (isInclusive ? FLAG.inclusive : 0));
    if (this.#isMerged) head.writeUInt16BE(rest.length, HEAD_BYTES);
    return Buffer.concat([head, rest, owner]).toString("base64url");
  }

  /** Throws InvalidArgument. */
  decode(text: string): RecordCursor {
    const bytes = Buffer.from(text.slice(0, CURSOR_LENGTH_MAX), "base64url");
    const restAt = HEAD_BYTES + (this.#isMerged ? LENGTH_BYTES : 0);
    if (bytes.length >= restAt) {
      const flags = bytes.readInt32BE() ^ this.#head;
      const ownerAt = this.#isMerged ? restAt + bytes.readUInt16BE(HEAD_BYTES) : bytes.length;
      const place = { rest: bytes.subarray(restAt, ownerAt), owner: bytes.subarray(ownerAt) };
      const cursor = { ...place, isBack: (flags & FLAG.back) !== 0, isInclusive: (flags & FLAG.inclusive) !== 0 };
      if (this.encode(cursor) === text) return cursor;
    }
    throw invalidArgument("cursor: it is not from a page of the same collection, index, direction and use of anyOf");
  }
}
