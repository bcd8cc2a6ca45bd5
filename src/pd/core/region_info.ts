/**
 * A region as PD knows it: its metadata and what its leader last reported. Values are immutable;
 * a heartbeat makes a new one. Not here: where it lies among others (region_tree.ts), storage.
 */
import { toHex } from "../../base/index.js";
import type { PeerInfo, Region } from "../../format/region/index.js";

/** A peer that its leader has not heard from for `seconds`. */
export interface DownPeer {
  readonly peer: PeerInfo;
  readonly seconds: bigint;
}

/** metapb.Buckets without their statistics. */
export interface RegionBuckets {
  readonly version: bigint;
  readonly keys: readonly Uint8Array[];
}

/** What a heartbeat reports besides metadata. Counters are since the last heartbeat. */
export interface RegionStats {
  readonly term: bigint;
  /** MiB, as PD keeps it; the heartbeat carries bytes. */
  readonly approximateSizeMiB: bigint;
  readonly approximateKeys: bigint;
  readonly bytesWritten: bigint;
  readonly bytesRead: bigint;
  readonly keysWritten: bigint;
  readonly keysRead: bigint;
}

export interface RegionInfo {
  readonly meta: Region;
  /** Absent until the first heartbeat after a start. */
  readonly leader: PeerInfo | undefined;
  readonly downPeers: readonly DownPeer[];
  readonly pendingPeers: readonly PeerInfo[];
  readonly buckets: RegionBuckets | undefined;
  readonly stats: RegionStats;
}

const NO_STATS: RegionStats = {
  term: 0n,
  approximateSizeMiB: 0n,
  approximateKeys: 0n,
  bytesWritten: 0n,
  bytesRead: 0n,
  keysWritten: 0n,
  keysRead: 0n,
};

/** Returns the region as loaded from storage or bootstrapped: nothing reported yet. */
export function regionFromMeta(meta: Region): RegionInfo {
  return {
    meta,
    leader: undefined,
    downPeers: [],
    pendingPeers: [],
    buckets: undefined,
    stats: NO_STATS,
  };
}

/** Returns the region as Go prints its protobuf, keys as hex; error texts carry it. */
export function regionText(meta: Region): string {
  const parts = [`id:${meta.id}`];
  if (meta.startKey.length > 0) parts.push(`start_key:"${toHex(meta.startKey).toUpperCase()}"`);
  if (meta.endKey.length > 0) parts.push(`end_key:"${toHex(meta.endKey).toUpperCase()}"`);
  parts.push(`region_epoch:<conf_ver:${meta.confVer} version:${meta.version} >`);
  for (const peer of meta.peers) parts.push(`peers:<id:${peer.id} store_id:${peer.storeId} >`);
  return `${parts.join(" ")} `;
}
