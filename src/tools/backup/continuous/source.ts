/** What the writer needs of its cluster and its thread. cluster_source.ts is the real one; tests bring a model. */
import type { Timers } from "../../../base/index.js";
import type { BackupLocation } from "../../../engine/external_storage/index.js";
import type { LedgerView } from "../../../pd/index.js";
import type { Origin } from "../log/generations.js";
import type { SegmentBuilder, SegmentHead } from "../log/segment.js";
import type { Manifest } from "../snapshot/manifest.js";
import type { PdState } from "../snapshot/pd_state.js";
import type { ContinuousPlan, CopyPlan, TellNews } from "./plan.js";

/** The cluster is temporarily unavailable. */
export class SourceAway extends Error {}

/** The changes of a cluster since a timestamp. */
export interface Tail {
  /** Stays the same while all changes arrive live, without a rescan. */
  readonly liveRun: string | undefined;
  /** Adds the changes up to the timestamp that it returns; undefined if the cluster has no change feed. */
  collect(builder: SegmentBuilder): bigint | undefined;
  /** Calls `listener` when there is something to collect, or `collect` would throw. */
  onChanges(listener: () => void): void;
  /** Asks for the changes up to `ts`. While nothing is written, the feed moves only for this. */
  hurry(ts: bigint): void;
}

/** What the writer keeps in PD's ledger. */
export interface Memory {
  readonly generation: string;
  readonly base: string | undefined;
  readonly restorableTs: bigint | undefined;
  /** Forgets the claims, which belong to another generation. */
  readonly isNew: boolean;
}

/** All methods throw SourceAway. */
export interface Source {
  /** Names the member on which the writer runs. */
  readonly member: string;
  now(): Promise<bigint>;
  clusterId(): Promise<string>;
  ledger(): Promise<LedgerView>;
  /** Call it before the upload of a segment. */
  claim(head: SegmentHead, restorableTs: bigint | undefined): Promise<void>;
  remember(memory: Memory): Promise<void>;
  setOrigin(origin: Origin): Promise<void>;
  /** Returns false if GC has passed `ts`. */
  holdGc(ts: bigint): Promise<boolean>;
  /** Returns undefined if GC has passed `since`. */
  follow(since: bigint): Promise<Tail | undefined>;
  /** Returns undefined if the cluster has other parts than the tail follows. */
  state(): Promise<PdState | undefined>;
  /** Writes a base into these folders of the target, or continues with it. It may throw anything. */
  writeBase(folders: readonly string[], signal: AbortSignal): Promise<Manifest>;
}

export interface Copy extends Pick<CopyPlan, "refusal"> {
  /** Durably records that the directory is no longer a copy. */
  separate(): Promise<void>;
}

export interface WriterDeps {
  readonly plan: ContinuousPlan;
  readonly place: BackupLocation;
  readonly source: Source;
  /** Set if the plan has `copy`. */
  readonly copy?: Copy | undefined;
  readonly tell: TellNews;
  readonly timers: Timers;
  monotonicMs(): number;
  newId(): string;
}
