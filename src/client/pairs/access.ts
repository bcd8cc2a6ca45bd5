/**
 * The interface between a client's single calls and its pairs, raw or transactional. Keys are in request form,
 * arguments are already checked, and results may be views of responses.
 */
import type { Addition } from "../../format/codec/index.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import type { OptionRule } from "../options/rules.js";
import type { Keyed } from "../region/chunks.js";
import type { ScanPages, ScanPlan } from "../region/scan.js";
import type { IncrementOptions, OperationOptions, PutOptions } from "../types.js";
import type { WirePair } from "./arguments.js";
import type { CasResult, RawChecksum } from "./types.js";

/** A conditional write that depends on the current value of a key. undefined stands for no value. */
export interface Swap {
  readonly key: Uint8Array;
  /** Returns whether the change is to be made. If it throws, nothing is changed. */
  readonly matches: (present: Uint8Array | undefined) => boolean;
  /** The likeliest value that matches, for stores that compare bytes. */
  readonly expected: Uint8Array | undefined;
  readonly value: Uint8Array | undefined;
}

export interface PairAccess {
  readonly mode: KeyMode;
  /** Refuses the options that a read of many keys cannot obey. */
  readonly readRule: OptionRule;
  get(key: Uint8Array, options: OperationOptions): Promise<Uint8Array | undefined>;
  /** Returns the values by map key; missing keys are left out. */
  batchGet(keys: readonly Uint8Array[], options: OperationOptions): Promise<ReadonlyMap<string, Uint8Array>>;
  put(key: Uint8Array, value: Uint8Array, options: PutOptions): Promise<void>;
  delete(key: Uint8Array, options: OperationOptions): Promise<void>;
  /** Throws TxnTooLarge if write() would refuse so many keys. It saves encoding them. */
  readonly checkCount?: ((count: number) => void) | undefined;
  /** No key is both put and deleted, and none is put twice. Pairs without a TTL get the TTL in `options`. */
  write(puts: readonly WirePair[], deletes: readonly Keyed[], options: PutOptions): Promise<void>;
  increment(key: Uint8Array, addition: Addition, options: IncrementOptions): Promise<bigint>;
  swap(swap: Swap, options: PutOptions): Promise<CasResult>;
  /** Returns the seconds until a key expires; 0: never; undefined: there is no such key. */
  ttl(key: Uint8Array, options: OperationOptions): Promise<number | undefined>;
  /** Lets a key expire after `seconds`, or with 0 never. Returns whether there is such a key. */
  expire(key: Uint8Array, seconds: number, options: OperationOptions): Promise<boolean>;
  scan(plan: ScanPlan, options: OperationOptions, reverse: boolean): ScanPages;
  /** These three use the first `limit` keys of the range. */
  deleteRange(range: WireRange, limit: number, options: OperationOptions): Promise<void>;
  count(range: WireRange, limit: number, options: OperationOptions): Promise<number>;
  checksum(range: WireRange, limit: number, options: OperationOptions): Promise<RawChecksum>;
}
