/** Arguments and results of raw commands. */

export interface KvPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** From a scan `withTtl`: the seconds that are left; 0 = lives for ever. */
  readonly ttlSeconds?: number;
}

/** `ttl` in seconds; 0 = lives for ever. */
export interface RawPair extends KvPair {
  readonly ttl: bigint;
}

/** `[startKey, endKey)`; with `reverse`, startKey is the exclusive upper and endKey the lower bound. */
export interface RawScanOptions {
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  /** u32; 0 returns nothing. */
  readonly limit: number;
  readonly keyOnly: boolean;
  readonly reverse: boolean;
  /** Whether each pair gets `ttlSeconds`; not with `keyOnly`. */
  readonly withTtl?: boolean;
  /** As in RawScanLimits. */
  readonly bytesMax?: number | undefined;
}

export interface ChecksumResult {
  readonly checksum: bigint;
  readonly totalKvs: bigint;
  readonly totalBytes: bigint;
}
