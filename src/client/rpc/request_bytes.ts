/** Estimates the size of a request from its keys and values, without encoding it. */

interface Sized {
  readonly key?: Uint8Array;
  readonly value?: Uint8Array;
  readonly previousValue?: Uint8Array;
  readonly keys?: readonly Uint8Array[];
  readonly pairs?: readonly Sized[];
  readonly mutations?: readonly Sized[];
}

/** Approximate size of a request without keys and values, bytes. */
const CONTEXT_BYTES = 64;

/** Returns the approximate bytes of a request to a store. O(keys). */
export function requestBytes(request: object): number {
  const { keys, mutations, pairs, previousValue } = request as Sized;
  let bytes = CONTEXT_BYTES + pairBytes(request) + (previousValue?.length ?? 0);
  for (const key of keys ?? []) bytes += key.length;
  for (const pair of pairs ?? mutations ?? []) bytes += pairBytes(pair);
  return bytes;
}

/** Returns the bytes of a pair. */
export function pairBytes({ key, value }: Sized): number {
  return (key?.length ?? 0) + (value?.length ?? 0);
}

/** Returns the keys that a request names. */
export function requestKeys(request: object): Uint8Array[] {
  const { key, keys = [], mutations, pairs } = request as Sized;
  const all = [key, ...keys, ...(pairs ?? mutations ?? []).map((pair) => pair.key)];
  return all.filter((found) => found !== undefined);
}
