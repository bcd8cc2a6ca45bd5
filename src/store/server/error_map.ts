/**
 * The one place that converts errors of storage to protobuf. Not here: gRPC status codes
 * (grpc_status.ts). The texts are TiKV's and come with the error.
 */
import { unreachable } from "../../base/index.js";
import { type errorpb, fromBigInt, type kvrpcpb } from "../../format/pb/index.js";
import { peerToPb, type RegionError, regionToPb } from "../../format/region/index.js";
import type { StorageError } from "../storage/index.js";

/** Returns the errorpb.Error of a region error. */
export function regionErrorToProto(error: RegionError): errorpb.IError {
  const { message } = error;
  switch (error.kind) {
    case "notLeader": {
      const { regionId } = error;
      const leader = error.leader === undefined ? undefined : peerToPb(error.leader);
      return { message, notLeader: { regionId, leader } };
    }
    case "regionNotFound":
      return { message, regionNotFound: { regionId: error.regionId } };
    case "keyNotInRegion": {
      const { key, regionId, startKey, endKey } = error;
      return { message, keyNotInRegion: { key, regionId, startKey, endKey } };
    }
    case "epochNotMatch":
      return {
        message,
        epochNotMatch: { currentRegions: error.currentRegions.map(regionToPb) },
      };
    case "serverIsBusy": {
      const backoffMs = fromBigInt(BigInt(Math.trunc(error.backoffMs)));
      return { message, serverIsBusy: { reason: error.reason, backoffMs } };
    }
    case "staleCommand":
      return { message, staleCommand: {} };
    case "undetermined":
      return { message, undeterminedResult: { message } };
    case "storeNotMatch": {
      const { requestStoreId, actualStoreId } = error;
      return { message, storeNotMatch: { requestStoreId, actualStoreId } };
    }
    case "raftEntryTooLarge": {
      const entrySize = fromBigInt(BigInt(error.entrySize));
      return { message, raftEntryTooLarge: { regionId: error.regionId, entrySize } };
    }
    case "mismatchPeerId": {
      const { requestPeerId, storePeerId } = error;
      return { message, mismatchPeerId: { requestPeerId, storePeerId } };
    }
    case "readIndexNotReady":
      return {
        message,
        readIndexNotReady: { reason: error.reason, regionId: error.regionId },
      };
    case "proposalInMergingMode":
      return { message, proposalInMergingMode: { regionId: error.regionId } };
    case "regionNotInitialized":
      return { message, regionNotInitialized: { regionId: error.regionId } };
    case "dataIsNotReady": {
      const { regionId, peerId } = error;
      return { message, dataIsNotReady: { regionId, peerId, safeTs: fromBigInt(error.safeTs) } };
    }
    case "maxTimestampNotSynced":
      return { message, maxTimestampNotSynced: {} };
    case "flashbackInProgress": {
      const flashbackStartTs = fromBigInt(error.flashbackStartTs);
      return { message, FlashbackInProgress: { regionId: error.regionId, flashbackStartTs } };
    }
    case "flashbackNotPrepared":
      return { message, FlashbackNotPrepared: { regionId: error.regionId } };
    case "diskFull":
      return {
        message,
        diskFull: { storeId: error.storeIds, reason: error.reason },
      };
    case "other":
      return { message };
    default:
      return unreachable(error);
  }
}

/** Fields of a response with `error: string` that report a failure. */
export type FailureFields = Pick<kvrpcpb.IRawPutResponse, "regionError" | "error">;

/** Returns the fields that report `error`. */
export function failureToProto(error: StorageError): FailureFields {
  return error.type === "region" ? { regionError: regionErrorToProto(error.error) } : { error: error.message };
}

/** Returns the error for a response whose only error field is `region_error`. */
export function asRegionError(error: StorageError): errorpb.IError {
  return error.type === "region" ? regionErrorToProto(error.error) : { message: error.message };
}

/**
 * Returns the pair list by which responses without an error field (RawBatchGet, RawScan,
 * RawBatchScan) report a key error: a single pair with the error.
 */
export function errorPairs(message: string): kvrpcpb.IKvPair[] {
  return [{ error: { abort: message } }];
}
