/** Names for the keys of an answer whose bytes say little: arrays, and keys of keyspaces. PURE. */
import { fromHex } from "../../base/index.js";
import {
  cutArrayText,
  decodeArrayKey,
  inKeyspace,
  printWireKey,
  textOrHex,
  wireKeyOf,
} from "../../format/codec/index.js";
import type { KeyNames, KeySample } from "./web/types.js";

/** Returns a sampled key without the prefix of its keyspace. */
export function userKeyOf(hex: string): Uint8Array {
  const wireKey = fromHex(hex);
  return inKeyspace(wireKey)?.key ?? wireKey;
}

/** Returns the name of a sampled key. That of a key which the store has cut ends with "…". */
export function sampleName([, hex, , , , digest]: KeySample): string {
  const wireKey = fromHex(hex);
  if (digest === undefined) return printWireKey(wireKey);
  const key = userKeyOf(hex);
  const keyspace = printWireKey(wireKey.subarray(0, wireKey.length - key.length));
  return `${keyspace && `${keyspace} `}${cutArrayText(key) ?? `${textOrHex(key)} …`}`;
}

/**
 * Returns how to print the rows of a divided heat map, which begin in the middle of keys. A few bytes of a
 * hash can look like the start of an array, so the sampled keys decide.
 */
export function rowPrinter(samples: readonly KeySample[]): (key: Uint8Array) => string {
  /** One sample speaks for all keys with its first byte. */
  const isArray = new Map<number | undefined, boolean>();
  for (const [hex, digest] of new Map(samples.map((sample) => [sample[1], sample[5]]))) {
    const key = userKeyOf(hex);
    if (isArray.has(key[0])) continue;
    isArray.set(key[0], (digest === undefined ? decodeArrayKey(key) : cutArrayText(key)) !== undefined);
  }
  return (key) => (isArray.get(key[0]) ? cutArrayText(key) : undefined) ?? textOrHex(key);
}

/** Returns `answer` with the names of `keys`. What is no hex, as a key that a store hides, gets none. */
export function withKeyNames<T extends object>(
  answer: T,
  keys: readonly unknown[],
  show?: (key: Uint8Array) => string,
): T & KeyNames {
  const names = keys.flatMap((hex) => {
    if (typeof hex !== "string" || hex.length % 2 !== 0 || /[^0-9a-f]/i.test(hex)) return [];
    const bytes = fromHex(hex);
    // Stores report the keys of transactions in their encoding.
    const name = printWireKey(wireKeyOf(bytes), show);
    return name === textOrHex(bytes) ? [] : [[hex, name] as const];
  });
  return { ...answer, ...(names.length > 0 && { keyNames: Object.fromEntries(names) }) };
}
