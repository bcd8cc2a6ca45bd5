/** PD's HTTP API: regions that are read or written much, by store. Source: pd server/api/hot_status.go. */
import { isLearner, parseId, type StoreFlow, type StoreInfo } from "../../core/index.js";
import type { Flow, HotRegion } from "../../schedule/index.js";
import type { Json } from "./json.js";
import { type Answer, bootstrapped, fail, type HttpDeps, ok, type Routes } from "./route.js";

function statistic(
  { monotonicMs, nowMs }: HttpDeps,
  { atMs, bytes, degree, keys, region }: HotRegion,
  storeId: number,
): Json {
  const { leader, meta } = region;
  const peer = meta.peers.find((peer) => peer.storeId === storeId);
  return {
    store_id: storeId,
    stores: meta.peers.map((peer) => peer.storeId),
    is_leader: leader?.storeId === storeId,
    is_learner: peer !== undefined && isLearner(peer),
    region_id: meta.id,
    hot_degree: degree,
    flow_bytes: bytes,
    flow_keys: keys,
    flow_query: 0,
    flow_cpu: 0,
    anti_count: 0,
    last_update_time: new Date(nowMs() + atMs - monotonicMs()).toISOString(),
  };
}

/** Returns what a store reads or writes per second in all. */
function rates(store: StoreInfo | undefined, flow: Flow): { bytes: number; keys: number } {
  const { bytesRead = 0, bytesWritten = 0, keysRead = 0, keysWritten = 0 } = store?.stats?.flow ?? {};
  return flow === "read" ? { bytes: bytesRead, keys: keysRead } : { bytes: bytesWritten, keys: keysWritten };
}

/** Returns one rate of all stores that report it. */
function perStore({ cluster }: HttpDeps, of: (flow: StoreFlow) => number): Json {
  const found = cluster.basic.getStores().flatMap(({ meta, stats }) => {
    return stats?.flow === undefined ? [] : [[`${meta.id}`, of(stats.flow)] as const];
  });
  return Object.fromEntries(found);
}

/** Returns the hot regions that each store holds, according to `storesOf`. */
function byStore(
  deps: HttpDeps,
  flow: Flow,
  hot: readonly HotRegion[],
  storeIds: readonly number[],
  storesOf: (hot: HotRegion) => readonly number[],
): Json {
  const shown = storeIds.map((storeId) => {
    const here = hot.filter((region) => storesOf(region).includes(storeId));
    const sum = (of: (region: HotRegion) => number): number => here.reduce((total, region) => total + of(region), 0);
    const store = rates(deps.cluster.basic.getStore(storeId), flow);
    const totals = {
      store_bytes: store.bytes,
      store_keys: store.keys,
      store_query: 0,
      store_cpu: 0,
      total_flow_bytes: sum(({ bytes }) => bytes),
      total_flow_keys: sum(({ keys }) => keys),
      total_flow_query: 0,
      total_flow_cpu: 0,
    };
    const statistics = here.map((region) => statistic(deps, region, storeId));
    return [`${storeId}`, { ...totals, regions_count: here.length, statistics }] as const;
  });
  return Object.fromEntries(shown);
}

function show(deps: HttpDeps, flow: Flow, query: URLSearchParams): Answer {
  const { cluster, monotonicMs } = deps;
  const wanted = query.getAll("store_id").map(parseId);
  const known = cluster.basic.getStores().map(({ meta }) => meta.id);
  const unknown = wanted.some((id) => id === undefined || !known.includes(id));
  if (unknown) return fail(400, `invalid store id: ${query.getAll("store_id").join()}`);
  const ids = wanted.length === 0 ? known : known.filter((id) => wanted.includes(id));
  const hot = cluster.coordinator.hot
    .list(flow, monotonicMs())
    .filter(({ region }) => cluster.basic.getRegion(region.meta.id) !== undefined);
  const leaders = ({ region }: HotRegion): number[] => (region.leader === undefined ? [] : [region.leader.storeId]);
  const peers = ({ region }: HotRegion): number[] => region.meta.peers.map(({ storeId }) => storeId);
  return ok({
    as_peer: byStore(deps, flow, hot, ids, peers),
    as_leader: byStore(deps, flow, hot, ids, leaders),
  });
}

export const HOTSPOT_ROUTES: Routes = bootstrapped({
  "GET hotspot/regions/read": (deps, { query }) => show(deps, "read", query),
  "GET hotspot/stores": (deps) =>
    ok({
      "bytes-write-rate": perStore(deps, ({ bytesWritten }) => bytesWritten),
      "bytes-read-rate": perStore(deps, ({ bytesRead }) => bytesRead),
      "keys-write-rate": perStore(deps, ({ keysWritten }) => keysWritten),
      "keys-read-rate": perStore(deps, ({ keysRead }) => keysRead),
    }),
  "GET hotspot/regions/history": () => fail(501, "hot regions of the past are not kept"),
  "GET hotspot/buckets": () => fail(501, "stores do not report the load of buckets"),
  "GET hotspot/regions/write": (deps, { query }) => show(deps, "write", query),
});
