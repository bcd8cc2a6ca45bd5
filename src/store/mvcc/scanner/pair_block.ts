/**
 * Pairs that were read together, without an object for each: keys and values lie in larger arrays, which
 * nobody changes. Keys are encoded. Hot path.
 */
import { keyToRaw } from "../../../format/codec/index.js";

export class PairBlock {
  /** Where each value lies: `[starts, ends)` of `bytes`. */
  readonly bytes: Uint8Array[] = [];
  readonly starts: number[] = [];
  readonly ends: number[] = [];
  /** Where each key lies. */
  readonly keys: Uint8Array[] = [];
  readonly keyStarts: number[] = [];
  readonly keyEnds: number[] = [];
  readonly commitTs: bigint[] = [];

  get length(): number {
    return this.bytes.length;
  }

  /** Appends a pair whose key and value lie in `bytes`; see RowSink. */
  pushValue(
    bytes: Uint8Array,
    keyAt: number,
    keyLength: number,
    valueAt: number,
    valueLength: number,
    commitTs: bigint,
  ): void {
    this.keys.push(bytes);
    this.keyStarts.push(keyAt);
    this.keyEnds.push(keyAt + keyLength);
    this.bytes.push(bytes);
    this.starts.push(valueAt);
    this.ends.push(valueAt + valueLength);
    this.commitTs.push(commitTs);
  }

  pushPair(key: Uint8Array, value: Uint8Array, commitTs: bigint): void {
    this.keys.push(key);
    this.keyStarts.push(0);
    this.keyEnds.push(key.length);
    this.bytes.push(value);
    this.starts.push(0);
    this.ends.push(value.length);
    this.commitTs.push(commitTs);
  }

  /** Returns the key as clients know it. */
  key(row: number): Uint8Array {
    return keyToRaw((this.keys[row] as Uint8Array).subarray(this.keyStarts[row], this.keyEnds[row]));
  }

  value(row: number): Uint8Array {
    return (this.bytes[row] as Uint8Array).subarray(this.starts[row], this.ends[row]);
  }
}
