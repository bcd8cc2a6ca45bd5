/**
 * Interfaces of region snapshots for peers, apply delegates and transports. The manager owns the
 * data: an engine snapshot on the sending side, a received file on the receiving side.
 *
 *   sender    delegate: manager.generate(engine snapshot taken at the applied index)
 *             → peer: "snapshotGenerated" → raft hands it out in a MsgSnapshot
 *             → transport: manager.open(key) → chunks on an own stream → onSnapshotSent
 *   receiver  transport: manager.receive(message) → chunks, checksums, synced
 *             → onRaftMessage(message) → peer checks and steps it; Ready.snapshot is written with
 *             region state Applying → durable → manager.apply: delete range, ingest, state Normal
 *             → peer: "snapshotApplied"
 */
import type { CfName, Snapshot as EngineSnapshot } from "../../../engine/index.js";
import type { Region } from "../../../format/region/index.js";
import type { ConfState, Snapshot as RaftSnapshot } from "../../raft/index.js";
import type { RaftMessage } from "../wire/message.js";

/**
 * The CFs of a region's data, in stream order; the cf byte of a chunk is an index into this list.
 * PERSISTED.
 */
export const DATA_CFS = ["default", "lock", "write"] as const satisfies readonly CfName[];
export type DataCf = (typeof DATA_CFS)[number];

/** Names one snapshot of a region. */
export interface SnapKey {
  readonly regionId: number;
  readonly term: number;
  readonly index: number;
}

/** A peer's request to its delegate for a snapshot that peer `toPeerId` needs. */
export interface SnapshotTask {
  readonly regionId: number;
  readonly toPeerId: number;
}

/** A delegate's request to the manager, which then owns and closes the engine snapshot. */
export interface GenerateRequest {
  readonly key: SnapKey;
  readonly toPeerId: number;
  /** The region at the applied index. */
  readonly region: Region;
  readonly confState: ConfState;
  readonly engineSnapshot: EngineSnapshot;
}

/** `snapshot` is undefined if there are too many outgoing snapshots; the peer asks again. */
export interface GeneratedSnapshot {
  readonly toPeerId: number;
  readonly snapshot: RaftSnapshot | undefined;
}

export interface AppliedSnapshot {
  readonly key: SnapKey;
  /** The region whose data was replaced. */
  readonly region: Region;
}

/** The data of an outgoing snapshot. */
export interface SnapshotSource {
  /** An estimate for display and heartbeats; the stream marks its own end. */
  readonly totalBytes: number;
  /**
   * Calls back once, in a later turn, when the rate limit allows another chunk. Wait for it before
   * each `next`.
   */
  ready(go: () => void): void;
  /**
   * Returns the next chunk (at most 1 MiB), which must be transferred as one unit, or undefined at
   * the end. Also returns undefined if the snapshot has expired. The receiver then detects an
   * incomplete stream, so only its answer means success.
   */
  next(): Uint8Array | undefined;
  /** Closes the snapshot. Idempotent. */
  close(): void;
}

/** Receives the data of an incoming snapshot. */
export interface SnapshotSink {
  /**
   * Calls back once, in a later turn, when another chunk may be written: the rate limit allows it
   * and the disk keeps up. Also calls back if the stream has failed, which `write` then reports.
   * Wait for it before each `write`; a caller that does not is refused at a bound.
   */
  ready(go: () => void): void;
  /**
   * Stores a chunk, which the caller must not change afterwards. Returns what is wrong with the
   * stream, for example a damaged chunk; the stream then ends.
   */
  write(chunk: Uint8Array): string | undefined;
  /** Checks that the snapshot is complete and makes it durable. Calls back once. */
  finish(done: (problem: string | undefined) => void): void;
  /**
   * Aborts the stream and removes what was written. Idempotent; no effect after a successful
   * `finish`.
   */
  abort(): void;
}

export interface ApplySnapshotTask {
  readonly key: SnapKey;
  readonly region: Region;
  /** Ranges that the region covered before, as region keys; their data is deleted first. */
  readonly replaced: readonly { readonly startKey: Uint8Array; readonly endKey: Uint8Array }[];
}

/** The snapshot counts in pdpb.StoreStats. */
export interface SnapshotStats {
  readonly sendingCount: number;
  readonly receivingCount: number;
  readonly applyingCount: number;
}

export interface SnapshotManager {
  /**
   * Removes all received files except `needed`: those of the regions in state Applying, whose term
   * and index are in the truncated state. Must be called once at start.
   */
  retain(needed: readonly SnapKey[]): void;
  /**
   * Prepares a snapshot for sending and passes the content of its MsgSnapshot to `done`, perhaps
   * before this returns. Limited by concurrent-send-snap-limit.
   */
  generate(request: GenerateRequest, done: (result: GeneratedSnapshot) => void): void;
  /** Returns the data of a generated snapshot; undefined if it has expired. */
  open(key: SnapKey, toPeerId: number): SnapshotSource | undefined;
  /**
   * Starts to receive a snapshot. A string is the reason of a refusal, such as too many snapshots
   * or an unknown format.
   */
  receive(message: RaftMessage): SnapshotSink | string;
  /** Whether a snapshot was received completely; its file is then checked and durable. */
  has(key: SnapKey): boolean;
  /**
   * Returns the region and data size in the bytes of a raft snapshot; undefined if they are damaged
   * or in an unknown format.
   */
  describe(data: Uint8Array): { readonly region: Region; readonly sizeBytes: number } | undefined;
  /**
   * Replaces the data of a region by a received snapshot, in slices; finally writes region state
   * Normal. After a crash in state Applying this is started again. Calls back once.
   */
  apply(task: ApplySnapshotTask, done: (result: AppliedSnapshot) => void): void;
  /** Whether a snapshot of the region is being applied or waits for that. */
  isApplying(regionId: number): boolean;
  /** Deletes the data of a range that no region owns, in slices. Calls back once. */
  destroyRange(startKey: Uint8Array, endKey: Uint8Array, done: () => void): void;
  /**
   * Releases a snapshot that was applied or is stale: deletes its file, and closes an outgoing one
   * that was not opened. Streams under way continue.
   */
  release(key: SnapKey): void;
  stats(): SnapshotStats;
  /** Returns the bytes of snapshots that have arrived, whole or in part, and are not applied yet. */
  incomingBytes(): number;
  /** Returns the part of those bytes that has been written into the engine. */
  appliedBytes(): number;
}
