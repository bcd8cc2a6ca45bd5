/** The pairs of a scan on their way out of a thread: a message with an object for each would stall the loop. */
import type { ReadError } from "../../mvcc/index.js";

/** Raw pairs have no timestamp. */
export type ScannedPair =
  | {
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly commitTs?: bigint;
      readonly expiresTs?: bigint;
    }
  | { readonly key: Uint8Array; readonly error: ReadError };

export interface PackedPairs {
  /** Key and value of each pair. */
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Where each key and value starts, and where the last ends. */
  readonly starts: Uint32Array<ArrayBuffer>;
  /** 0: none. */
  readonly commitTs: BigUint64Array<ArrayBuffer>;
  /** By the index of the pair, as `errors`; only of values that expire. */
  readonly expiries: ReadonlyMap<number, bigint>;
  /** By the index of the pair. */
  readonly errors: ReadonlyMap<number, ReadError>;
}

export function packPairs(pairs: readonly ScannedPair[]): PackedPairs {
  const size = pairs.reduce((sum, pair) => sum + pair.key.length + ("value" in pair ? pair.value.length : 0), 0);
  const bytes = new Uint8Array(size);
  const starts = new Uint32Array(2 * pairs.length + 1);
  const commitTs = new BigUint64Array(pairs.length);
  const errors = new Map<number, ReadError>();
  const expiries = new Map<number, bigint>();
  let at = 0;
  for (const [index, pair] of pairs.entries()) {
    bytes.set(pair.key, at);
    at += pair.key.length;
    starts[2 * index + 1] = at;
    if ("value" in pair) {
      bytes.set(pair.value, at);
      at += pair.value.length;
      commitTs[index] = pair.commitTs ?? 0n;
      if (pair.expiresTs !== undefined) expiries.set(index, pair.expiresTs);
    } else errors.set(index, pair.error);
    starts[2 * index + 2] = at;
  }
  return { bytes, starts, commitTs, expiries, errors };
}

/** Appends the next `count` pairs to those in `into`, as views. Returns whether it has all. */
export function unpackPairs(packed: PackedPairs, into: ScannedPair[], count: number): boolean {
  const { bytes, errors, starts } = packed;
  const end = Math.min(packed.commitTs.length, into.length + count);
  for (let index = into.length; index < end; index++) {
    const key = bytes.subarray(starts[2 * index], starts[2 * index + 1]);
    const value = bytes.subarray(starts[2 * index + 1], starts[2 * index + 2]);
    const commitTs = packed.commitTs[index] as bigint;
    const error = errors.get(index);
    const expiresTs = packed.expiries.get(index);
    if (error !== undefined) into.push({ key, error });
    else if (expiresTs !== undefined) into.push({ key, value, commitTs, expiresTs });
    else into.push(commitTs === 0n ? { key, value } : { key, value, commitTs });
  }
  return end === packed.commitTs.length;
}
