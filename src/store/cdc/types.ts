/** What a subscriber asks for, and what it gets. src/store/server/feed maps both to the two protocols. */
import type { KeyRange } from "../../base/index.js";
import type { RegionError } from "../../format/region/index.js";

/** A request for the changes of one region. */
export interface FeedRequest {
  /** Chosen by the client. A subscription is identified by its stream, this id and its region. */
  readonly requestId: bigint;
  readonly regionId: number;
  /** The version of the region's epoch as the client knows it. */
  readonly version: number;
  /** The client wants the commits above this timestamp. */
  readonly checkpointTs: bigint;
  /** User keys. The part outside of the region is ignored. */
  readonly range: KeyRange;
  /** Whether the client wants raw keys of API V2 instead of transactional keys. */
  readonly isRaw: boolean;
  /** Rows are left out if their txn_source has one of these bits. */
  readonly ignoredSources: bigint;
  /**
   * Whether this is a watch instead of a subscription of TiCDC's protocol. A watch gets only
   * complete changes, gets a resolved timestamp promptly after each, and is refused if GC has passed
   * its checkpoint.
   */
  readonly isWatch: boolean;
  /**
   * A watch may ask for the values that the keys have at its checkpoint: all, or those that will
   * expire. It then also gets the commits at or below the checkpoint that come after its snapshot.
   */
  readonly standing?: "expiring" | "all" | undefined;
  /** Whether the client takes a resolved timestamp of region 0 for all subscriptions of its watch. */
  readonly resolvesJointly?: boolean;
  /** A watch that wants no old values, and is in no hurry. */
  readonly isForLog?: boolean;
  /** A watch that asks for a resolved timestamp when it needs one although nothing is written. */
  readonly advancesItself?: boolean;
  /** The scan leaves out the commits and the expiries above this timestamp. */
  readonly untilTs?: bigint | undefined;
}

/** A value with its expiry. */
export interface FeedValue {
  readonly bytes: Uint8Array;
  /** The value is gone for reads from this timestamp on; 0n means never. */
  readonly expiresTs: bigint;
}

/**
 * One step of a transaction on one key. "prewrite" brings the values, and a later "commit" or
 * "rollback" with the same key and start_ts decides it. "committed" is complete by itself.
 */
export interface FeedRow {
  readonly type: "prewrite" | "commit" | "rollback" | "committed";
  /** The user key. */
  readonly key: Uint8Array;
  readonly startTs: bigint;
  /** 0n in a prewrite and in a rollback. */
  readonly commitTs: bigint;
  /** Undefined for a deletion and a rollback. A commit repeats the bytes only if they are short. */
  readonly value: FeedValue | undefined;
  /** What the key held before; undefined if it held nothing, and in a commit or a rollback. */
  readonly oldValue: FeedValue | undefined;
  readonly txnSource: bigint;
  /** Orders the prewrites of a pipelined transaction for one key; 0n in all other rows. */
  readonly generation: bigint;
  /** Set if the row is no change, but the value of its key at the checkpoint. It has no old value. */
  readonly isStanding?: true;
}

/** Why a subscription has ended, or has not begun. */
export type FeedEnd =
  /** The region has changed, has another leader, is not here, or the store is busy. */
  | { readonly type: "region"; readonly error: RegionError }
  | { readonly type: "unsubscribed" }
  /** The stream has this subscription already, which goes on. */
  | { readonly type: "duplicate" }
  | { readonly type: "clusterIdMismatch"; readonly current: bigint; readonly requested: bigint }
  /** The store has no feed for this kind of keys. */
  | { readonly type: "unsupportedKeys" }
  /** The client reads too slowly, or the locks of the region take too much memory. */
  | { readonly type: "congested" }
  /** Changes above the checkpoint, up to `safePoint`, may have been deleted. */
  | { readonly type: "checkpointTooOld"; readonly safePoint: bigint }
  /** A write that a watch cannot report has changed its keys, by `ts`; see ../mvcc/feed_gap.ts. */
  | { readonly type: "gap"; readonly ts: bigint };

interface OfSubscription {
  readonly requestId: bigint;
  readonly regionId: number;
}

/** An item of a stream. */
export type FeedEvent = OfSubscription &
  (
    | {
        readonly type: "rows";
        readonly rows: readonly FeedRow[];
        /** The index of the log entry for live rows of raw keys, otherwise 0. */
        readonly index: number;
      }
    /** The incremental scan is complete. A watch gets the newest version that it has passed at its checkpoint. */
    | { readonly type: "initialized"; readonly witness?: Pick<FeedRow, "key" | "commitTs"> }
    | {
        readonly type: "resolved";
        /** Every commit at or below it has been sent. */
        readonly ts: bigint;
        /** Whether a lock in the subscription's range keeps it from being higher. */
        readonly isHeldByLock: boolean;
      }
    /** Nothing of the subscription follows. */
    | { readonly type: "end"; readonly end: FeedEnd }
  );
