/**
 * The Raft storage of one peer on top of the engine: its log, states and members, and snapshots on
 * request. Not here: writing (write_task.ts), applying (apply/), the files of snapshots
 * (snapshot/). Source: tikv raftstore/store/peer_storage.rs.
 */
import { assert } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import type { Engine } from "../../../engine/index.js";
import { snapshotRaftStateKey } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import {
  type EntriesResult,
  type Entry,
  type FetchContext,
  type InitialState,
  isMember,
  type Snapshot,
  type Storage,
} from "../../raft/index.js";
import { confStateOf } from "../region/conf_state.js";
import {
  decodeRaftLocalState,
  encodeRaftApplyState,
  encodeRaftLocalState,
  encodeRegionLocalState,
  initialApplyState,
  initialRaftState,
  PEER_STATE,
  RAFT_INIT_LOG_TERM,
  type RaftApplyState,
  type RaftLocalState,
  readRaftApplyState,
  readRaftLocalState,
  type StateReader,
} from "../types/local_state.js";
import type { GeneratedSnapshot, SnapshotTask } from "../types/snapshot.js";
import type { CacheReserve } from "./cache_reserve.js";
import { EntryFetches, type FetchDeps } from "./entry_fetch.js";
import { EntryStorage } from "./entry_storage.js";
import type { ReadyWrite } from "./ready.js";
import type { SnapshotStates, WriteRow } from "./write_task.js";

/** The apply state of a peer that a message has just created. */
const EMPTY_APPLY_STATE: RaftApplyState = {
  appliedIndex: 0,
  commitIndex: 0,
  commitTerm: 0,
  truncatedIndex: 0,
  truncatedTerm: 0,
};
const EMPTY_RAFT_STATE: RaftLocalState = { term: 0, vote: 0, commit: 0, lastIndex: 0 };

type Reader = Pick<Engine, "get" | "snapshot">;

/**
 * Returns the raft state to start from. A peer created by a split has none on disk, or that of the
 * uninitialised peer that it replaced, whose term and vote must be kept because they were promised
 * to others.
 */
function loadRaftState(reader: StateReader, region: Region, apply: RaftApplyState): RaftLocalState {
  const stored = readRaftLocalState(reader, region.id);
  if (region.peers.length === 0) return stored ?? EMPTY_RAFT_STATE;
  if (stored === undefined) return initialRaftState();
  if (stored.lastIndex > 0) {
    const commit = Math.max(stored.commit, apply.commitIndex, apply.appliedIndex);
    return { ...stored, commit };
  }
  const { term, vote } = stored;
  const initial = initialRaftState();
  return term >= RAFT_INIT_LOG_TERM ? { ...initial, term, vote } : initial;
}

/**
 * Returns the raft state of a peer whose snapshot was being applied: the copy written with the
 * snapshot, if that is newer. It never is here, as one engine holds both, but the rule is TiKV's.
 */
function loadApplyingState(reader: StateReader, region: Region, apply: RaftApplyState) {
  const state = loadRaftState(reader, region, apply);
  const bytes = reader.get("raft", snapshotRaftStateKey(region.id));
  if (bytes === undefined) return state;
  const copy = decodeRaftLocalState(bytes);
  return copy.commit > state.commit ? copy : state;
}

export class PeerStorage implements Storage {
  readonly regionId: number;
  readonly log: EntryStorage;
  private _region: Region;
  /** The state as of the newest Ready that was passed to the writer. */
  private _raftState: RaftLocalState;
  private _applyState: RaftApplyState;
  private _appliedTerm: number;
  /** By peer: a snapshot that Raft has not fetched yet, or null while it is being generated. */
  private snapshots: Map<number, Snapshot | null> | undefined;
  /**
   * Highest log index that was passed to the writer; a snapshot must delete entries up to there.
   */
  private writtenTo: number;
  /** Highest index of a snapshot that was handed to Raft. */
  sentSnapshotIndex = 0;
  /** Created by the first read below the cache. */
  fetches: EntryFetches | undefined;

  /** Reads the states of `region`, which has no peers if a message creates the peer. */
  constructor(
    region: Region,
    engine: Reader,
    kernels: Kernels,
    reserve: CacheReserve,
    private readonly requestSnapshot: (task: SnapshotTask) => void,
    private readonly fetchDeps: FetchDeps,
    applying = false,
    states: StateReader = engine,
  ) {
    this.regionId = region.id;
    this._region = region;
    const isEmpty = region.peers.length === 0;
    const stored = readRaftApplyState(states, region.id);
    this._applyState = stored ?? (isEmpty ? EMPTY_APPLY_STATE : initialApplyState());
    const load = applying ? loadApplyingState : loadRaftState;
    this._raftState = load(states, region, this._applyState);
    const { truncatedIndex, truncatedTerm } = this._applyState;
    const { lastIndex } = this._raftState;
    const extent = { truncatedIndex, truncatedTerm, lastIndex };
    this.log = new EntryStorage(region.id, engine, kernels, extent, reserve);
    this.log.loadTerms();
    this.writtenTo = lastIndex;
    const appliedTerm = this.log.term(this._applyState.appliedIndex);
    assert(appliedTerm !== undefined, "what is applied is in the log");
    this._appliedTerm = appliedTerm;
  }

  get region(): Region {
    return this._region;
  }

  /**
   * Whether the peer has members and data. A peer created by a message has none until its first
   * snapshot.
   */
  get isInitialized(): boolean {
    return this._region.peers.length > 0;
  }

  get applyState(): RaftApplyState {
    return this._applyState;
  }

  get appliedTerm(): number {
    return this._appliedTerm;
  }

  get raftState(): RaftLocalState {
    return this._raftState;
  }

  setRegion(region: Region): void {
    this._region = region;
  }

  initialState(): InitialState {
    const { term, vote, commit } = this._raftState;
    return { hardState: { term, vote, commit }, confState: confStateOf(this._region) };
  }

  entries(start: number, end: number, bytesMax: number, context: FetchContext): EntriesResult {
    const { cacheFirst, firstIndex } = this.log;
    const canWait = context.kind === "append" || context.kind === "committed";
    if (start >= cacheFirst || start < firstIndex || !canWait) return this.log.entries(start, end, bytesMax);
    this.fetches ??= new EntryFetches(this.log, this.fetchDeps);
    return this.fetches.entries(start, Math.min(end, cacheFirst), bytesMax, context);
  }

  term(index: number): number | undefined {
    return this.log.term(index);
  }

  firstIndex(): number {
    return this.log.firstIndex;
  }

  lastIndex(): number {
    return this.log.lastIndex;
  }

  /**
   * Returns the snapshot generated for peer `to`; requests one and returns null if there is none.
   */
  snapshot(index: number, to: number): Snapshot | null {
    this.snapshots ??= new Map();
    const made = this.snapshots.get(to);
    if (made === null) return null;
    if (made !== undefined) {
      this.snapshots.delete(to);
      const { metadata } = made;
      if (metadata.index >= index && isMember(metadata.confState, to)) {
        this.sentSnapshotIndex = Math.max(this.sentSnapshotIndex, metadata.index);
        return made;
      }
    }
    this.snapshots.set(to, null);
    this.requestSnapshot({ regionId: this.regionId, toPeerId: to });
    return null;
  }

  /** Stores a generated snapshot; returns whether there is one for Raft to fetch. */
  onGenerated({ toPeerId, snapshot }: GeneratedSnapshot): boolean {
    if (this.snapshots?.get(toPeerId) !== null) return false;
    if (snapshot === undefined) this.snapshots.delete(toPeerId);
    else this.snapshots.set(toPeerId, snapshot);
    return snapshot !== undefined;
  }

  /** Removes and returns the generated snapshots, when this peer is no longer leader. */
  dropGenerated(): readonly Snapshot[] {
    const dropped = [...(this.snapshots?.values() ?? [])].filter((made) => made !== null);
    this.snapshots = undefined;
    return dropped;
  }

  /** Updates the apply state to what the delegate has applied and written. */
  onApplied(applyState: RaftApplyState, appliedTerm: number): void {
    assert(applyState.appliedIndex >= this._applyState.appliedIndex, "applying never goes back");
    this._applyState = applyState;
    this._appliedTerm = appliedTerm;
  }

  /** Returns the write row of a Ready. Rows must be written in the order of their Readies. */
  writeRow({ entries, hardState, snapshot }: ReadyWrite, snapshotRegion?: Region): WriteRow {
    const cutFrom = this.log.firstIndex;
    let cutTo = cutFrom;
    let states: SnapshotStates | undefined;
    if (snapshot !== null) {
      assert(snapshotRegion !== undefined, "an accepted snapshot has a region");
      cutTo = Math.max(cutFrom, this.writtenTo + 1);
      this.writtenTo = snapshot.metadata.index;
    }
    const last = entries.at(-1);
    const lastIndex = last?.index ?? snapshot?.metadata.index ?? this._raftState.lastIndex;
    const { term, vote, commit } = hardState;
    this._raftState = { term, vote, commit, lastIndex };
    this.writtenTo = Math.max(this.writtenTo, lastIndex);
    if (snapshot !== null && snapshotRegion !== undefined) {
      states = snapshotStates(snapshot, snapshotRegion, this._raftState);
    }
    const raftState = this._raftState;
    return { regionId: this.regionId, cutFrom, cutTo, entries, raftState, snapshot: states };
  }

  /** Makes the writes of a Ready readable, once they are durable. */
  onPersisted(entries: readonly Entry[], snapshot: Snapshot | null, omittedTo = 0): void {
    if (snapshot !== null) {
      const { index, term } = snapshot.metadata;
      this.log.reset(index, term);
      this._applyState = applyStateOf(snapshot);
      this._appliedTerm = term;
    }
    this.log.append(entries, omittedTo);
  }
}

function applyStateOf({ metadata: { index, term } }: Snapshot): RaftApplyState {
  return {
    appliedIndex: index,
    commitIndex: index,
    commitTerm: term,
    truncatedIndex: index,
    truncatedTerm: term,
  };
}

function snapshotStates(snapshot: Snapshot, region: Region, raftState: RaftLocalState): SnapshotStates {
  return {
    regionState: encodeRegionLocalState({ state: PEER_STATE.Applying, region }),
    applyState: encodeRaftApplyState(applyStateOf(snapshot)),
    snapshotRaftState: encodeRaftLocalState(raftState),
  };
}
