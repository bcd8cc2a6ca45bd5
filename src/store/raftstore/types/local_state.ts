/**
 * Encodes and decodes a store's own records: StoreIdent, the prepared first region, and the region
 * state, raft state and apply state of each region. Keys and raft_serverpb messages are TiKV's.
 * Not here: when they are written (raftstore/bootstrap.ts).
 *
 * RaftLocalState is in CF raft like the others, because raft log and data share one engine here
 * (docs/internals/architecture.md#storage-engine). TiKV keeps it in its raft engine under the same key.
 */
import { assert, TikvError, toHex } from "../../../base/index.js";
import type { Engine, Snapshot, WriteBatch } from "../../../engine/index.js";
import {
  applyStateKey,
  PREPARE_BOOTSTRAP_KEY,
  raftStateKey,
  regionStateKey,
  STORE_IDENT_KEY,
} from "../../../format/codec/index.js";
import {
  fieldSize,
  fromBigInt,
  metapb,
  omitZero,
  raft_serverpb,
  toBigInt,
  toNumber,
  type Wire64,
  WireWriter,
} from "../../../format/pb/index.js";
import { idFromPb, type Region, regionFromPb, regionToPb } from "../../../format/region/index.js";

/**
 * Index and term at which the log of a new peer starts; TiKV's RAFT_INIT_LOG_INDEX and
 * RAFT_INIT_LOG_TERM.
 */
export const RAFT_INIT_LOG_INDEX = 5;
export const RAFT_INIT_LOG_TERM = 5;

export interface StoreIdent {
  readonly clusterId: bigint;
  readonly storeId: number;
  /** kvrpcpb.APIVersion. */
  readonly apiVersion: number;
}

/** raft_serverpb.PeerState. PERSISTED: do not renumber. */
export const PEER_STATE = {
  Normal: 0,
  Applying: 1,
  Tombstone: 2,
  Merging: 3,
  Unavailable: 4,
} as const;

/** A merge that a region has prepared; raft_serverpb.MergeState. */
export interface MergeState {
  /** Every replica has the log entries before this one. */
  readonly minIndex: number;
  /** The region that takes over, as it was when the merge was prepared. */
  readonly target: Region;
  /** Index of PrepareMerge. */
  readonly commit: number;
}

/** Returns what the tombstone of a region says that `target` has taken over. */
export function takenOverBy(target: Region): MergeState {
  return { minIndex: 0, target, commit: 0 };
}

export interface RegionLocalState {
  readonly state: number;
  readonly region: Region;
  /** State Merging: the merge. Tombstone: only the target, which has taken over the region. */
  readonly merge?: MergeState | undefined;
}

export interface RaftLocalState {
  readonly term: number;
  readonly vote: number;
  readonly commit: number;
  readonly lastIndex: number;
}

export interface RaftApplyState {
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly commitTerm: number;
  readonly truncatedIndex: number;
  readonly truncatedTerm: number;
}

export type StateReader = Pick<Engine | Snapshot, "get">;

/** Returns the result of `decode`; turns any exception into a TikvError that names the record. */
function decoded<T>(what: string, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    throw new TikvError("KV:Engine:Codec", `bad ${what} record`, { cause });
  }
}

/** Returns a decoded term or index. Throws above 2^53 - 1, which occurs only in damaged records. */
function safeNumber(value: Wire64 | null | undefined): number {
  return toNumber((value ?? 0) as Wire64);
}

/** Returns the StoreIdent, or undefined if no store has used this directory yet. */
export function readStoreIdent(reader: StateReader): StoreIdent | undefined {
  const bytes = reader.get("default", STORE_IDENT_KEY);
  if (bytes === undefined) return undefined;
  return decoded("store ident", () => {
    const ident = raft_serverpb.StoreIdent.decode(bytes);
    return {
      clusterId: toBigInt(ident.clusterId),
      storeId: idFromPb(ident.storeId),
      apiVersion: ident.apiVersion,
    };
  });
}

export function encodeStoreIdent(ident: StoreIdent): Uint8Array {
  return raft_serverpb.StoreIdent.encode({
    clusterId: fromBigInt(ident.clusterId),
    storeId: ident.storeId,
    apiVersion: omitZero(ident.apiVersion),
  }).finish();
}

/**
 * Returns the region that this store prepared for a bootstrap that is not finished; undefined
 * without one.
 */
export function readPreparedRegion(reader: StateReader): Region | undefined {
  const bytes = reader.get("default", PREPARE_BOOTSTRAP_KEY);
  if (bytes === undefined) return undefined;
  return decoded("prepare bootstrap", () => regionFromPb(metapb.Region.decode(bytes)));
}

export function encodeRegion(region: Region): Uint8Array {
  return metapb.Region.encode(regionToPb(region)).finish();
}

export function encodeRegionLocalState({ state, region, merge }: RegionLocalState): Uint8Array {
  return raft_serverpb.RegionLocalState.encode({
    state: state === 0 ? null : state,
    region: regionToPb(region),
    mergeState: merge === undefined ? null : mergeStateToPb(merge),
  }).finish();
}

function mergeStateToPb({ minIndex, target, commit }: MergeState): raft_serverpb.IMergeState {
  return {
    minIndex: omitZero(minIndex),
    target: regionToPb(target),
    commit: omitZero(commit),
  };
}

function mergeStateFromPb(state: raft_serverpb.IMergeState): MergeState {
  return {
    minIndex: safeNumber(state.minIndex),
    target: regionFromPb(state.target ?? {}),
    commit: safeNumber(state.commit),
  };
}

export function decodeRegionLocalState(bytes: Uint8Array): RegionLocalState {
  return decoded("region state", () => {
    const { state, region, mergeState } = raft_serverpb.RegionLocalState.decode(bytes);
    const plain = { state, region: regionFromPb((region ?? {}) as metapb.Region) };
    return mergeState === null ? plain : { ...plain, merge: mergeStateFromPb(mergeState) };
  });
}

/** Returns the raft state of a peer with an empty log. */
export function initialRaftState(): RaftLocalState {
  return {
    term: RAFT_INIT_LOG_TERM,
    vote: 0,
    commit: RAFT_INIT_LOG_INDEX,
    lastIndex: RAFT_INIT_LOG_INDEX,
  };
}

export function encodeRaftLocalState(state: RaftLocalState): Uint8Array {
  return raft_serverpb.RaftLocalState.encode({
    hardState: {
      term: omitZero(state.term),
      vote: omitZero(state.vote),
      commit: omitZero(state.commit),
    },
    lastIndex: omitZero(state.lastIndex),
  }).finish();
}

export function decodeRaftLocalState(bytes: Uint8Array): RaftLocalState {
  return decoded("raft state", () => {
    const { hardState, lastIndex } = raft_serverpb.RaftLocalState.decode(bytes);
    return {
      term: safeNumber(hardState?.term),
      vote: safeNumber(hardState?.vote),
      commit: safeNumber(hardState?.commit),
      lastIndex: safeNumber(lastIndex),
    };
  });
}

/** Returns the raft state of a region, or undefined when it was never written. */
export function readRaftLocalState(reader: StateReader, regionId: number): RaftLocalState | undefined {
  const bytes = reader.get("raft", raftStateKey(regionId));
  return bytes === undefined ? undefined : decodeRaftLocalState(bytes);
}

/**
 * Returns the apply state of a peer with an empty log: everything up to the initial index is
 * truncated.
 */
export function initialApplyState(): RaftApplyState {
  return {
    appliedIndex: RAFT_INIT_LOG_INDEX,
    commitIndex: 0,
    commitTerm: 0,
    truncatedIndex: RAFT_INIT_LOG_INDEX,
    truncatedTerm: RAFT_INIT_LOG_TERM,
  };
}

/** Encoded by hand, as it is written once for each region of each apply round. */
export function encodeRaftApplyState(state: RaftApplyState): Uint8Array {
  const { appliedIndex, commitIndex, commitTerm, truncatedIndex, truncatedTerm } = state;
  const truncated = fieldSize(truncatedIndex) + fieldSize(truncatedTerm);
  const size = fieldSize(appliedIndex) + 2 + truncated + fieldSize(commitIndex) + fieldSize(commitTerm);
  const out = new WireWriter(new Uint8Array(size));
  out.field(0x08, appliedIndex);
  out.open(0x12, truncated);
  out.field(0x08, truncatedIndex);
  out.field(0x10, truncatedTerm);
  out.field(0x20, commitIndex);
  out.field(0x28, commitTerm);
  return out.finish();
}

/**
 * Returns the applied index of a region in the data of `reader`; undefined if the region is not
 * there.
 */
export function appliedIndexOf(reader: StateReader, regionId: number): number | undefined {
  return readRaftApplyState(reader, regionId)?.appliedIndex;
}

/** Returns the apply state of a region, or undefined when it was never written. */
export function readRaftApplyState(reader: StateReader, regionId: number): RaftApplyState | undefined {
  const bytes = reader.get("raft", applyStateKey(regionId));
  if (bytes === undefined) return undefined;
  return decoded("apply state", () => {
    const state = raft_serverpb.RaftApplyState.decode(bytes);
    return {
      appliedIndex: safeNumber(state.appliedIndex),
      commitIndex: safeNumber(state.commitIndex),
      commitTerm: safeNumber(state.commitTerm),
      truncatedIndex: safeNumber(state.truncatedState?.index),
      truncatedTerm: safeNumber(state.truncatedState?.term),
    };
  });
}

/** Returns the state of a region, or undefined when this store has no replica of it. */
export function readRegionLocalState(reader: StateReader, regionId: number): RegionLocalState | undefined {
  const bytes = reader.get("raft", regionStateKey(regionId));
  return bytes === undefined ? undefined : decodeRegionLocalState(bytes);
}

/** Appends the states from which the peer of a new region starts. */
export function putInitialStates(batch: Pick<WriteBatch, "put">, region: Region): void {
  const state = encodeRegionLocalState({ state: PEER_STATE.Normal, region });
  batch.put("raft", regionStateKey(region.id), state);
  batch.put("raft", applyStateKey(region.id), encodeRaftApplyState(initialApplyState()));
}

/** Returns a reader of these records. With the bundled engine, each single read would wait for its worker. */
export function readTogether(engine: Pick<Engine, "multiGet">, keys: readonly Uint8Array[]): StateReader {
  const values = engine.multiGet("raft", keys);
  const byKey = new Map(keys.map((key, i) => [toHex(key), values[i]]));
  return {
    get(_cf, key) {
      const hex = toHex(key);
      assert(byKey.has(hex), "the record was read with the others");
      return byKey.get(hex);
    },
  };
}
