/**
 * What PD and the stores remember for each other, so that each notices when the other one starts on an
 * old copy of its data. PURE: values and their protobuf. The rules are in pd/id/roll_call.ts and
 * raftstore/shared/marks.ts.
 */
import { RAW_FEED } from "../../base/index.js";
import { fromBigInt, type rutilepb, toBigInt } from "../pb/index.js";
import { laterRestore, NO_RESTORE, type RestoreTimes } from "./history.js";
import { idFromPb } from "./proto.js";
import type { Region } from "./region.js";

export interface KeyspaceMark {
  readonly id: number;
  readonly name: string;
}

/** How far PD's numbers have got. PD tells only what is on its disk, and stores keep the highest. */
export interface Marks {
  /** End of the window of ids. */
  readonly idEnd: number;
  /** End of the window of timestamps. */
  readonly timestampMs: number;
  readonly etcdRevision: bigint;
  readonly gcSafePoint: bigint;
  /** In order of id. */
  readonly keyspaces: readonly KeyspaceMark[];
  /** Stores that have become tombstones, in order of id. */
  readonly removedStoreIds: readonly number[];
  /** Absent before the first restore into the running cluster. */
  readonly restore?: RestoreTimes;
}

export const NO_MARKS: Marks = {
  idEnd: 0,
  timestampMs: 0,
  etcdRevision: 0n,
  gcSafePoint: 0n,
  keyspaces: [],
  removedStoreIds: [],
};

/** Marks name at most so many keyspaces: those with the highest ids. */
export const KEYSPACE_MARKS_MAX = 1024;
/** The same for removed stores. */
const REMOVED_MARKS_MAX = 1024;

/** What a store remembers. */
export interface StoreMemory {
  /**
   * Grows at each start of the store and often while it runs, on its disk first. PD keeps the highest,
   * so a directory with a lower one is an old copy.
   */
  readonly generation: number;
  /** Of all stores, regions and peers that the store has seen, removed ones included. */
  readonly highestId: number;
  readonly marks: Marks;
  /** See FeedTerms. */
  readonly keepsRawHistory?: boolean;
  /** The highest that PD has told; see FeedTerms. */
  readonly rawLostTs?: bigint;
  /** Whether the store has examined all data that earlier versions wrote. Those drop the field when they start. */
  readonly isSurveyed?: boolean;
}

export const NO_MEMORY: StoreMemory = { generation: 0, highestId: 0, marks: NO_MARKS };

export interface MarksReport {
  readonly storeId: number;
  readonly address: string;
  readonly memory: StoreMemory;
}

export interface MarksAnswer {
  /** NO_MARKS for a store that has not registered. */
  readonly marks: Marks;
  /** The highest generation that the store has ever reported. */
  readonly generation: number;
}

/** Returns the field `restore` of marks. */
export function restoreMark(restore: RestoreTimes): Pick<Marks, "restore"> {
  return restore.beganTs === 0n ? {} : { restore };
}

/** Returns the higher of each mark; of two names for one keyspace, that of `told`. */
export function mergeMarks(kept: Marks, told: Marks): Marks {
  const max = (a: bigint, b: bigint): bigint => (a > b ? a : b);
  const byId = new Map([...kept.keyspaces, ...told.keyspaces].map((mark) => [mark.id, mark]));
  const removed = new Set([...kept.removedStoreIds, ...told.removedStoreIds]);
  return {
    idEnd: Math.max(kept.idEnd, told.idEnd),
    timestampMs: Math.max(kept.timestampMs, told.timestampMs),
    etcdRevision: max(kept.etcdRevision, told.etcdRevision),
    gcSafePoint: max(kept.gcSafePoint, told.gcSafePoint),
    keyspaces: [...byId.values()].sort((a, b) => a.id - b.id).slice(-KEYSPACE_MARKS_MAX),
    removedStoreIds: [...removed].sort((a, b) => a - b).slice(-REMOVED_MARKS_MAX),
    ...restoreMark(laterRestore(kept.restore ?? NO_RESTORE, told.restore ?? NO_RESTORE)),
  };
}

/** Returns the highest of the ids of a region, its peers and their stores. */
export function highestIdOf(region: Region): number {
  let highest = region.id;
  for (const { id, storeId } of region.peers) highest = Math.max(highest, id, storeId);
  return highest;
}

export function marksToPb(marks: Marks): rutilepb.IMarks {
  return {
    idEnd: marks.idEnd,
    timestampMs: marks.timestampMs,
    etcdRevision: fromBigInt(marks.etcdRevision),
    gcSafePoint: fromBigInt(marks.gcSafePoint),
    keyspaces: [...marks.keyspaces],
    removedStoreIds: [...marks.removedStoreIds],
    ...(marks.restore && {
      restoreBeganTs: fromBigInt(marks.restore.beganTs),
      restoreEndedTs: fromBigInt(marks.restore.endedTs),
    }),
  };
}

/** Throws MalformedWire as idFromPb. */
export function marksFromPb(marks: rutilepb.Marks | null): Marks {
  if (marks === null) return NO_MARKS;
  return {
    idEnd: idFromPb(marks.idEnd),
    timestampMs: idFromPb(marks.timestampMs),
    etcdRevision: toBigInt(marks.etcdRevision),
    gcSafePoint: toBigInt(marks.gcSafePoint),
    keyspaces: marks.keyspaces.slice(-KEYSPACE_MARKS_MAX).map(({ id, name }) => ({ id, name })),
    removedStoreIds: marks.removedStoreIds.slice(-REMOVED_MARKS_MAX).map((id) => idFromPb(id)),
    ...restoreMark({
      beganTs: toBigInt(marks.restoreBeganTs),
      endedTs: toBigInt(marks.restoreEndedTs),
    }),
  };
}

export function storeMemoryToPb(memory: StoreMemory): rutilepb.IStoreMemory {
  const { generation, highestId, marks, keepsRawHistory, rawLostTs, isSurveyed } = memory;
  return {
    generation,
    highestId,
    marks: marksToPb(marks),
    usedCapabilities: keepsRawHistory ? [RAW_FEED] : [],
    ...(rawLostTs !== undefined && { rawLostTs: fromBigInt(rawLostTs) }),
    ...(isSurveyed && { isSurveyed }),
  };
}

/** Throws MalformedWire as idFromPb. */
export function storeMemoryFromPb(memory: rutilepb.StoreMemory | null): StoreMemory {
  if (memory === null) return NO_MEMORY;
  const rawLostTs = toBigInt(memory.rawLostTs);
  return {
    generation: idFromPb(memory.generation),
    highestId: idFromPb(memory.highestId),
    marks: marksFromPb(memory.marks),
    ...(memory.usedCapabilities.includes(RAW_FEED) && { keepsRawHistory: true }),
    ...(rawLostTs > 0n && { rawLostTs }),
    ...(memory.isSurveyed && { isSurveyed: true }),
  };
}
