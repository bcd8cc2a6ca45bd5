/**
 * What a peer publishes about itself, so that requests are checked, and under the leader's lease
 * also served, without a poll round. Only the peer's own poll rounds change it.
 * Source: tikv raftstore/store/worker/read.rs ReadDelegate.
 */

import type { PeerInfo, RegionError, RestoreTimes } from "../../../format/region/index.js";
import type { RouteResult } from "../../batch/index.js";
import type { PeerView } from "../region/request_check.js";
import type { GcSafePoint } from "../shared/gc_safe_point.js";
import type { TxnGuard } from "../shared/txn_guard.js";
import type { TxnOnly } from "../shared/txn_only.js";
import type { WriteMemory } from "../shared/write_memory.js";
import type { WriteCommand } from "../types/commands.js";
import type { OnMark, PeerMsg, WriteTap } from "../types/messages.js";
import type { StoreFeedTerms } from "../workers/feed_terms.js";
import type { FlowCounter } from "./flow.js";

export interface ReadDelegate extends PeerView {
  /** The id of `region` as a Number. */
  readonly regionId: number;
  readonly self: PeerInfo;
  /**
   * Flow counters for the heartbeats of the region and of the store; each heartbeat resets its own.
   */
  readonly regionFlow: FlowCounter;
  readonly storeFlow: FlowCounter;
  /**
   * Whether a read from the engine is linearizable at this moment: this peer is leader, has applied
   * an entry of its term, holds a valid lease, has no split that is committed but not applied, and is
   * in no flashback and no merge.
   */
  canReadLocally(): boolean;
  /** Whether this peer of a new region is in its first election. Reads for the leader wait for its end. */
  readonly isAboutToLead?: boolean;
  /** When the lease ends by `leaseTimeMs`, unless the store's view stamp changes before. */
  readonly leaseUntilMs: number;
  /** Whether the peer gets no ticks; as a leader it lets its lease end. */
  readonly isHibernating: boolean;
  /**
   * Whether the engine holds a complete state of the region: false before the first snapshot and
   * while a snapshot replaces the data. Stale reads need this too.
   */
  readonly dataReady: boolean;
  /**
   * Index of the last entry that this peer knows to be applied; the engine may already hold more.
   */
  readonly applied: number;
  onWritten(keys: number, bytes: number): void;
  onRead(keys: number, bytes: number): void;
}

/** The store's interface for the storage layer; raftstore/store.ts implements it. */
export interface RegionRouter {
  readonly storeId: number;
  readonly clusterId: bigint;
  /** The GC safe point of this store's data. */
  readonly gcSafePoint: GcSafePoint;
  /** Absent: the store may hold raw pairs. */
  readonly txnOnly?: TxnOnly;
  /** Absent: raw calls may reach transactional data. */
  readonly txnGuard?: Pick<TxnGuard, "holds" | "raise">;
  /** The last restore into the running cluster, if there was one. */
  readonly restore?: RestoreTimes | undefined;
  readonly writeMemory: Pick<WriteMemory, "fateOf">;
  /**
   * Changes when a peer is created or destroyed, gets another term, leader or region, or may no longer use
   * its lease. It begins at random, so it does not repeat after a restart.
   */
  readonly viewStamp: bigint;
  /** Whether the store is about to stop. */
  readonly isLeaving?: boolean;
  /** Whether a store that shares a Region with this one has no room for writes. */
  readonly hasFullNeighbour?: boolean;
  /** Whether the history of raw keys is kept. Absent where there is no PD. */
  readonly feedTerms?: Pick<StoreFeedTerms, "keepRawHistory" | "isRawHistoryKept" | "rawLostTs">;
  /** For the writes that the change feed does not show. */
  readonly backupNotices?: Pick<StoreFeedTerms, "giveNotice" | "hasUnnoticed" | "owesNotices">;
  /**
   * Active peers with data, ordered by region id; a new array after a peer was created, destroyed
   * or changed.
   */
  delegates(): readonly ReadDelegate[];
  delegate(regionId: number): ReadDelegate | undefined;
  /**
   * Sends a message to a peer; messages arrive in the order of the calls. `done` is called only if
   * this returns "sent".
   */
  send(regionId: number, message: PeerMsg): RouteResult;
  /** As `send`, for lists of writes that each take effect whole or not at all; see fsm/joint_write.ts. */
  sendJointly?(lists: readonly (readonly WriteCommand[])[]): RouteResult;
  /**
   * Sets a callback that runs in a leader's poll round before it gives up leadership or keys
   * (transfer, split). The write that it returns is proposed first. Absent where that never
   * happens.
   */
  beforeHandover?(write: (peer: ReadDelegate) => WriteCommand | undefined): void;
  /**
   * Adds a callback that runs in a peer's poll round when the peer was created or destroyed, or its
   * term, role or region changed, or whether it may use its lease.
   */
  watch?(listener: (peer: ReadDelegate) => void): void;
  /**
   * Sets the callback that returns the verdict on a read's check (ReadCommand.check). It runs in a
   * leader's poll round when the read index is requested, before the commit index is read.
   */
  judgeReads?(judge: (check: Uint8Array) => Uint8Array): void;
  /** Sets the callback for marks: places in a log at which all replicas of a region look at their data. */
  watchMarks?(listener: OnMark): void;
  /**
   * Sets or removes the tap of a region. Once `done` is called, each write is in the engine or goes to
   * the tap. A tap ends with its peer or with a snapshot, and `done` may never be called then.
   */
  tapWrites?(regionId: number, tap: WriteTap | undefined, done: () => void): void;
  /** Counts a request that the checks of its context refused. */
  onRefused(error: RegionError): void;
  /** Lets a Region that clients wait for change its leader ahead of the idle ones. */
  hurry?(regionId: number): void;
}
