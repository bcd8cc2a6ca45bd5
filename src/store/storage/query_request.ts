/** A request of the coprocessor as plain data, so that a thread can build the same job from it. */

/** Kinds of requests (coprocessor.Request.tp). */
export const REQUEST = { dag: 103, analyze: 104, checksum: 105 } as const;

export interface Query {
  readonly tp: number;
  /** The encoded plan. */
  readonly data: Uint8Array;
  /** Prefix of the keyspace that the ranges lie in; it is empty without keyspaces. */
  readonly keyspace: Uint8Array;
  readonly pagingSize: number;
  readonly pagingSizeBytes: number;
  /** The answer ends only after more keys than this, when TiDB fails the statement. TiKV ends it at this number. */
  readonly maxKeysRead: number;
  /** Version of the data for which the client has the answer; undefined: it keeps no answers. */
  readonly cachedVersion: number | undefined;
  /** Whether the plan may read rows outside its ranges. */
  readonly looksUpRows: boolean;
}
