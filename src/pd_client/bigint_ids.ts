/**
 * Ids and epochs are Numbers inside, but bigints in what programs got before: rutile/client and
 * rutile/testing convert where they meet programs.
 */
import { MalformedWire } from "../format/pb/index.js";

const ID_FIELDS = [
  "id",
  "storeId",
  "regionId",
  "leaderPeerId",
  "confVer",
  "version",
  "newRegionId",
  "newPeerIds",
  "downPeerIds",
  "pendingPeerIds",
] as const;
type IdField = (typeof ID_FIELDS)[number];

type IdsIn<T, Id> = T extends number ? Id : T extends readonly number[] ? readonly Id[] : T;

/** `T`, a plain value of this folder, with `Id` for each Number that is an id or of an epoch. */
export type WithIds<T, Id> = T extends Uint8Array
  ? T
  : T extends object
    ? { [K in keyof T]: K extends IdField ? IdsIn<T[K], Id> : WithIds<T[K], Id> }
    : T;

const IS_ID: ReadonlySet<string> = new Set(ID_FIELDS);

function convert(value: unknown, ofId: (id: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => convert(item, ofId));
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  const fields = Object.entries(value).map(([name, field]) => {
    if (!IS_ID.has(name)) return [name, convert(field, ofId)];
    return [name, Array.isArray(field) ? field.map(ofId) : ofId(field)];
  });
  return Object.fromEntries(fields);
}

/** Returns a copy of `value` with bigints as ids. */
export function withBigints<T>(value: T): WithIds<T, bigint> {
  const ofId = (id: unknown): unknown => (typeof id === "number" ? BigInt(id) : id);
  return convert(value, ofId) as WithIds<T, bigint>;
}

/** Returns an id as a Number. Throws MalformedWire for one that no Number holds exactly. */
function idNumber(id: bigint | number): number {
  const number = Number(id);
  if (Number.isSafeInteger(number) && number >= 0) return number;
  throw new MalformedWire(`${id} as an id: ids are below 2^53`);
}

/** Returns a copy of `value` with Numbers as ids. Throws as idNumber. */
export function withNumbers<T>(value: WithIds<T, bigint | number>): T {
  const ofId = (id: unknown): unknown => (typeof id === "bigint" ? idNumber(id) : id);
  return convert(value, ofId) as T;
}
