/**
 * Converts stores and region reports between protobuf messages and the values of this folder. PURE.
 * Used by the gRPC service and by storage, whose records are PD's protobuf messages. Byte fields of
 * decoded messages are views into the frame; what is kept is copied here.
 */
import { fromBigInt, fromSignedBigInt, type metapb, type pdpb, toBigInt } from "../../format/pb/index.js";
import { idFromPb, loopLoadFromPb, peerFromPb, peerToPb, regionFromPb } from "../../format/region/index.js";
import type { DownPeer, RegionInfo } from "./region_info.js";
import type { StoreDescriptor, StoreFlow, StoreStatus } from "./store_info.js";

const BYTES_PER_MIB = 1024n * 1024n;
/** A region that is not empty counts as 1 MiB at least. Source: pd EmptyRegionApproximateSize. */
const REGION_SIZE_MIN_MIB = 1n;

export function downPeerToPb(down: DownPeer): pdpb.IPeerStats {
  return { peer: peerToPb(down.peer), downSeconds: fromBigInt(down.seconds) };
}

export function bucketsToPb(region: RegionInfo): metapb.IBuckets | null {
  if (region.buckets === undefined) return null;
  return {
    regionId: region.meta.id,
    version: fromBigInt(region.buckets.version),
    keys: [...region.buckets.keys],
  };
}

/**
 * Returns the region of a heartbeat, or undefined without region or leader.
 * Sizes become MiB, at least 1 for a region that is not empty. Throws MalformedWire as regionFromPb.
 */
export function regionFromHeartbeat(request: pdpb.RegionHeartbeatRequest): RegionInfo | undefined {
  const { region, leader } = request;
  if (region === null || leader === null) return undefined;
  const bytes = toBigInt(request.approximateSize);
  const sizeMiB = bytes / BYTES_PER_MIB;
  return {
    meta: regionFromPb(region),
    leader: peerFromPb(leader),
    downPeers: request.downPeers.flatMap((down) =>
      down.peer === null ? [] : [{ peer: peerFromPb(down.peer), seconds: toBigInt(down.downSeconds) }],
    ),
    pendingPeers: request.pendingPeers.map(peerFromPb),
    buckets:
      request.bucketMeta === null
        ? undefined
        : {
            version: toBigInt(request.bucketMeta.version),
            keys: request.bucketMeta.keys.map((key) => new Uint8Array(key)),
          },
    stats: {
      term: toBigInt(request.term),
      approximateSizeMiB: bytes > 0n && sizeMiB < REGION_SIZE_MIN_MIB ? REGION_SIZE_MIN_MIB : sizeMiB,
      approximateKeys: toBigInt(request.approximateKeys),
      bytesWritten: toBigInt(request.bytesWritten),
      bytesRead: toBigInt(request.bytesRead),
      keysWritten: toBigInt(request.keysWritten),
      keysRead: toBigInt(request.keysRead),
    },
  };
}

export function storeFromPb(store: metapb.Store): StoreDescriptor {
  return {
    id: idFromPb(store.id),
    address: store.address,
    state: store.state,
    labels: store.labels.map(({ key, value }) => ({ key, value })),
    version: store.version,
    peerAddress: store.peerAddress,
    statusAddress: store.statusAddress,
    gitHash: store.gitHash,
    startTimestamp: toBigInt(store.startTimestamp),
    deployPath: store.deployPath,
    lastHeartbeat: toBigInt(store.lastHeartbeat),
    physicallyDestroyed: store.physicallyDestroyed,
    nodeState: store.nodeState,
  };
}

export function storeToPb(meta: StoreDescriptor): metapb.IStore {
  return {
    id: meta.id,
    address: meta.address,
    state: meta.state,
    labels: meta.labels.map(({ key, value }) => ({ key, value })),
    version: meta.version,
    peerAddress: meta.peerAddress,
    statusAddress: meta.statusAddress,
    gitHash: meta.gitHash,
    startTimestamp: fromSignedBigInt(meta.startTimestamp),
    deployPath: meta.deployPath,
    lastHeartbeat: fromSignedBigInt(meta.lastHeartbeat),
    physicallyDestroyed: meta.physicallyDestroyed,
    nodeState: meta.nodeState,
  };
}

function flowFromPb(stats: pdpb.StoreStats): StoreFlow | undefined {
  const { endTimestamp = 0, startTimestamp = 0 } = stats.interval ?? {};
  const seconds = Number(toBigInt(endTimestamp) - toBigInt(startTimestamp));
  if (!(seconds > 0)) return undefined;
  const rate = (count: Parameters<typeof toBigInt>[0]): number => Number(toBigInt(count)) / seconds;
  return {
    bytesRead: rate(stats.bytesRead),
    keysRead: rate(stats.keysRead),
    bytesWritten: rate(stats.bytesWritten),
    keysWritten: rate(stats.keysWritten),
  };
}

export function statsFromPb(stats: pdpb.StoreStats): StoreStatus {
  const flow = flowFromPb(stats);
  return {
    ...(flow === undefined ? {} : { flow }),
    capacity: toBigInt(stats.capacity),
    available: toBigInt(stats.available),
    usedSize: toBigInt(stats.usedSize),
    regionCount: stats.regionCount,
    sendingSnapCount: stats.sendingSnapCount,
    receivingSnapCount: stats.receivingSnapCount,
    applyingSnapCount: stats.applyingSnapCount,
    isBusy: stats.isBusy,
    slowScore: toBigInt(stats.slowScore),
    startTime: stats.startTime,
  };
}

/** Returns what a heartbeat has beyond TiKV's figures. */
export function ownStatsFromPb(request: pdpb.StoreHeartbeatRequest): Partial<StoreStatus> {
  const { isSteppingAside, loopLoad, openRegionMaxSize } = request;
  return {
    isSteppingAside,
    openRegionMaxMiB: Number(toBigInt(openRegionMaxSize)) / Number(BYTES_PER_MIB),
    loopLoad: loopLoad === null ? undefined : loopLoadFromPb(loopLoad),
  };
}

export function statsToPb(storeId: number, stats: StoreStatus): pdpb.IStoreStats {
  return {
    storeId,
    capacity: fromBigInt(stats.capacity),
    available: fromBigInt(stats.available),
    usedSize: fromBigInt(stats.usedSize),
    regionCount: stats.regionCount,
    sendingSnapCount: stats.sendingSnapCount,
    receivingSnapCount: stats.receivingSnapCount,
    applyingSnapCount: stats.applyingSnapCount,
    isBusy: stats.isBusy,
    slowScore: fromBigInt(stats.slowScore),
    startTime: stats.startTime,
  };
}
