/**
 * Commands that raftstore takes for a region. Each is checked by its header and answered exactly
 * once through `done`, from inside a poll round or before the call returns. Bytes in the log:
 * raftstore/log/cmd_codec.ts.
 */

import type { Result } from "../../../base/index.js";
import type { BatchIndex } from "../../../engine/index.js";
import type { PeerChange, PeerInfo, Region, RegionError } from "../../../format/region/index.js";
import type { Entry } from "../../raft/index.js";
import type { RequestHeader } from "../region/request_check.js";

/** Ok, or why a command was not executed or may not have been. */
export type CommandResult<T> = Result<T, RegionError>;
export type Done<T> = (result: CommandResult<T>) => void;

/**
 * A write of data. Answered once it is applied here, which means that it is durable on a quorum.
 */
export interface WriteCommand {
  readonly header: RequestHeader;
  /**
   * A write batch representation (engine/types.ts WriteBatch). Its keys carry the data prefix and
   * lie in the region at the header's epoch. The caller must not change it afterwards.
   */
  readonly data: Uint8Array;
  /** The index of `data`. Without it, the peer walks the batch. */
  readonly batchIndex?: BatchIndex;
  /** Accepted even while the disk is full, because deletes make room. */
  readonly frees: boolean;
  /** Whether it is a part of a joint write (fsm/joint_write.ts). */
  readonly isJoint?: boolean;
  /** Called when the write is in this leader's log; it may still be lost with the leader. */
  readonly onProposed?: (() => void) | undefined;
  /**
   * Called before `done`, when the write is committed and certain to take effect. Not called if
   * that is unknown before the write is applied: until the leader has applied an entry of its term.
   */
  readonly onCommitted?: (() => void) | undefined;
  /** The value that comes with success means nothing for a write. */
  readonly done: Done<unknown>;
}

/**
 * A read that needs the log's confirmation: by a follower (replicaRead), or by a leader without a
 * lease. When `done` is called, the engine holds everything that was acknowledged before the
 * command arrived. The caller must read, or take its snapshot, inside that call.
 */
export interface ReadCommand {
  readonly header: RequestHeader;
  readonly replicaRead: boolean;
  /** Makes a leader ask its followers although it has a lease. */
  readonly skipsLease?: boolean;
  /** A question that the leader answers with its verdict; see RegionRouter.judgeReads. */
  readonly check?: Uint8Array;
  readonly done: Done<ReadConfirmed>;
}

/** The leader's answer to a read command. */
export interface ReadConfirmed {
  readonly readIndex: number;
  /** The leader's verdict on `check`; empty without a check. */
  readonly verdict: Uint8Array;
}

/** One new region of a split: it starts or ends at `splitKey`, see BatchSplit. */
export interface SplitPart {
  /** Region key, without the data prefix. */
  readonly splitKey: Uint8Array;
  readonly newRegionId: number;
  /** Ids of its peers, in the order of the parent's peers. */
  readonly newPeerIds: readonly number[];
}

/** Commands that change the region itself. */
export type AdminCommand =
  /** One change is simple, several are joint, none leaves the joint state. */
  | { readonly kind: "changePeer"; readonly changes: readonly PeerChange[] }
  | {
      readonly kind: "split";
      readonly parts: readonly SplitPart[];
      /** True: the right-most region keeps the id; false: the left-most. */
      readonly rightDerive: boolean;
    }
  /** From here on the region serves only the flashback with this start_ts. */
  | { readonly kind: "prepareFlashback"; readonly startTs: bigint }
  | { readonly kind: "finishFlashback" }
  /**
   * From here on the region waits to be merged into its neighbour `target`. The leader sets
   * `minIndex`: every replica has the entries before it.
   */
  | { readonly kind: "prepareMerge"; readonly target: Region; readonly minIndex: number }
  /**
   * To the target: take over the range of `source`, as of its PrepareMerge at index `commit`.
   * `entries` are those that a replica of the source may lack, PrepareMerge included.
   */
  | {
      readonly kind: "commitMerge";
      readonly source: Region;
      readonly commit: number;
      readonly entries: readonly Entry[];
    }
  /** Ends the merge that PrepareMerge at index `commit` began: the region serves again. */
  | { readonly kind: "rollbackMerge"; readonly commit: number }
  | { readonly kind: "compactLog"; readonly index: number; readonly term: number }
  /** Does not go through the log; answered when the transfer has begun. */
  | { readonly kind: "transferLeader"; readonly peer: PeerInfo };

/** The regions that an admin command created or changed, in key order. */
export interface AdminResult {
  readonly regions: readonly Region[];
}

export interface AdminRequest {
  readonly header: RequestHeader;
  readonly command: AdminCommand;
  readonly done: Done<AdminResult>;
}

/**
 * A request to split a region, from a client, PD or the size check. It becomes an admin command
 * once PD has allocated ids for the new regions.
 */
export interface SplitRequest {
  /**
   * The region's epoch as the requester knew it; the request is refused if the version has changed.
   */
  readonly confVer: number;
  readonly version: number;
  /**
   * Region keys inside the region, ascending. Empty: halve the region by size; clients may not
   * request that.
   */
  readonly splitKeys: readonly Uint8Array[];
  readonly reason: "size" | "client" | "pd";
  readonly done: Done<AdminResult>;
}

/** The fields of raft_cmdpb.RaftRequestHeader that applying needs. Numbers are below 2^53. */
export interface CommandHeader {
  readonly regionId: number;
  /** The peer that proposed the command. */
  readonly peer: PeerInfo;
  /** The region's epoch when the command was proposed; checked again when it is applied. */
  readonly confVer: number;
  readonly version: number;
  /** The proposer's term. */
  readonly term: number;
  /** A write of a flashback. */
  readonly inFlashback?: true;
}

/** The writes in an entry. `data` is a view, which must not be changed. */
export interface LoggedWrite {
  readonly kind: "write";
  readonly header: CommandHeader;
  readonly data: Uint8Array;
  /** A view too; undefined if the proposer's version drops ids. */
  readonly writeIds: Uint8Array | undefined;
}
