/** Chooses, orders and pages regions for the dashboard. PURE. */
import { compareBytes, concatBytes, toHex } from "../../base/index.js";
import { DEFAULT_KEYSPACE_ID, inKeyspace, keyspacePrefix, wireKeyOf } from "../../format/codec/index.js";
import { PEER_ROLE_NAMES } from "../../format/region/index.js";
import type { PdView, RegionInfo } from "../index.js";
import { type Liveness, outageOf } from "./availability.js";
import { withKeyNames } from "./key_names.js";
import { typedKey } from "./typed_keys.js";
import type { RegionJson, RegionsJson } from "./web/types.js";

export const PAGE_MAX = 200;

export type RegionSort = "key" | "size" | "read" | "written";

export interface RegionQuery {
  readonly order: RegionSort;
  readonly from: number;
  readonly count: number;
  readonly store: number | undefined;
  /** The name of a problem, or "any". */
  readonly problem: string;
  /** An id, or a key as text, 0x… hex or an array: the region that holds it. */
  readonly find: string;
}

const AMOUNTS: Readonly<Record<Exclude<RegionSort, "key">, (region: RegionInfo) => number>> = {
  size: ({ stats }) => Number(stats.approximateSizeMiB),
  read: ({ stats }) => Number(stats.bytesRead),
  written: ({ stats }) => Number(stats.bytesWritten),
};

/** Where Regions lie in keyspaces, a text or an array stands for both keys of the default one. */
function keysOf(text: string, view: PdView): Uint8Array[] {
  const key = typedKey(text);
  const isInKeyspace = ({ meta }: RegionInfo) => inKeyspace(wireKeyOf(meta.startKey)) !== undefined;
  if (text === "" || text.startsWith("0x") || !view.regions().some(isInKeyspace)) return [key];
  const kinds = ["raw", "txn"] as const;
  return kinds.map((kind) => concatBytes(keyspacePrefix(kind, DEFAULT_KEYSPACE_ID), key));
}

/** Returns the names of what is wrong with a region, the worst first. */
function problemsOf(view: PdView, liveness: Liveness, region: RegionInfo): readonly string[] {
  const outage = outageOf(region, liveness);
  return [...(outage === undefined ? [] : [outage]), ...view.problemsOf(region)];
}

function regionJson(view: PdView, liveness: Liveness, region: RegionInfo): RegionJson {
  const { downPeers, leader, meta, pendingPeers, stats } = region;
  const isLed = outageOf(region, liveness) === undefined;
  return {
    id: meta.id,
    start: toHex(wireKeyOf(meta.startKey)),
    end: toHex(wireKeyOf(meta.endKey)),
    version: meta.version,
    confVer: meta.confVer,
    sizeMiB: Number(stats.approximateSizeMiB),
    keys: Number(stats.approximateKeys),
    readBytes: Number(stats.bytesRead),
    writtenBytes: Number(stats.bytesWritten),
    problems: problemsOf(view, liveness, region),
    peers: meta.peers.map((peer) => ({
      id: peer.id,
      store: peer.storeId,
      role: PEER_ROLE_NAMES[peer.role],
      isLeader: isLed && peer.id === leader?.id,
      isDown: !liveness.live.has(peer.storeId) || downPeers.some((down) => down.peer.id === peer.id),
      isPending: pendingPeers.some(({ id }) => id === peer.id),
    })),
  };
}

function holds({ meta }: RegionInfo, key: Uint8Array): boolean {
  const end = wireKeyOf(meta.endKey);
  const isBefore = end.length === 0 || compareBytes(key, end) < 0;
  return isBefore && compareBytes(wireKeyOf(meta.startKey), key) <= 0;
}

/** Returns whether a region fits the request. */
function filterOf({ find, problem, store }: RegionQuery, view: PdView, liveness: Liveness) {
  const keys = keysOf(find, view);
  const isId = view.regions().some(({ meta }) => String(meta.id) === find);
  return (region: RegionInfo): boolean => {
    const { meta } = region;
    if (store !== undefined && !meta.peers.some(({ storeId }) => storeId === store)) return false;
    const isFound = isId ? String(meta.id) === find : find === "" || keys.some((key) => holds(region, key));
    if (!isFound) return false;
    if (problem === "") return true;
    const problems = problemsOf(view, liveness, region);
    return problem === "any" ? problems.length > 0 : problems.includes(problem);
  };
}

/** Returns one page of the regions that fit. */
export function regionsPage(view: PdView, liveness: Liveness, query: RegionQuery): RegionsJson {
  const found = view.regions().filter(filterOf(query, view, liveness));
  if (query.order !== "key") {
    const amount = AMOUNTS[query.order];
    found.sort((a, b) => amount(b) - amount(a));
  }
  const page = found.slice(query.from, query.from + Math.min(query.count, PAGE_MAX));
  const regions = page.map((region) => regionJson(view, liveness, region));
  const boundaries = regions.flatMap(({ end, start }) => [start, end]);
  return withKeyNames({ total: found.length, regions }, boundaries);
}
