/** PD's HTTP API: cluster, stores and regions as they are. */
import type { PeerInfo } from "../../../format/region/index.js";
import { isRemoved, learners, parseId, type RegionInfo, STORE_STATE, type StoreInfo } from "../../core/index.js";
import { PD_VERSION } from "../options.js";
import { NO_REGION_JSON, regionJson, storeJson } from "./answers.js";
import type { Json } from "./json.js";
import { allRegions } from "./regions.js";
import { badId, bootstrapped, fail, type HttpDeps, noStore, ok, parseKey, type Routes } from "./route.js";

export function showStore({ cluster, monotonicMs }: HttpDeps, store: StoreInfo): Json {
  const { id } = store.meta;
  const { basic, config } = cluster;
  return storeJson(store, basic.storeLoad(id), basic.storeWeight(id), monotonicMs(), config);
}

function showRegions(regions: readonly RegionInfo[]): Json {
  return { count: regions.length, regions: regions.map(regionJson) };
}

const CLUSTER: Routes = {
  "GET ping": () => ok(""),
  "GET config/cluster-version": () => ok(PD_VERSION),
  "GET version": () => ok({ version: PD_VERSION, build_time: "", hash: "", branch: "" }),
  "GET status": ({ startedSeconds }) =>
    ok({
      build_ts: "",
      version: PD_VERSION,
      git_hash: "",
      start_timestamp: startedSeconds,
      kernel_type: "Classic",
    }),
  "GET cluster": ({ cluster }) => ok({ id: cluster.id, max_peer_count: cluster.clusterMeta.maxPeerCount }),
  "GET cluster/status": ({ cluster }) => {
    const bootstrapMs = cluster.raftBootstrapTimeMs;
    return ok({
      raft_bootstrap_time: new Date(bootstrapMs).toISOString(),
      is_initialized: cluster.bootstrapped,
      replication_status: "",
    });
  },
};

/** How often stores report what they have resolved; PD shows it as its own interval. */
export const RESOLVED_INTERVAL = "1s";

const RESOLVED_TS: Routes = bootstrapped({
  "GET min-resolved-ts": ({ cluster, resolvedTs }, { query }) => {
    const scope = query.get("scope") ?? "";
    const all = cluster.basic.getStores().map(({ meta }) => meta.id);
    const wanted = scope === "" || scope === "cluster" ? all : scope.split(",").map(parseId);
    const ids = wanted.filter((id) => id !== undefined);
    if (ids.length < wanted.length) return badId(scope);
    const least = resolvedTs.least(scope === "" || scope === "cluster" ? undefined : ids);
    // Zero is PD's answer, and that of clients, to stores that report nothing.
    const isReported = resolvedTs.least() > 0n;
    return ok({
      is_real_time: isReported || undefined,
      min_resolved_ts: least,
      persist_interval: isReported ? RESOLVED_INTERVAL : "0s",
      stores_min_resolved_ts: scope === "" ? null : Object.fromEntries(ids.map((id) => [`${id}`, resolvedTs.of(id)])),
    });
  },
  "GET min-resolved-ts/{}": ({ resolvedTs }, { args: [text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const ts = resolvedTs.of(id);
    const interval = ts > 0n ? RESOLVED_INTERVAL : "0s";
    const rest = { persist_interval: interval, stores_min_resolved_ts: null };
    return ok({ is_real_time: ts > 0n || undefined, min_resolved_ts: ts, ...rest });
  },
});

const STORES: Routes = bootstrapped({
  "GET stores": (deps, { query }) => {
    const states = query.getAll("state");
    if (states.some((state) => !/^[012]$/.test(state))) {
      return fail(400, `unknown StoreState: ${states.join(",")}`);
    }
    const shown = deps.cluster.basic.getStores().filter(({ meta }) => {
      if (states.length > 0) return states.includes(String(meta.state));
      return meta.state !== STORE_STATE.tombstone && !isRemoved(meta);
    });
    return ok({ count: shown.length, stores: shown.map((store) => showStore(deps, store)) });
  },
  "GET store/{}": (deps, { args: [text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const store = deps.cluster.basic.getStore(id);
    return store === undefined ? noStore(text) : ok(showStore(deps, store));
  },
});

/** Peers of a region by what pd-ctl asks for. */
const PEERS_OF: Readonly<Record<string, (region: RegionInfo) => readonly PeerInfo[]>> = {
  all: ({ meta }) => meta.peers,
  leader: ({ leader }) => (leader === undefined ? [] : [leader]),
  learner: ({ meta }) => learners(meta),
  pending: ({ pendingPeers }) => pendingPeers,
};

const REGIONS: Routes = bootstrapped({
  "GET regions": ({ cluster }) => {
    return ok(showRegions(allRegions(cluster)));
  },
  "GET region/id/{}": ({ cluster }, { args: [text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const region = cluster.basic.getRegion(id);
    return ok(region === undefined ? NO_REGION_JSON : regionJson(region));
  },
  "GET region/key/{}": ({ cluster }, { args: [text = ""], query }) => {
    const key = parseKey(text, query.get("format"));
    if (key === undefined) return fail(400, `invalid key ${JSON.stringify(text)}`);
    const region = cluster.basic.tree.search(key);
    return ok(region === undefined ? NO_REGION_JSON : regionJson(region));
  },
  "GET regions/store/{}": ({ cluster }, { args: [text = ""], query }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const type = query.get("type") || "all";
    const peersOf = Object.hasOwn(PEERS_OF, type) ? PEERS_OF[type] : undefined;
    if (peersOf === undefined) return fail(400, `unknown type ${type}`);
    const isThere = (region: RegionInfo): boolean => peersOf(region).some(({ storeId }) => storeId === id);
    return ok(showRegions(allRegions(cluster).filter(isThere)));
  },
});

export const READ_ROUTES: Routes = { ...CLUSTER, ...RESOLVED_TS, ...STORES, ...REGIONS };
