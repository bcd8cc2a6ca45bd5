/** Arguments and results of the calls in operations.ts. */
import type { Bytes, BytesLike, KeyLike, KeyRange, OperationOptions, OrNull } from "../types.js";

export interface RawPair<B extends KeyLike = Bytes, V = B> {
  readonly key: B;
  readonly value: V;
  /** Takes precedence over the ttlSeconds of the call. */
  readonly ttlSeconds?: number | undefined;
}

export interface RangeOptions extends OperationOptions {
  /**
   * Limits the call to this many keys from the start of its range.
   * @default all
   */
  readonly limit?: number | undefined;
}

/** A range together with the options of the call. */
export type SummedRange = KeyRange<KeyLike> & RangeOptions;

/** The arguments of a call on a range: either an object with the range, or a start and an end, followed by options. */
export type RangeArguments<R extends OrNull<SummedRange>> =
  [range: R, options?: RangeOptions] | [start: KeyLike, end: KeyLike, options?: RangeOptions];

/**
 * A range to delete, together with the options of the call. Without `prefix` or `startsWith`, both start and end are
 * required, so that a forgotten bound cannot delete everything.
 */
export type DeletedRange = SummedRange &
  (
    | { readonly prefix: KeyLike }
    | { readonly startsWith: BytesLike }
    | { readonly start: KeyLike; readonly end: KeyLike }
  );

export interface CasResult<V = Uint8Array> {
  readonly swapped: boolean;
  /** The value that was found; undefined if there was none. */
  readonly previous: V | undefined;
}

export interface DeleteResult<V = Uint8Array> {
  readonly deleted: boolean;
  /** The value that was found; undefined if there was none. */
  readonly previous: V | undefined;
}

export interface RawChecksum {
  readonly checksum: bigint;
  readonly totalKvs: bigint;
  readonly totalBytes: bigint;
}
