/**
 * What PD reads in the messages of a store, by production's conversions on both ends.
 *
 * Only a run with `reshaping` tells PD the sizes of open() and the load of Regions. In other runs, the splits and
 * merges that follow would change the events of the seeds that find the planted bugs.
 */
import { metapb, pdpb } from "../../../src/format/pb/index.js";
import type { RegionReport, StoreInfo, StoreStats } from "../../../src/format/region/index.js";
import {
  ownStatsFromPb,
  type RegionInfo,
  regionFromHeartbeat,
  type StoreDescriptor,
  type StoreStatus,
  statsFromPb,
  storeFromPb,
} from "../../../src/pd/core/index.js";
import { regionHeartbeatMessage, storeHeartbeatMessage, storeMessage } from "../../../src/pd_client/convert.js";
import type { Reshaping } from "./reshaping.js";

export function storeToPd(store: StoreInfo): StoreDescriptor {
  return storeFromPb(metapb.Store.decode(metapb.Store.encode(storeMessage(store)).finish()));
}

export function reportToPd(report: RegionReport, reshaping: Reshaping | undefined): RegionInfo {
  const { RegionHeartbeatRequest: Request } = pdpb;
  // PD takes a size of 0 for one that is not known yet.
  const approximateSize = Math.max(1, report.approximateSize * (reshaping?.sizeScale ?? 1));
  const sent = Request.encode(regionHeartbeatMessage({ ...report, approximateSize })).finish();
  return regionFromHeartbeat(Request.decode(sent)) as RegionInfo;
}

export function statsToPd(stats: StoreStats, reshaping: Reshaping | undefined): StoreStatus {
  const { StoreHeartbeatRequest: Request } = pdpb;
  const openRegionMaxSize = (stats.openRegionMaxSize ?? 0) * (reshaping?.sizeScale ?? 0);
  const request = Request.decode(Request.encode(storeHeartbeatMessage({ ...stats, openRegionMaxSize })).finish());
  return { ...statsFromPb(request.stats as pdpb.StoreStats), ...ownStatsFromPb(request) };
}
