/**
 * Converts kvrpcpb.Context into what storage checks. The cluster id is checked here. An id or epoch
 * from 2^53 on is rounded: it differs from all that this store has, and is refused as any other.
 */
import {
  DASHBOARD_SOURCE,
  isZero,
  type kvrpcpb,
  toBigInt,
  toNearestNumber,
  toNumberSaturating,
} from "../../format/pb/index.js";
import type { Caller, RequestContext } from "../storage/index.js";

const NO_CONTEXT: RequestContext = {
  regionId: 0,
  confVer: 0,
  version: 0,
  peerId: 0,
  storeId: 0,
  term: 0n,
  apiVersion: 0,
  keyspaceId: 0,
  replicaRead: false,
  staleRead: false,
};

/** Returns the fields that storage checks; without a message all are zero. */
export function requestContext(context: kvrpcpb.Context | null, caller?: Caller): RequestContext {
  if (context === null) return NO_CONTEXT;
  const { regionEpoch, peer } = context;
  return {
    regionId: toNearestNumber(context.regionId),
    confVer: regionEpoch === null ? 0 : toNearestNumber(regionEpoch.confVer),
    version: regionEpoch === null ? 0 : toNearestNumber(regionEpoch.version),
    peerId: peer === null ? 0 : toNearestNumber(peer.id),
    storeId: peer === null ? 0 : toNearestNumber(peer.storeId),
    term: toBigInt(context.term),
    apiVersion: context.apiVersion,
    keyspaceId: context.keyspaceId ?? 0,
    replicaRead: context.replicaRead,
    staleRead: context.staleRead,
    maxExecutionMs: toNumberSaturating(context.maxExecutionDurationMs),
    fillCache: !context.notFillCache,
    isOfClient: !context.isForBackups,
    isOfDashboard: context.requestSource === DASHBOARD_SOURCE,
    caller,
  };
}

/** Returns whether the context names another cluster; 0 names no cluster. */
export function isOtherCluster(context: kvrpcpb.Context | null, clusterId: bigint): boolean {
  if (context === null || isZero(context.clusterId)) return false;
  return toBigInt(context.clusterId) !== clusterId;
}
