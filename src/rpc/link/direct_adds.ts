/** The direct calls (direct.ts) of a transaction that adds to counters. */
import { latin1, utf8 } from "../../base/index.js";
import { ADDEND_KINDS, type Addition, decodeCounter, encodeCounter } from "../../format/codec/index.js";
import { MalformedWire } from "../../format/pb/index.js";
import { flagOf, type Part, packParts, partsOf, required } from "./parts.js";

/** The maximum number of additions in one call. */
export const ADDITIONS_MAX = 4096;

export interface AddingWrite {
  /** The request of DIRECT.checkedWrite if `isChecked`, else that of DIRECT.write. */
  readonly write: Uint8Array;
  readonly isChecked: boolean;
  /** By the index of a mutation, of which only the key counts. No list is empty. */
  readonly additions: ReadonlyMap<number, readonly Addition[]>;
}

/** The parts of an addition. All but its kind are decimal text. */
const FIELDS = 7;

const textOf = (number: number | undefined): Part => (number === undefined ? undefined : utf8(String(number)));
const boundOf = (bound: bigint | undefined): Part => (bound === undefined ? undefined : encodeCounter(bound));
const integerIn = (part: Part): bigint | undefined => part && required(decodeCounter(part));

function numberIn(part: Part): number | undefined {
  if (part === undefined) return undefined;
  const number = Number(latin1(part));
  if (number >= 0 && number <= Number.MAX_SAFE_INTEGER) return number;
  throw new MalformedWire("an addition has an invalid number");
}

/** The response to DIRECT.countAdds has a number for each key. */
export function packAddCounts(counts: readonly number[]): Uint8Array {
  return packParts(counts.map((count) => textOf(Math.round(count))));
}

/** Returns undefined if the call was declined. */
export function addCountsOf(bytes: Uint8Array): number[] | undefined {
  return partsOf(bytes)?.map((part) => required(numberIn(part)));
}

export function packAddingWrite({ additions, isChecked, write }: AddingWrite): Uint8Array {
  const parts = [write, flagOf(isChecked)];
  for (const [index, list] of additions) {
    for (const { by, initialTtl, kind, max, min, ttl } of list) {
      parts.push(textOf(index), encodeCounter(by), Uint8Array.of(ADDEND_KINDS.indexOf(kind)));
      parts.push(boundOf(min), boundOf(max), textOf(ttl), textOf(initialTtl));
    }
  }
  return packParts(parts);
}

export function addingWriteOf(bytes: Uint8Array): AddingWrite {
  const parts = required(partsOf(bytes));
  if (parts.length > 2 + ADDITIONS_MAX * FIELDS)
    throw new MalformedWire(`a call has more than ${ADDITIONS_MAX} additions`);
  const additions = new Map<number, Addition[]>();
  for (let at = 2; at < parts.length; at += FIELDS) {
    const [place, by, kind, min, max, ttl, initialTtl] = parts.slice(at, at + FIELDS);
    const index = required(numberIn(place));
    const list = additions.get(index) ?? [];
    additions.set(index, list);
    list.push({
      by: required(integerIn(by)),
      kind: required(ADDEND_KINDS[required(kind?.[0])]),
      min: integerIn(min),
      max: integerIn(max),
      ttl: numberIn(ttl),
      initialTtl: numberIn(initialTtl),
    });
  }
  return { write: required(parts[0]), isChecked: parts[1] !== undefined, additions };
}
