/** Where scans read from. The store implements it over its ranges; tests have their own. */

import type { Kernels } from "../../../base/kernel/index.js";
import { keyspaceBytesOf } from "../../../format/codec/index.js";
import type { PairBlock } from "../../mvcc/index.js";
import { type Int, readIntBe } from "../datum/integer.js";
import { handleOf } from "../datum/table_key.js";

export interface PairSourceOptions {
  /** Ranges are read from the last one on, each backwards. */
  readonly desc: boolean;
  readonly keyOnly: boolean;
  /**
   * Rows have integer handles, so the range from one handle to the next holds one key at most. With a
   * clustered key, a range of the same form may cover the first columns of many rows.
   */
  readonly hasIntHandles?: boolean;
  /** Takes rows where they are found; those it refuses come as pairs. */
  readonly decoder?: RowDecoder | undefined;
}

/** Reads rows where a scan found them, in linear memory. */
export interface RowDecoder {
  /** `rows`: address of `count` rows with values (assembly/store/mvcc_abi.ts). Returns false to get pairs. */
  decode(kernels: Kernels, rows: number, count: number): boolean;
  /** Removes and returns the rows that it has taken. */
  take(): unknown;
}

/**
 * The pairs that a request's ranges hold at its timestamp. Locks and damage are thrown: they end the
 * request.
 */
export interface PairSource {
  /**
   * Returns the next pairs, at most `count`; a slice of work may find none. If the decoder took rows in
   * this call, there are no pairs.
   */
  next(count: number): PairBlock;
  readonly isDrained: boolean;
  /** Bytes of the keys and values that were read so far; absent: nobody counts them. */
  readonly readBytes?: number;
}

export type OpenPairs = (options: PairSourceOptions) => PairSource;

/** A row that was read by its key; `key` is encoded. */
export interface LocalRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly commitTs: bigint;
}

/**
 * Reads keys of any Region at the request's timestamp; undefined where there is no row, or this store
 * cannot tell at once. Locks and damage are thrown. "later": ask for the same keys in the next step.
 */
export type ReadLocalRows = (keys: readonly Uint8Array[]) => (LocalRow | undefined)[] | "later";

/** Returns the key of a pair from its table on: without the keyspace, if it has one. */
export function tableKeyAt(pairs: PairBlock, row: number): Uint8Array {
  const key = pairs.key(row);
  const from = keyspaceBytesOf(key);
  return from === 0 ? key : key.subarray(from);
}

/** Length of the encoded key of a row with an integer handle: three groups of nine bytes. */
const INT_ROW_KEY_BYTES = 27;
const scratch = new Uint8Array(8);

/** Returns the integer handle of a row's key. */
export function handleAt(pairs: PairBlock, row: number): Int {
  const bytes = pairs.keys[row] as Uint8Array;
  const at = pairs.keyStarts[row] as number;
  const isIntRow = (pairs.keyEnds[row] as number) - at === INT_ROW_KEY_BYTES;
  if (!isIntRow || bytes[at] !== 0x74 || bytes[at + 11] !== 0x72) {
    return handleOf(tableKeyAt(pairs, row));
  }
  // Each group ends with a marker; the handle lies around the second one.
  for (let i = 0; i < 5; i++) scratch[i] = bytes[at + 12 + i] as number;
  for (let i = 5; i < 8; i++) scratch[i] = bytes[at + 13 + i] as number;
  return readIntBe(scratch, 0, true);
}
