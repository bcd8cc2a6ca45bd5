/**
 * Messages of the two batch systems: peers and the store are FSMs of the raft system, delegates
 * those of the apply system. Both are addressed by region id, as a Number.
 */
import type { BatchIndex, BatchRecords, DataChanges } from "../../../engine/index.js";
import type { Region, RegionOrder } from "../../../format/region/index.js";
import type { Entry, FetchContext } from "../../raft/index.js";
import type { RaftMessage } from "../wire/message.js";
import type {
  AdminRequest,
  AdminResult,
  Done,
  LoggedWrite,
  ReadCommand,
  SplitRequest,
  WriteCommand,
} from "./commands.js";
import type { MergeState, RaftApplyState } from "./local_state.js";
import type { AppliedSnapshot, GeneratedSnapshot, SnapshotTask } from "./snapshot.js";

/** To a peer FSM. */
export type PeerMsg =
  | { readonly kind: "raftMessage"; readonly message: RaftMessage }
  | { readonly kind: "write"; readonly command: WriteCommand }
  | { readonly kind: "read"; readonly command: ReadCommand }
  | { readonly kind: "admin"; readonly request: AdminRequest }
  | { readonly kind: "splitRegion"; readonly request: SplitRequest }
  /** An order from PD: conf change, leader transfer or split. */
  | { readonly kind: "order"; readonly order: RegionOrder }
  | { readonly kind: "recovery"; readonly order: RecoveryOrder }
  /** Puts a mark into the log if this peer leads; see RegionRouter.watchMarks. */
  | { readonly kind: "mark"; readonly note: Uint8Array }
  /** One raft-base-tick-interval has passed. */
  | { readonly kind: "tick" }
  /** Data of the region is gone from this store, and the log does not tell how much. */
  | { readonly kind: "deleted"; readonly deleted: Deleted }
  /** The sizes above which regions are split have changed. */
  | { readonly kind: "splitLimits" }
  /** Ends hibernation: its time is up. */
  | { readonly kind: "alarm" }
  /** A store of the region has gone, has become alive, or has restarted. */
  | { readonly kind: "neighbour"; readonly storeId: number }
  /**
   * The writes of the Readies up to `ready` are durable. Ignored if another `incarnation` of the
   * peer made them.
   */
  | {
      readonly kind: "persisted";
      readonly incarnation: number;
      readonly ready: number;
      /** The entries of that Ready up to this index have got no record, because its write compacted them. */
      readonly omittedTo: number;
    }
  | { readonly kind: "applyRes"; readonly result: ApplyRes }
  | { readonly kind: "unreachable"; readonly toPeerId: number }
  | { readonly kind: "snapshotSent"; readonly toPeerId: number; readonly failed: boolean }
  | { readonly kind: "snapshotGenerated"; readonly result: GeneratedSnapshot }
  | { readonly kind: "entriesFetched"; readonly context: FetchContext }
  | { readonly kind: "snapshotApplied"; readonly result: AppliedSnapshot }
  /** The first message to a peer that the store created itself. */
  | { readonly kind: "start"; readonly campaign: boolean }
  /**
   * The apply delegate has stopped, so the peer can be deleted. Results that arrived before this
   * message still count, whatever the peer's state: regions created by a split among them are on
   * disk, with data that was the parent's, and need their peers.
   */
  | { readonly kind: "applyDestroyed" }
  /** The result of a background check of the region's size. */
  | { readonly kind: "splitCheckDone"; readonly result: SplitCheckResult }
  /** The region that takes over this one waits until this peer has applied all: CatchUp. */
  | { readonly kind: "catchUp" }
  /** Another region of this store has taken over keys and data. */
  | { readonly kind: "merged" }
  /** Region `by`, which has no place on this store yet, overlaps this one. */
  | { readonly kind: "overlapped"; readonly by: Overlapping }
  /** A snapshot of the region that this one was merged into replaces it. */
  | { readonly kind: "superseded" }
  /** A region that a snapshot of this one replaces has left this store. */
  | { readonly kind: "sourceGone"; readonly sourceId: number };

/** A peer's part of a RecoveryPlan. */
export type RecoveryOrder =
  | { readonly kind: "freeze" }
  | { readonly kind: "commit" }
  | { readonly kind: "replace"; readonly heirs: readonly Region[] };

/** A region that another store has reported. */
export type Overlapping = Pick<Region, "id" | "version">;

/** Called when the engine holds a region as it is at a mark; it applies nothing until this returns. */
export type OnMark = (regionId: number, index: number, note: Uint8Array) => void;

/** Sends to a peer even if its mailbox is full; the message is lost if the peer is gone. */
export type Notify = (regionId: number, message: PeerMsg) => void;

/**
 * Size of a region's data. `splitKeys` are region keys; none if the region is too small to split.
 */
export interface SplitCheckResult {
  readonly version: number;
  readonly sizeBytes: number;
  readonly keys: number;
  /** Whether all entries were counted. */
  readonly isExact: boolean;
  readonly splitKeys: readonly Uint8Array[];
}

/** Data that was deleted from a region, in whatever unit the sender knows. */
export interface Deleted {
  readonly keys?: number;
  readonly ranges?: number;
  readonly bytes?: number;
}

/** To the store FSM. */
export type StoreMsg =
  | { readonly kind: "jointWrites"; readonly lists: readonly (readonly WriteCommand[])[] }
  /** A message for a region that has no peer here. */
  | { readonly kind: "raftMessage"; readonly message: RaftMessage }
  /** The records of a region without a peer have come from the disk. */
  | { readonly kind: "recordsFetched"; readonly regionId: number }
  | { readonly kind: "beat"; readonly message: RaftMessage }
  | { readonly kind: "storeUnreachable"; readonly storeId: number };

/** A command that waits for its entry. Invariant: ascending by index. */
export interface Proposal {
  readonly index: number;
  readonly term: number;
  /** Only a write has these: what its entry holds, which spares decoding it, and the index of its records. */
  readonly write?: LoggedWrite | undefined;
  readonly batchIndex?: BatchIndex | undefined;
  /** Called when its entry is committed, if it is then sure to take effect. */
  readonly onCommitted?: (() => void) | undefined;
  readonly done: ProposalDone;
}

/** Receives the result of the entry, or why it had no effect. */
export type ProposalDone = Done<AdminResult>;

/** The state from which a delegate starts. */
export interface ApplyRegistration {
  readonly regionId: number;
  readonly peerId: number;
  readonly region: Region;
  readonly applyState: RaftApplyState;
  /** Term of the entry at the applied index. */
  readonly appliedTerm: number;
  /** The merge that the region has prepared. */
  readonly merge?: MergeState | undefined;
}

/** What the delegate of a merge's target asks of the source's peer on the same store. */
export interface CatchUp {
  readonly sourceId: number;
  readonly targetId: number;
  /** Index of the source's PrepareMerge. */
  readonly commit: number;
  /** Committed entries of the source up to there, some of which it may lack. */
  readonly entries: readonly Entry[];
  /** Called when the source's delegate has applied PrepareMerge and has stopped. */
  readonly done: () => void;
}

/**
 * Entries with the proposals that belong to them. They are committed and durable here, or will be
 * both before any write of the delegate takes effect (raftstore/fsm/apply_ahead.ts).
 */
export interface ApplyTask {
  readonly regionId: number;
  readonly entries: readonly Entry[];
  readonly proposals: readonly Proposal[];
  /** The commit index, and its term, at the time these entries were handed out. */
  readonly commitIndex: number;
  readonly commitTerm: number;
  /** Set for entries that are applied ahead: the write that applies one also compacts the log up to it. */
  readonly compacts?: boolean;
}

/**
 * Gets each write of a region in the order of the log, once it is durable and in the engine, and in the
 * turn in which it is answered. The bytes of `batch` are a view into the entry, which never changes.
 */
export type WriteTap = (index: number, batch: BatchRecords) => void;

/** To an apply delegate. */
export type ApplyMsg =
  /** Starts from new state: at start, after a split or after a snapshot. */
  | { readonly kind: "registration"; readonly registration: ApplyRegistration }
  | { readonly kind: "apply"; readonly task: ApplyTask }
  /** Take an engine snapshot, once everything applied so far is written. */
  | { readonly kind: "snapshot"; readonly task: SnapshotTask }
  /** Set or remove the tap, and call `done` once everything applied without it is written. */
  | { readonly kind: "tap"; readonly tap: WriteTap | undefined; readonly done: () => void }
  /** Answer what waits, stop, and send "applyDestroyed" to the peer. */
  | { readonly kind: "destroy" };

/** What an admin entry changed, in log order. */
export type ExecResult =
  /**
   * `changed` is false if the change was refused when it was applied: the raft group stays as it
   * is.
   */
  | {
      readonly kind: "changePeer";
      readonly index: number;
      readonly changed: boolean;
      readonly region: Region;
      /** The log entry, for RawNode.applyConfChange. */
      readonly entry: Entry;
    }
  | {
      readonly kind: "split";
      readonly index: number;
      /**
       * All regions in key order, including the parent in its new state. The new ones are claimed
       * (raftstore/shared/pending_create.ts) until their peers are registered and `releaseSplit` is
       * called.
       */
      readonly regions: readonly Region[];
      readonly derived: Region;
      /**
       * Ids of new regions that already have a peer here, created by a message and newer than the
       * split. Their states were not written, and no peer must be created.
       */
      readonly notCreated: readonly number[];
    }
  | { readonly kind: "prepareMerge"; readonly region: Region; readonly merge: MergeState }
  /** The region has taken over the range of `source`. */
  | { readonly kind: "commitMerge"; readonly region: Region; readonly source: Region }
  | { readonly kind: "rollbackMerge"; readonly region: Region }
  /** A flashback has begun or ended. */
  | { readonly kind: "flashback"; readonly region: Region }
  | {
      readonly kind: "compactLog";
      readonly truncatedIndex: number;
      readonly truncatedTerm: number;
    };

/** What a delegate has applied and written since its last result. */
export interface ApplyRes {
  readonly regionId: number;
  readonly peerId: number;
  readonly applyState: RaftApplyState;
  readonly appliedTerm: number;
  readonly results: readonly ExecResult[];
  readonly writtenBytes: number;
  readonly changes: DataChanges;
}
