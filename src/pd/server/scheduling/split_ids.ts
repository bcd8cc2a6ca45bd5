/**
 * Ids for regions that split, and what PD learns from the report of a split. A region with an older
 * epoch than PD knows gets no ids; each new region gets an id of its own and one for each peer.
 * PURE.
 * Source: pd server/cluster/cluster_worker.go HandleAskBatchSplit, ValidRegion.
 */
import { assert, EMPTY_BYTES, equalBytes } from "../../../base/index.js";
import type { PeerInfo, Region } from "../../../format/region/index.js";
import {
  type BasicCluster,
  type RegionInfo,
  regionFromMeta,
  regionText,
  storePeer,
  storeVoter,
} from "../../core/index.js";

/** Ids for one new region: its own and one for each peer, in the order of the peers. */
export interface SplitIds {
  readonly newRegionId: number;
  readonly newPeerIds: readonly number[];
}

/** New regions of one request; more are refused. */
const SPLIT_COUNT_MAX = 1024;

/** Returns why `region` gets no ids, or undefined. */
export function checkAskSplit(basic: BasicCluster, region: Region, count: number): string | undefined {
  if (count < 1 || count > SPLIT_COUNT_MAX) return `split count ${count} is not 1 to 1024`;
  if (region.peers.length === 0) return "missing region for split";
  const current = basic.tree.search(region.startKey);
  if (current === undefined) return `region ${region.id} not found, request region`;
  const { version, confVer } = current.meta;
  if (region.version < version || region.confVer < confVer) {
    return `invalid region epoch, request: ${regionText(region)}, current: ${regionText(current.meta)}`;
  }
  return undefined;
}

/** Returns `count` groups of ids that end with `last`, each with ids for `peers` peers. */
export function splitIds(last: number, count: number, peers: number): SplitIds[] {
  let next = last - count * (peers + 1) + 1;
  assert(next >= 1, "a split takes only ids that were allocated, and 0 is none");
  return Array.from({ length: count }, () => ({
    newRegionId: next++,
    newPeerIds: Array.from({ length: peers }, () => next++),
  }));
}

/**
 * Returns the regions of a split that PD does not know yet, or knows in an older version, with
 * their expected leaders: the peers on the old leader's store stand for election at once. Clients
 * can then find the new regions before these report; a wrong guess costs them one more request. The
 * region that was split comes first, because it makes room for the others.
 */
export function regionsAfterSplit(basic: BasicCluster, regions: readonly Region[]): RegionInfo[] {
  const old = regions.map(({ id }) => basic.getRegion(id)).find((region) => region !== undefined);
  const leaderStore = old?.leader?.storeId;
  if (old === undefined || leaderStore === undefined) return [];
  const approximateSizeMiB = old.stats.approximateSizeMiB / BigInt(regions.length);
  const infos: RegionInfo[] = [];
  for (const meta of regions) {
    const known = basic.getRegion(meta.id);
    const leader = storeVoter(meta, leaderStore);
    if (leader === undefined || (known !== undefined && known.meta.version >= meta.version)) continue;
    const beside = ({ storeId }: PeerInfo): PeerInfo[] => {
      const peer = storePeer(meta, storeId);
      return peer === undefined ? [] : [peer];
    };
    const base = regionFromMeta(meta);
    const term = known?.stats.term ?? 0n;
    const info: RegionInfo = {
      ...base,
      leader,
      pendingPeers: old.pendingPeers.flatMap(beside),
      downPeers: old.downPeers.flatMap((down) => beside(down.peer).map((peer) => ({ ...down, peer }))),
      stats: { ...base.stats, term, approximateSizeMiB },
    };
    if (known === undefined) infos.push(info);
    else infos.unshift(info);
  }
  return infos;
}

/** Returns what is wrong with the reported regions of one split, which must be in key order. */
export function checkReportSplit(regions: readonly Region[]): string | undefined {
  if (regions.length < 2) return "invalid split region: fewer than two";
  for (const [at, region] of regions.entries()) {
    const before = regions[at - 1];
    const meets = before?.endKey.length !== 0 && equalBytes(before?.endKey ?? EMPTY_BYTES, region.startKey);
    if (before !== undefined && !meets) {
      return "invalid split region: the ranges do not meet";
    }
    if (region.peers.length !== regions[0]?.peers.length) {
      return "invalid split region: the numbers of peers differ";
    }
  }
  return undefined;
}
