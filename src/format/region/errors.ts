/**
 * Why a store does not serve a region: errorpb.Error as a value, with a single constructor for each
 * kind. PURE. Texts are TiKV's where it has one (components/raftstore/src/errors.rs), because
 * clients recognise some errors only by their text. Protobuf: server/error_map.ts.
 */
import { toHex } from "../../base/index.js";
import type { PeerInfo, Region, RegionEpoch } from "./region.js";

export type RegionError = { readonly message: string } & (
  | { readonly kind: "notLeader"; readonly regionId: number; readonly leader?: PeerInfo }
  | { readonly kind: "regionNotFound"; readonly regionId: number }
  | {
      readonly kind: "keyNotInRegion";
      readonly key: Uint8Array;
      readonly regionId: number;
      readonly startKey: Uint8Array;
      readonly endKey: Uint8Array;
    }
  | { readonly kind: "epochNotMatch"; readonly currentRegions: readonly Region[] }
  | { readonly kind: "serverIsBusy"; readonly reason: string; readonly backoffMs: number }
  /** The command has not happened: another entry took its place in the log, or it never had one. */
  | { readonly kind: "staleCommand" }
  /**
   * The command was in the log, but this store cannot learn its outcome: it may have happened or
   * still happen.
   */
  | { readonly kind: "undetermined"; readonly isCutOff?: true }
  | {
      readonly kind: "storeNotMatch";
      readonly requestStoreId: number;
      readonly actualStoreId: number;
    }
  | { readonly kind: "raftEntryTooLarge"; readonly regionId: number; readonly entrySize: number }
  | {
      readonly kind: "mismatchPeerId";
      readonly requestPeerId: number;
      readonly storePeerId: number;
    }
  /** A read at an index must wait for a split or merge; clients retry. */
  | { readonly kind: "readIndexNotReady"; readonly regionId: number; readonly reason: string }
  /** The region is about to be merged into another and takes no command; clients retry. */
  | { readonly kind: "proposalInMergingMode"; readonly regionId: number }
  /** The peer has not got its first snapshot. */
  | { readonly kind: "regionNotInitialized"; readonly regionId: number }
  /** A stale read above the safe timestamp of this replica. */
  | {
      readonly kind: "dataIsNotReady";
      readonly regionId: number;
      readonly peerId: number;
      readonly safeTs: bigint;
    }
  /** The leader's max_ts does not cover its predecessors' reads yet: clients retry. */
  | { readonly kind: "maxTimestampNotSynced"; readonly regionId: number }
  /** The region serves only the flashback that has begun. */
  | {
      readonly kind: "flashbackInProgress";
      readonly regionId: number;
      readonly flashbackStartTs: bigint;
    }
  /** A flashback writes to a region that is not prepared for it. */
  | { readonly kind: "flashbackNotPrepared"; readonly regionId: number }
  | { readonly kind: "diskFull"; readonly storeIds: readonly number[]; readonly reason: string }
  /** Only the message is set: "TiKV is Closing". */
  | { readonly kind: "other" }
);

interface LedRegion {
  readonly region: Region;
  /** undefined if it is not known. */
  readonly leader: PeerInfo | undefined;
}

/** This peer is not the leader; the error names the leader if it is known. */
export function notLeader({ region, leader }: LedRegion): RegionError {
  const regionId = region.id;
  const hint = leader === undefined ? "None" : `Some(id: ${leader.id} store_id: ${leader.storeId})`;
  const message = `peer is not leader for region ${regionId}, leader may ${hint}`;
  const base = { kind: "notLeader", message, regionId } as const;
  return leader === undefined ? base : { ...base, leader };
}

/** This store has no peer of the region, or no longer has one. */
export function regionNotFound(regionId: number): RegionError {
  return { kind: "regionNotFound", message: `region ${regionId} not found`, regionId };
}

export function regionNotInitialized(regionId: number): RegionError {
  const message = `region ${regionId} not initialized yet`;
  return { kind: "regionNotInitialized", message, regionId };
}

export function keyNotInRegion(key: Uint8Array, region: Region): RegionError {
  const { id: regionId, startKey, endKey } = region;
  const hex = (bytes: Uint8Array): string => toHex(bytes).toUpperCase();
  return {
    kind: "keyNotInRegion",
    message: `key ${hex(key)} is not in region key range [${hex(startKey)}, ${hex(endKey)}) for region ${regionId}`,
    key,
    regionId,
    startKey,
    endKey,
  };
}

/** Returns an epoch as in TiKV's texts, without fields that are 0. */
function show({ confVer, version }: RegionEpoch): string {
  const parts: string[] = [];
  if (confVer !== 0) parts.push(`conf_ver: ${confVer}`);
  if (version !== 0) parts.push(`version: ${version}`);
  return parts.join(" ");
}

/** Refuses a command for epoch `from`. `region` is the first of `currentRegions`. */
export function epochNotMatch(from: RegionEpoch, region: Region, siblings: readonly Region[] = []): RegionError {
  return {
    kind: "epochNotMatch",
    message: `EpochNotMatch current epoch of region ${region.id} is ${show(region)}, but you sent ${show(from)}`,
    currentRegions: [region, ...siblings],
  };
}

/** The reason when peers are overloaded: TiKV's RAFTSTORE_IS_BUSY. */
const RAFTSTORE_IS_BUSY = "raftstore is busy";

/**
 * A queue is full: `cause` is a constant text that says which. Clients and metrics read the reason,
 * which is TiKV's.
 */
export function serverIsBusy(cause: string, reason = RAFTSTORE_IS_BUSY): RegionError {
  return { kind: "serverIsBusy", message: cause, reason, backoffMs: 0 };
}

/** A reason of ServerIsBusy. The client recognizes it, and retries sooner than for a store that is overloaded. */
export const NO_TIMESTAMP = "PD gives no timestamp";

export const STALE: RegionError = { kind: "staleCommand", message: "stale command" };

/** See storage/lock/key_holds.ts. After StaleCommand, clients of every version soon ask the same store again. */
export const KEY_IS_HELD: RegionError = { kind: "staleCommand", message: "the key is held for another client" };

/** A command of a leader that has stepped down and does not hear from its successor. */
export function cutOff(regionId: number): RegionError {
  const { message } = undetermined(`the peer of region ${regionId} has lost its quorum`);
  return { kind: "undetermined", isCutOff: true, message };
}

/** A command whose outcome this store cannot learn; see "undetermined" above. */
export function undetermined(why: string): RegionError {
  return { kind: "undetermined", message: `undetermined write result "${why}"` };
}

export function storeNotMatch(requestStoreId: number, actualStoreId: number): RegionError {
  const message = `to store id ${requestStoreId}, mine ${actualStoreId}`;
  return { kind: "storeNotMatch", message, requestStoreId, actualStoreId };
}

export function mismatchPeerId(requestPeerId: number, storePeerId: number): RegionError {
  const message = `mismatch peer id ${requestPeerId} != ${storePeerId}`;
  return { kind: "mismatchPeerId", message, requestPeerId, storePeerId };
}

/** A command is larger than a raft entry may be; clients do not retry it. */
export function raftEntryTooLarge(regionId: number, entrySize: number): RegionError {
  const message = `raft entry is too large, region ${regionId}, entry size ${entrySize}`;
  return { kind: "raftEntryTooLarge", message, regionId, entrySize };
}

export function readIndexNotReady(regionId: number, reason: string): RegionError {
  const message = `read index not ready, reason ${reason}, region ${regionId}`;
  return { kind: "readIndexNotReady", message, regionId, reason };
}

export function proposalInMergingMode(regionId: number): RegionError {
  const message = `${regionId} peer in merging mode, can't do proposal`;
  return { kind: "proposalInMergingMode", message, regionId };
}

/**
 * This replica cannot serve a stale read at the requested timestamp yet; clients then ask the
 * leader.
 */
export function dataIsNotReady(regionId: number, peerId: number, safeTs: bigint): RegionError {
  const message = `peer ${peerId} is not ready, safe_ts ${safeTs}, region ${regionId}`;
  return { kind: "dataIsNotReady", message, regionId, peerId, safeTs };
}

export function maxTimestampNotSynced(regionId: number, startTs: bigint): RegionError {
  const message = `max timestamp not synced, region ${regionId}, start_ts ${startTs}`;
  return { kind: "maxTimestampNotSynced", message, regionId };
}

export function flashbackInProgress(regionId: number, flashbackStartTs: bigint): RegionError {
  const message = `region ${regionId} is in the flashback progress with start_ts ${flashbackStartTs}`;
  return { kind: "flashbackInProgress", message, regionId, flashbackStartTs };
}

/** Every client then asks PD for the Region, which tells it why. */
export function restoreUnfinished(regionId: number): RegionError {
  const message = `region ${regionId} serves no client until a restore has finished`;
  return { kind: "regionNotFound", message, regionId };
}

/** No client repeats a request after an error of this kind. */
export function halfRestored(regionId: number, ts: bigint, beganTs: bigint): RegionError {
  const message = `the cluster was half restored at the timestamp ${ts}; read at a new one`;
  return { kind: "flashbackInProgress", message, regionId, flashbackStartTs: beganTs };
}

export function flashbackNotPrepared(regionId: number): RegionError {
  const message = `region ${regionId} not prepared the flashback`;
  return { kind: "flashbackNotPrepared", message, regionId };
}

/** The disk has too little free space left for writes. */
export function diskFull(
  storeId: number,
  reason = "propose failed: tikv disk full, cmd diskFullOpt=AllowedOnAlmostFull, leader diskUsage=AlreadyFull",
): RegionError {
  const message = `store ids [${storeId}], errmsg ${reason}`;
  return { kind: "diskFull", message, storeIds: [storeId], reason };
}

/** A refusal that has only a text. */
export function refusal(message: string): RegionError {
  return { kind: "other", message };
}

/** The store is stopping; clients retry on another store or later. */
export const CLOSING = refusal("TiKV is Closing");
