/** Rows as a version scan leaves them in linear memory, for the kernels that take them from there. */
import { type Arena, MVCC_ROW_BYTES, MVCC_ROW_KEY_PTR, MVCC_ROW_VALUE_PTR } from "../../src/base/kernel/index.js";

export interface StoredPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Writes pairs into the input and their table into the scratch space; returns its address. */
export function placeRows({ input, scratch, u32, u8 }: Arena, pairs: readonly StoredPair[]): number {
  const table = scratch.reserve(pairs.length * MVCC_ROW_BYTES);
  const place = (bytes: Uint8Array, field: number): void => {
    const at = input.reserve(bytes.length, 1);
    u8.set(bytes, at);
    u32.set([at, bytes.length], field >>> 2);
  };
  pairs.forEach(({ key, value }, i) => {
    place(key, table + i * MVCC_ROW_BYTES + MVCC_ROW_KEY_PTR);
    place(value, table + i * MVCC_ROW_BYTES + MVCC_ROW_VALUE_PTR);
  });
  return table;
}
