/** PD's HTTP API: regions by key range, those that need attention, and statistics. */
import { EMPTY_BYTES, isJsonObject, MIB } from "../../../base/index.js";
import { encodeBytes, keyspacePrefix, prefixedRange } from "../../../format/codec/index.js";
import { inJointState, isLearner, isRemoved, isRemoving, parseId, type RegionInfo, voters } from "../../core/index.js";
import { keyOfHex, rangeOf } from "../../placement/index.js";
import { fitRegion, isPlaced, isUndersized, openRegionMaxMiB } from "../../schedule/index.js";
import type { RaftCluster } from "../cluster.js";
import { regionJson } from "./answers.js";
import type { Json } from "./json.js";
import {
  type Answer,
  badId,
  bootstrapped,
  fail,
  type HttpDeps,
  noRegion,
  ok,
  queryKey,
  type RouteRequest,
  type Routes,
} from "./route.js";

/** Regions in an answer, unless the request says how many. Source: pd. */
const REGIONS_DEFAULT = 16;
const REGIONS_MAX = 10_240;
/** Regions of a range that are checked early, unless the request says how many. Source: pd. */
const ACCELERATED_DEFAULT = 256;

type Check = (region: RegionInfo, cluster: RaftCluster) => boolean;

/**
 * PD's names for what may be wrong with a region. Source: pd pkg/statistics/region_collection.go.
 */
export const REGION_CHECKS: Readonly<Record<string, Check>> = {
  "miss-peer": ({ meta }, { config }) => voters(meta).length < config.maxReplicas,
  "extra-peer": ({ meta }, { config }) => voters(meta).length > config.maxReplicas,
  "down-peer": ({ downPeers }) => downPeers.length > 0,
  "pending-peer": ({ pendingPeers }) => pendingPeers.length > 0,
  "learner-peer": ({ meta }) => meta.peers.some(isLearner) || inJointState(meta.peers),
  "offline-peer": ({ meta }, { basic }) =>
    meta.peers.some(({ storeId }) => {
      const store = basic.getStore(storeId);
      return store !== undefined && isRemoving(store.meta);
    }),
  "empty-region": ({ stats }) => stats.approximateSizeMiB <= 1n,
};

/** Returns all regions in key order. */
export function allRegions({ basic }: RaftCluster): RegionInfo[] {
  return basic.scanRegions(EMPTY_BYTES, EMPTY_BYTES, 0) as RegionInfo[];
}

/** Returns one number for each store: the sum of `of` over the regions that it holds or leads. */
function perStore(
  regions: readonly RegionInfo[],
  storesOf: (region: RegionInfo) => readonly number[],
  of: (region: RegionInfo) => bigint,
): Json {
  const sums: Record<string, bigint> = {};
  for (const region of regions) {
    for (const id of storesOf(region)) sums[`${id}`] = (sums[`${id}`] ?? 0n) + of(region);
  }
  return sums;
}

function figures(
  { basic }: RaftCluster,
  regions: readonly RegionInfo[],
  engine: string,
): Readonly<Record<string, Json>> {
  const sum = (of: (region: RegionInfo) => bigint): bigint => regions.reduce((total, region) => total + of(region), 0n);
  const engineOf = (id: number): string =>
    basic.getStore(id)?.meta.labels.find(({ key }) => key === "engine")?.value ?? "tikv";
  const isWanted = (id: number): boolean => engine === "" || engineOf(id) === engine;
  const leader = ({ leader }: RegionInfo): readonly number[] =>
    leader === undefined || !isWanted(leader.storeId) ? [] : [leader.storeId];
  const peers = ({ meta }: RegionInfo): readonly number[] => meta.peers.map(({ storeId }) => storeId).filter(isWanted);
  const size = ({ stats }: RegionInfo): bigint => stats.approximateSizeMiB;
  const keys = ({ stats }: RegionInfo): bigint => stats.approximateKeys;
  const ids = new Set(regions.flatMap(peers));
  return {
    count: regions.length,
    empty_count: regions.filter(({ stats }) => stats.approximateSizeMiB <= 1n).length,
    storage_size: sum(size),
    user_storage_size: 0,
    storage_keys: sum(keys),
    store_leader_count: perStore(regions, leader, () => 1n),
    store_peer_count: perStore(regions, peers, () => 1n),
    store_leader_size: perStore(regions, leader, size),
    store_leader_keys: perStore(regions, leader, keys),
    store_peer_size: perStore(regions, peers, size),
    store_peer_keys: perStore(regions, peers, keys),
    store_engine: Object.fromEntries([...ids].map((id) => [`${id}`, engineOf(id)])),
  };
}

function showRegions(regions: readonly RegionInfo[]): Json {
  return { count: regions.length, regions: regions.map(regionJson) };
}

/** Returns the limit in a query, which as in PD may be negative, or the answer to a bad one. */
function limitOf({ query }: RouteRequest): number | Answer {
  const text = query.get("limit") || `${REGIONS_DEFAULT}`;
  if (!/^-?\d{1,9}$/.test(text)) return fail(400, `invalid limit ${JSON.stringify(text)}`);
  return Math.min(Number(text), REGIONS_MAX);
}

/** Shows the regions that have reached the limits of their leader's store, or of another if that one is silent. */
async function oversized({ cluster, stores }: HttpDeps): Promise<Answer> {
  const asked = cluster.basic.getStores().filter(({ meta }) => !isRemoved(meta) && meta.statusAddress !== "");
  const answers = asked.map(async ({ meta }) => [meta.id, await stores.regionMax(meta.statusAddress)] as const);
  const limits = new Map(await Promise.all(answers));
  const fallback = [...limits.values()].find((max) => max !== undefined);
  if (fallback === undefined) {
    return fail(
      503,
      "no store has reported its coprocessor.region-max-size; check that PD reaches the stores' status ports",
    );
  }
  const found = allRegions(cluster).filter((region) => {
    const { leader, stats } = region;
    const openMiB = openRegionMaxMiB(cluster.coordinator.operators.context, region);
    if (openMiB > 0) return stats.approximateSizeMiB >= openMiB;
    const max = limits.get(leader?.storeId ?? 0) ?? fallback;
    return Number(stats.approximateSizeMiB) * MIB >= max.sizeBytes || stats.approximateKeys >= max.keys;
  });
  return ok(showRegions(found));
}

/** Shows the regions with the raw keys of a keyspace, and then those with its transactional keys. */
async function ofKeyspace({ cluster, keyspaces }: HttpDeps, request: RouteRequest): Promise<Answer> {
  const [text = ""] = request.args;
  if (!/^\d{1,10}$/.test(text)) return badId(text);
  const keyspace = await keyspaces.find(Number(text));
  if (!keyspace.ok) return fail(400, keyspace.error);
  const given = limitOf(request);
  if (typeof given !== "number") return given;
  const limit = Math.max(given, 0);
  const found = (["raw", "txn"] as const).flatMap((mode) => {
    const { end, start } = prefixedRange(keyspacePrefix(mode, keyspace.value.id), EMPTY_BYTES);
    return cluster.basic.scanRegions(encodeBytes(start), encodeBytes(end), limit) as RegionInfo[];
  });
  // One region may hold keys of both kinds.
  return ok(showRegions([...new Set(found)].slice(0, limit || undefined)));
}

/** Returns whether a region's replicas are where the placement rules want them. */
function isFit({ cluster, placement }: HttpDeps, region: RegionInfo): boolean {
  const rules = rangeOf(placement.rules.ranges, region.meta.startKey)?.applied ?? [];
  return isPlaced(fitRegion(cluster.coordinator.operators.context, region, rules));
}

/** Has the checkers look at the first regions of each range at once, as after a new rule. */
function accelerate({ cluster }: HttpDeps, query: URLSearchParams, ranges: readonly unknown[]): Answer {
  const text = query.get("limit") || `${ACCELERATED_DEFAULT}`;
  if (!/^\d{1,9}$/.test(text)) return fail(400, `invalid limit ${JSON.stringify(text)}`);
  const limit = Math.min(Number(text) || REGIONS_MAX, REGIONS_MAX);
  const ids: number[] = [];
  for (const range of ranges) {
    const [start, end] = ["start_key", "end_key"].map((name) => {
      const hex = isJsonObject(range) ? range[name] : undefined;
      return typeof hex === "string" ? keyOfHex(hex) : undefined;
    });
    if (start === undefined || end === undefined)
      return fail(400, "each range needs start_key and end_key, as hex strings");
    // The patrol finds the regions beyond the bound in its next round.
    if (ids.length >= REGIONS_MAX) continue;
    for (const { meta } of cluster.basic.scanRegions(start, end, limit) as RegionInfo[]) ids.push(meta.id);
  }
  for (const id of ids) cluster.coordinator.accelerate(id);
  return ok(`Accelerate regions scheduling: ${ids.length} regions are checked now.`);
}

export const REGION_ROUTES: Routes = bootstrapped({
  "POST regions/accelerate-schedule": (deps, { body, query }) => accelerate(deps, query, [body]),
  "POST regions/accelerate-schedule/batch": {
    json: (deps, { query }, ranges) =>
      Array.isArray(ranges) ? accelerate(deps, query, ranges) : fail(400, "the body must be a JSON list of ranges"),
  },
  "GET regions/check/{}": ({ cluster }, { args: [name = ""] }) => {
    const check = Object.hasOwn(REGION_CHECKS, name) ? REGION_CHECKS[name] : undefined;
    if (check === undefined) return fail(404, `no such check of regions: ${name}`);
    const found = allRegions(cluster).filter((region) => check(region, cluster));
    return ok(showRegions(found));
  },
  // A size is nothing that a region lacks, so these two are no REGION_CHECKS, which the metrics count.
  "GET regions/check/oversized-region": oversized,
  "GET regions/check/undersized-region": ({ cluster }) =>
    ok(showRegions(allRegions(cluster).filter((region) => isUndersized(region, cluster.config)))),
  "GET regions/keyspace/id/{}": ofKeyspace,
  "GET regions/key": ({ cluster }, request) => {
    const [start, end] = [queryKey(request, "key"), queryKey(request, "end_key")];
    if (start === undefined || end === undefined) return fail(400, "invalid key");
    const limit = limitOf(request);
    if (typeof limit !== "number") return limit;
    if (limit === 0) return ok(showRegions([]));
    // As in PD, a negative limit means all.
    return ok(showRegions(cluster.basic.scanRegions(start, end, Math.max(limit, 0)) as RegionInfo[]));
  },
  "GET regions/count": ({ cluster }) => ok({ count: cluster.basic.regionCount, regions: null }),
  "GET regions/sibling/{}": ({ cluster }, { args: [text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const region = cluster.basic.getRegion(id);
    if (region === undefined) return noRegion(text);
    const { endKey, startKey } = region.meta;
    const { tree } = cluster.basic;
    const left = startKey.length === 0 ? undefined : tree.searchPrev(startKey);
    const right = endKey.length === 0 ? undefined : tree.search(endKey);
    return ok(showRegions([left, right].flatMap((found) => found ?? [])));
  },
  "GET regions/replicated": (deps, { query }) => {
    const [start, end] = ["startKey", "endKey"].map((name) => {
      const text = query.get(name);
      return text === null ? undefined : keyOfHex(text);
    });
    if (start === undefined || end === undefined) return fail(400, "startKey and endKey must be hex");
    const regions = deps.cluster.basic.scanRegions(start, end, 0) as RegionInfo[];
    return ok(regions.every((region) => isFit(deps, region)) ? "REPLICATED" : "INPROGRESS");
  },
  "GET stats/region": ({ cluster }, request) => {
    const [start, end] = [queryKey(request, "start_key"), queryKey(request, "end_key")];
    if (start === undefined || end === undefined) return fail(400, "invalid key");
    const regions = cluster.basic.scanRegions(start, end, 0) as RegionInfo[];
    if (request.query.has("count")) return ok({ ...figures(cluster, [], ""), count: regions.length });
    return ok(figures(cluster, regions, request.query.get("engine") ?? ""));
  },
});
