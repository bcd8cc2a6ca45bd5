/** Queries about regions and stores. Results are copies; an unknown region is undefined. */

import { ok } from "../base/index.js";
import { type MethodInfo, methodInfo, type pdpb } from "../format/pb/index.js";
import type { PdReply } from "../format/region/index.js";
import type { PdCaller } from "./caller.js";
import { converted, locatedRegion, storeRecord } from "./convert.js";
import type { CallOptions, LocatedRegion, StoreRecord } from "./types.js";

const GET_REGION = methodInfo("pdpb.PD", "GetRegion");
const GET_PREV_REGION = methodInfo("pdpb.PD", "GetPrevRegion");
const GET_REGION_BY_ID = methodInfo("pdpb.PD", "GetRegionByID");
const SCAN_REGIONS = methodInfo("pdpb.PD", "ScanRegions");
const GET_STORE = methodInfo("pdpb.PD", "GetStore");
const GET_ALL_STORES = methodInfo("pdpb.PD", "GetAllStores");

type GetRegion<ReqIn> = MethodInfo<ReqIn, unknown, pdpb.IGetRegionResponse, pdpb.GetRegionResponse>;

async function queryRegion<ReqIn>(
  caller: PdCaller,
  info: GetRegion<ReqIn>,
  build: (header: pdpb.IRequestHeader) => ReqIn,
  options?: CallOptions,
): Promise<PdReply<LocatedRegion | undefined>> {
  const reply = await caller.call(info, build, options);
  if (!reply.ok) return reply;
  const { region, leader, downPeers, pendingPeers } = reply.value;
  return converted(() => (region === null ? undefined : locatedRegion(region, leader, downPeers, pendingPeers)));
}

/** Returns the region that holds `key`, which is encoded as region boundaries are. */
export function getRegion(
  caller: PdCaller,
  key: Uint8Array,
  options?: CallOptions,
): Promise<PdReply<LocatedRegion | undefined>> {
  return queryRegion(caller, GET_REGION, (header) => ({ header, regionKey: key }), options);
}

/** Returns the region before the one that holds `key`. */
export function getPrevRegion(
  caller: PdCaller,
  key: Uint8Array,
  options?: CallOptions,
): Promise<PdReply<LocatedRegion | undefined>> {
  return queryRegion(caller, GET_PREV_REGION, (header) => ({ header, regionKey: key }), options);
}

/** Returns the region with this id. */
export function getRegionById(
  caller: PdCaller,
  id: number,
  options?: CallOptions,
): Promise<PdReply<LocatedRegion | undefined>> {
  return queryRegion(caller, GET_REGION_BY_ID, (header) => ({ header, regionId: id }), options);
}

/**
 * Returns up to `limit` regions in key order that overlap `[startKey, endKey)`, the first of which
 * holds startKey. Limit 0 means no limit.
 */
export async function scanRegions(
  caller: PdCaller,
  startKey: Uint8Array,
  endKey: Uint8Array,
  limit: number,
  options?: CallOptions,
): Promise<PdReply<LocatedRegion[]>> {
  const build = (header: pdpb.IRequestHeader): pdpb.IScanRegionsRequest => ({
    header,
    startKey,
    endKey,
    limit,
  });
  const reply = await caller.call(SCAN_REGIONS, build, options);
  if (!reply.ok) return reply;
  const { leaders, regionMetas, regions } = reply.value;
  return converted(() => {
    const located = regions.flatMap(({ region, leader, downPeers, pendingPeers }) =>
      region === null ? [] : [locatedRegion(region, leader, downPeers, pendingPeers)],
    );
    if (located.length > 0) return located;
    return regionMetas.map((region, i) => locatedRegion(region, leaders[i] ?? null, [], []));
  });
}

/** Text by which PD says that it has no such store. Source: pd server/grpc_service.go. */
const NO_SUCH_STORE = /invalid store ID.*not found/;

/** Returns a store; undefined if PD does not know it. */
export async function getStore(
  caller: PdCaller,
  id: number,
  options?: CallOptions,
): Promise<PdReply<StoreRecord | undefined>> {
  const reply = await caller.call(GET_STORE, (header) => ({ header, storeId: id }), options);
  if (!reply.ok) return NO_SUCH_STORE.test(reply.error.message) ? ok(undefined) : reply;
  const { store } = reply.value;
  return converted(() => (store === null ? undefined : storeRecord(store)));
}

/** Returns all stores; removed ones only with `withTombstones`. */
export async function getAllStores(
  caller: PdCaller,
  withTombstones: boolean,
  options?: CallOptions,
): Promise<PdReply<StoreRecord[]>> {
  const build = (header: pdpb.IRequestHeader): pdpb.IGetAllStoresRequest => ({
    header,
    excludeTombstoneStores: !withTombstones,
  });
  const reply = await caller.call(GET_ALL_STORES, build, options);
  return reply.ok ? converted(() => reply.value.stores.map(storeRecord)) : reply;
}
