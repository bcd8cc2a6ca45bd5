/**
 * pdpb.PD: the unary methods. Streams are in streams.ts, everything else answers UNIMPLEMENTED.
 * Refusals that clients expect are header errors; a wrong cluster is a failed call. Every method
 * but GetMembers and GetClusterInfo checks the cluster id.
 * Source: pd server/grpc_service.go, pkg/utils/grpcutil/cluster.go.
 */

import { status } from "@grpc/grpc-js";
import { compareBytes } from "../../../base/index.js";
import { fromBigInt, fromSignedBigInt, metapb, pdpb, toBigInt, toSafeNumber } from "../../../format/pb/index.js";
import { type HostsTimeline, idFromPb, regionFromPb } from "../../../format/region/index.js";
import { isRemoved, ownStatsFromPb, statsFromPb, statsToPb, storeFromPb, storeToPb } from "../../core/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { Timestamp, TsoAnswer } from "../../tso/index.js";
import type { RestoringMark } from "../backup/restoring.js";
import type { RaftCluster } from "../cluster.js";
import type { GcManager } from "../gc_manager.js";
import type { IdService } from "../id.js";
import type { KeyspaceManager } from "../keyspace_manager.js";
import type { KvWriter } from "../kv_writer.js";
import type { Member, Membership } from "../member.js";
import { PD_VERSION } from "../options.js";
import { gcHandlers } from "./gc.js";
import { globalConfigHandlers } from "./global_config.js";
import { bootstrapped, checked } from "./guards.js";
import { errorHeader, okHeader, refusalHeader, statusError } from "./header.js";
import { regionAnswer, scannedRegion } from "./region_answers.js";
import { scheduleHandlers } from "./schedule.js";
import { type TimestampDeps, timestampHandlers } from "./timestamps.js";
import type { Handlers } from "./unary.js";

export interface PdServiceDeps extends TimestampDeps {
  readonly ids: IdService;
  readonly gc: GcManager;
  readonly keyspaces: KeyspaceManager;
  readonly store: EtcdStore;
  readonly kvWriter: KvWriter;
  readonly membership: Membership;
  readonly restoring: RestoringMark;
}

/** Returns a member as pdpb carries it. */
function memberToPb(member: Member): pdpb.IMember {
  return {
    name: member.name,
    memberId: fromBigInt(member.id),
    clientUrls: [...member.clientUrls],
    peerUrls: [...member.peerUrls],
    binaryVersion: PD_VERSION,
  };
}

/** Returns a timestamp as pdpb carries it. */
function timestampToPb(timestamp: Timestamp): pdpb.ITimestamp {
  return {
    physical: fromSignedBigInt(BigInt(timestamp.physical)),
    logical: fromSignedBigInt(BigInt(timestamp.logical)),
  };
}

/** Returns the unary methods of pdpb.PD. */
export function pdHandlers(deps: PdServiceDeps, timeline?: () => HostsTimeline): Handlers<"pdpb.PD"> {
  return {
    ...discoveryHandlers(deps.membership, timeline),
    ...allocHandlers(deps),
    ...bootstrapHandlers(deps),
    ...storeHandlers(deps.cluster),
    ...regionHandlers(deps),
    ...scheduleHandlers(deps.cluster),
    ...gcHandlers(deps.cluster, deps.gc, deps.keyspaces),
    ...timestampHandlers(deps),
    ...globalConfigHandlers(deps.store, deps.kvWriter),
  };
}

export type Discovery = Pick<Membership, "all" | "clusterId" | "leader" | "obstacle">;

/** Returns the methods by which clients find the leader; every member answers them. */
export function discoveryHandlers(membership: Discovery, timeline?: () => HostsTimeline): Handlers<"pdpb.PD"> {
  const header = (): pdpb.IResponseHeader => {
    if (membership.clusterId === 0n) throw statusError(status.UNAVAILABLE, "server not started");
    return okHeader(membership.clusterId);
  };
  return {
    GetMembers: () => {
      const known = membership.leader();
      // A failure makes every client ask the next member.
      if (known === undefined) {
        const { obstacle } = membership;
        const text = obstacle === undefined ? "no leader" : `no leader: ${obstacle}`;
        throw statusError(status.UNAVAILABLE, text);
      }
      const leader = memberToPb(known);
      return {
        header: header(),
        members: membership.all().map(memberToPb),
        leader,
        etcdLeader: leader,
        ...timeline?.(),
      };
    },
    GetClusterInfo: () => ({ header: header(), serviceModes: [pdpb.ServiceMode.PD_SVC_MODE] }),
  };
}

function allocHandlers({ cluster, tso, ids }: PdServiceDeps): Handlers<"pdpb.PD"> {
  const header = okHeader(cluster.id);
  return {
    GetMinTS: checked(cluster, async () => {
      const answer = await new Promise<TsoAnswer>((resolve) => tso.request(1, resolve));
      return answer.kind === "ok"
        ? { header, timestamp: timestampToPb(answer.timestamp) }
        : { header: errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, answer.message) };
    }),
    AllocID: checked(cluster, async (request: pdpb.AllocIDRequest) => {
      const count = request.count === 0 ? 1 : request.count;
      const id = await ids.alloc(count);
      if (id === undefined) {
        const text = "id is exhausted";
        return { header: errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, text) };
      }
      return { header, id, count: count > 1 ? count : 0 };
    }),
  };
}

function bootstrapHandlers({ cluster, tso }: PdServiceDeps): Handlers<"pdpb.PD"> {
  const header = okHeader(cluster.id);
  return {
    IsBootstrapped: checked(cluster, () => ({ header, bootstrapped: cluster.bootstrapped })),
    Bootstrap: checked(cluster, async ({ store, region }: pdpb.BootstrapRequest) => {
      const outcome = await cluster.bootstrap(
        store === null ? undefined : storeFromPb(store),
        region === null ? undefined : regionFromPb(region),
        await tso.next(),
      );
      if (outcome.kind === "ok") return { header };
      if (outcome.kind === "invalid") {
        return { header: errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, outcome.message) };
      }
      const text = "cluster is already bootstrapped";
      return { header: errorHeader(cluster.id, pdpb.ErrorType.ALREADY_BOOTSTRAPPED, text) };
    }),
    GetClusterConfig: bootstrapped(cluster, () => ({ header, cluster: clusterToPb(cluster) })),
    PutClusterConfig: bootstrapped(cluster, async (request: pdpb.PutClusterConfigRequest) => {
      const given = request.cluster;
      if (given === null || toBigInt(given.id) !== cluster.id) {
        const text = `invalid cluster ${given === null ? "" : `id ${toBigInt(given.id)}`}`;
        return { header: errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, text) };
      }
      const wrong = await cluster.changeConfig({ "max-replicas": given.maxPeerCount });
      if (wrong === undefined) return { header };
      return { header: errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, wrong) };
    }),
  };
}

function clusterToPb(cluster: RaftCluster): pdpb.IGetClusterConfigResponse["cluster"] {
  return { id: fromBigInt(cluster.id), maxPeerCount: cluster.clusterMeta.maxPeerCount };
}

function storeHandlers(cluster: RaftCluster): Handlers<"pdpb.PD"> {
  const header = okHeader(cluster.id);
  return {
    PutStore: bootstrapped(cluster, async ({ store }: pdpb.PutStoreRequest) => {
      const refusal = await cluster.putStore(storeFromPb(store ?? new metapb.Store()));
      return { header: refusal === undefined ? header : refusalHeader(cluster.id, refusal) };
    }),
    GetStore: bootstrapped(cluster, (request: pdpb.GetStoreRequest): pdpb.IGetStoreResponse => {
      const id = toSafeNumber(request.storeId);
      const store = id === undefined ? undefined : cluster.basic.getStore(id);
      if (store === undefined) {
        const text = `invalid store ID ${toBigInt(request.storeId)}, not found`;
        return { header: errorHeader(cluster.id, pdpb.ErrorType.UNKNOWN, text) };
      }
      const stats = store.stats === undefined ? null : statsToPb(store.meta.id, store.stats);
      return { header, store: storeToPb(store.meta), stats };
    }),
    GetAllStores: bootstrapped(cluster, (request: pdpb.GetAllStoresRequest) => ({
      header,
      stores: cluster.basic
        .getStores()
        .filter(({ meta }) => !(request.excludeTombstoneStores && isRemoved(meta)))
        .map(({ meta }) => storeToPb(meta)),
    })),
    StoreHeartbeat: bootstrapped(cluster, async (request: pdpb.StoreHeartbeatRequest) => {
      const { stats } = request;
      if (stats === null) {
        throw statusError(status.UNKNOWN, "invalid store heartbeat command, but no stats");
      }
      const id = idFromPb(stats.storeId);
      const refusal = await cluster.storeHeartbeat(id, { ...statsFromPb(stats), ...ownStatsFromPb(request) });
      if (refusal !== undefined) return { header: refusalHeader(cluster.id, refusal) };
      const state = cluster.basic.getStore(id)?.meta.nodeState ?? 0;
      const requireDetailedReport = cluster.recovery.isRunning;
      return { header, clusterVersion: PD_VERSION, state, requireDetailedReport };
    }),
  };
}

function regionHandlers({ cluster, restoring }: PdServiceDeps): Handlers<"pdpb.PD"> {
  const header = okHeader(cluster.id);
  const { basic } = cluster;
  /** A missing region is not an error: the answer then has only a header. */
  const answer = (region: ReturnType<typeof basic.getRegion>, needBuckets: boolean) =>
    region === undefined ? { header } : { header, ...regionAnswer(region, needBuckets) };
  const byKey = <Q extends Pick<pdpb.GetRegionRequest, "header">, R extends { header?: unknown }>(
    handler: (request: Q) => R,
  ) => bootstrapped(cluster, (request: Q) => restoring.refusalOf(request.header) ?? handler(request));
  return {
    GetRegion: byKey(({ regionKey, needBuckets }: pdpb.GetRegionRequest) =>
      answer(basic.tree.search(regionKey), needBuckets),
    ),
    GetPrevRegion: byKey(({ regionKey, needBuckets }: pdpb.GetRegionRequest) =>
      answer(basic.tree.searchPrev(regionKey), needBuckets),
    ),
    GetRegionByID: bootstrapped(cluster, ({ regionId, needBuckets }: pdpb.GetRegionByIDRequest) => {
      const id = toSafeNumber(regionId);
      return answer(id === undefined ? undefined : basic.getRegion(id), needBuckets);
    }),
    ScanRegions: byKey((request: pdpb.ScanRegionsRequest) => {
      const found = basic.scanRegions(request.startKey, request.endKey, request.limit);
      const regions = Array.isArray(found) ? found.map((info) => scannedRegion(info, false)) : [];
      return {
        header,
        regionMetas: regions.map(({ region }) => region ?? {}),
        leaders: regions.map(({ leader }) => leader ?? {}),
        regions,
      };
    }),
    BatchScanRegions: byKey((request: pdpb.BatchScanRegionsRequest) => {
      const found = batchScan(cluster, request);
      if (Array.isArray(found)) return { header, regions: found };
      return { header: errorHeader(cluster.id, found.type, found.message) };
    }),
  };
}

/** Returns the regions of several ascending ranges, each once, or why the request is refused. */
function batchScan(
  cluster: RaftCluster,
  request: pdpb.BatchScanRegionsRequest,
): pdpb.IRegion[] | { readonly type: number; readonly message: string } {
  const { ranges, limit, needBuckets } = request;
  const invalid = (message: string) => ({ type: pdpb.ErrorType.UNKNOWN, message });
  const regions: pdpb.IRegion[] = [];
  let lastId = 0;
  for (const [at, { startKey, endKey }] of ranges.entries()) {
    const before = ranges[at - 1];
    if (before !== undefined && compareBytes(startKey, before.endKey) < 0) {
      return invalid("invalid key range, ranges overlapped");
    }
    if (endKey.length > 0 && compareBytes(startKey, endKey) > 0) {
      return invalid("invalid key range, start key > end key");
    }
    const found = cluster.basic.scanRegions(startKey, endKey, limit, request.containAllKeyRange);
    if (!Array.isArray(found)) {
      const type = pdpb.ErrorType.REGIONS_NOT_CONTAIN_ALL_KEY_RANGE;
      return { type, message: found.message };
    }
    for (const region of found) {
      if (region.meta.id === lastId) continue;
      lastId = region.meta.id;
      regions.push(scannedRegion(region, needBuckets));
      if (limit > 0 && regions.length >= limit) return regions;
    }
  }
  return regions;
}
