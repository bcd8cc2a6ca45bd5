/** What every request to storage has: its context, and how it is answered. */

import type { Result } from "../../base/index.js";
import type { RegionError } from "../../format/region/index.js";
import type { TxnError } from "../txn/index.js";

/** The call or stream that a request came by. */
export interface Caller {
  /** Whether nobody waits for the answer any more. */
  readonly cancelled: boolean;
}

/** kvrpcpb.Context, the part that storage checks; absent fields are 0. */
export interface RequestContext {
  readonly regionId: number;
  readonly confVer: number;
  readonly version: number;
  readonly peerId: number;
  readonly storeId: number;
  readonly term: bigint;
  readonly apiVersion: number;
  readonly keyspaceId: number;
  /** A follower may answer, at the index that the leader confirms. Writes ignore it. */
  readonly replicaRead: boolean;
  /** Any replica may answer from what it has applied. Writes ignore it. */
  readonly staleRead: boolean;
  /** See RequestHeader of raftstore. */
  readonly inFlashback?: true;
  readonly isOfClient?: boolean;
  readonly readTs?: bigint;
  readonly writeIds?: Uint8Array | undefined;
  /** The time after which the client no longer waits; 0 or absent = it has not said. */
  readonly maxExecutionMs?: number;
  /** False: a scan should not displace what the caches hold. */
  readonly fillCache?: boolean;
  /** Whether the read is left out of the samples of keys. */
  readonly isOfDashboard?: boolean;
  /** A long read ends when it has gone. */
  readonly caller?: Caller | undefined;
}

/** A region error (routing) or a key error text (the `error` field of a Raw response). */
export type StorageError =
  { readonly type: "region"; readonly error: RegionError } | { readonly type: "key"; readonly message: string };

/** A region error (routing) or the error of the command. */
export type TxnStorageError =
  { readonly type: "region"; readonly error: RegionError } | { readonly type: "txn"; readonly error: TxnError };

export type Reply<T> = Result<T, StorageError>;
/** A promise only when the log must confirm the read, or the read waits for the disk. */
export type ReadReply<T> = Reply<T> | Promise<Reply<T>>;
