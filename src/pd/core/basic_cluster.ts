/**
 * The stores and regions of a cluster in memory, and the rules by which reports change them.
 * PURE: a report returns what to persist; the driver (server/cluster.ts) does it.
 * Source: pd pkg/core/region.go check, pkg/core/region.go GenerateRegionGuideFunc.
 */
import { assert, compareBytes, type Prng } from "../../base/index.js";
import { coversRange, equalPeers, equalRange, type Region } from "../../format/region/index.js";
import { type RegionInfo, regionText } from "./region_info.js";
import { RegionTree } from "./region_tree.js";
import { EQUAL_WEIGHT, type StoreWeight } from "./score.js";
import { isRemoved, type StoreInfo } from "./store_info.js";
import { type RegionRole, RegionsByStore, type StoreLoad } from "./store_regions.js";

/** What a region report did. Refused reports (stale, or an empty range) change nothing. */
export type RegionOutcome =
  | { readonly kind: "stale" | "invalid"; readonly message: string }
  | {
      readonly kind: "ok";
      /** The metadata is new and must be saved. */
      readonly save: boolean;
      /**
       * The metadata, the leader, or which peers are down or pending changed: check the region
       * soon.
       */
      readonly changed: boolean;
      /** The region is new or lost a part: it came out of a split. */
      readonly isSplit: boolean;
      /** Regions that this one replaced; they must be deleted from storage. */
      readonly evicted: readonly RegionInfo[];
    };

/** A range of keys with no region in it. */
export interface RangeHole {
  readonly message: string;
}

export class BasicCluster {
  readonly tree = new RegionTree();
  /** The stores that leave without a replacement, and since when this PD knows that (monotonic). */
  readonly shrinking = new Map<number, number>();
  private readonly regions = new Map<number, RegionInfo>();
  private readonly stores = new Map<number, StoreInfo>();
  private readonly byStore = new RegionsByStore();
  private readonly weights = new Map<number, StoreWeight>();
  /** Regions without a known leader: none was reported since the start. */
  private leaderless = 0;
  private sizeMiB = 0;

  getStore(id: number): StoreInfo | undefined {
    return this.stores.get(id);
  }

  /** Returns all stores by ascending id. */
  getStores(): StoreInfo[] {
    return [...this.stores.values()].sort((a, b) => (a.meta.id < b.meta.id ? -1 : 1));
  }

  get storeCount(): number {
    return this.stores.size;
  }

  putStore(store: StoreInfo): void {
    const known = this.stores.get(store.meta.id);
    const wasRemoved = known !== undefined && isRemoved(known.meta);
    assert(!wasRemoved || isRemoved(store.meta), "a tombstone never comes back as a store");
    this.stores.set(store.meta.id, store);
  }

  getRegion(id: number): RegionInfo | undefined {
    return this.regions.get(id);
  }

  get regionCount(): number {
    return this.regions.size;
  }

  /** How many regions have no known leader. */
  get leaderlessCount(): number {
    return this.leaderless;
  }

  /** Mean size of a region in MiB, at least 1. */
  get averageRegionSizeMiB(): number {
    return this.regions.size === 0 ? 1 : Math.max(1, this.sizeMiB / this.regions.size);
  }

  /** Returns what store `id` holds; zeros for one without regions. */
  storeLoad(id: number): StoreLoad {
    return this.byStore.load(id);
  }

  /** Returns how much a store should hold compared with others. */
  storeWeight(id: number): StoreWeight {
    return this.weights.get(id) ?? EQUAL_WEIGHT;
  }

  setStoreWeight(id: number, weight: StoreWeight): void {
    this.weights.set(id, weight);
  }

  /** Returns up to `count` different regions of a store by its role in them, picked at random. */
  sampleRegions(storeId: number, role: RegionRole, prng: Prng, count: number): RegionInfo[] {
    return this.byStore.sample(storeId, role, prng, count).map((id) => this.regions.get(id) as RegionInfo);
  }

  /** Forgets a store that is gone for good. */
  removeStore(id: number): void {
    this.stores.delete(id);
    this.weights.delete(id);
  }

  /**
   * Adds a region that was loaded or reported. It is stale if an overlapping region has a higher
   * version, or if the same region is known with a higher version or conf_ver, or with a higher
   * term than the report's (if that has one). Regions that a newer one overlaps are evicted.
   *
   * A region with epoch 1/1 that is not the whole key space was recreated by unsafe recovery and is
   * never stale.
   */
  putRegion(region: RegionInfo): RegionOutcome {
    const origin = this.regions.get(region.meta.id);
    const { startKey, endKey } = region.meta;
    if (endKey.length > 0 && compareBytes(startKey, endKey) >= 0) {
      return { kind: "invalid", message: `invalid region range: ${regionText(region.meta)}` };
    }
    const isMoved = origin === undefined || !equalRange(origin.meta, region.meta);
    const overlaps = isMoved ? this.tree.overlaps(startKey, endKey) : [];
    const newer = staleAgainst(region, origin, overlaps);
    if (newer !== undefined) {
      const message = `region is stale: region ${regionText(region.meta)} origin ${regionText(newer.meta)}`;
      return { kind: "stale", message };
    }
    const save = isMoved || needsSave(region, origin);
    const isSplit = isMoved && !(origin !== undefined && coversRange(region.meta, origin.meta));
    const changed = save || healthChanged(region, origin);
    if (origin !== undefined) this.drop(origin);
    const evicted = overlaps.filter((old) => old.meta.id !== region.meta.id);
    for (const old of evicted) this.drop(old);
    this.tree.set(region);
    this.regions.set(region.meta.id, region);
    this.count(region, 1);
    assert(this.tree.size === this.regions.size, "each region id has one range, and each range one id");
    return { kind: "ok", save, changed, isSplit, evicted };
  }

  /**
   * Returns the regions that touch `[start, end)` in order, at most `limit` (<= 0: all).
   * With `mustCover`, a hole in the range is an error instead.
   */
  scanRegions(start: Uint8Array, end: Uint8Array, limit: number, mustCover = false): RegionInfo[] | RangeHole {
    const found: RegionInfo[] = [];
    let covered = start;
    let hole = false;
    this.tree.scan(start, end, (region) => {
      if (limit > 0 && found.length >= limit) return false;
      hole ||= compareBytes(region.meta.startKey, covered) > 0;
      if (mustCover && hole) return false;
      covered = region.meta.endKey;
      found.push(region);
      return true;
    });
    if (!mustCover) return found;
    const full = limit > 0 && found.length >= limit;
    const reachesInfinity = found.length > 0 && covered.length === 0;
    const short = end.length === 0 ? !reachesInfinity : !reachesEnd(covered, end, reachesInfinity);
    if (hole || (!full && short)) {
      return { message: "key range found a hole region: regions do not contain all key range" };
    }
    return found;
  }

  private drop(region: RegionInfo): void {
    const wasThere = this.tree.remove(region);
    assert(wasThere, "a known region is in the tree under its own id and range");
    this.regions.delete(region.meta.id);
    this.count(region, -1);
  }

  private count(region: RegionInfo, sign: 1 | -1): void {
    if (sign === 1) this.byStore.add(region);
    else this.byStore.remove(region);
    if (region.leader === undefined) this.leaderless += sign;
    assert(this.leaderless >= 0, "only a region that was counted is taken off the counts");
    this.sizeMiB += Number(region.stats.approximateSizeMiB) * sign;
  }
}

function reachesEnd(covered: Uint8Array, end: Uint8Array, infinity: boolean): boolean {
  return infinity || compareBytes(covered, end) >= 0;
}

function isRecreated(meta: Region): boolean {
  const whole = meta.startKey.length === 0 && meta.endKey.length === 0;
  return meta.version === 1 && meta.confVer === 1 && !whole;
}

/** Returns the known region that makes `region` stale, if one does. */
function staleAgainst(
  region: RegionInfo,
  origin: RegionInfo | undefined,
  overlaps: readonly RegionInfo[],
): RegionInfo | undefined {
  const { meta, stats } = region;
  if (isRecreated(meta)) return undefined;
  for (const other of overlaps) if (meta.version < other.meta.version) return other;
  if (origin === undefined) return undefined;
  const termBehind = stats.term > 0n && stats.term < origin.stats.term;
  const behind = meta.version < origin.meta.version || meta.confVer < origin.meta.confVer;
  return termBehind || behind ? origin : undefined;
}

/** Returns whether the report of a region with the same range changes what storage holds. */
function needsSave(region: RegionInfo, origin: RegionInfo): boolean {
  const [now, before] = [region.meta, origin.meta];
  return (
    now.version > before.version ||
    now.confVer > before.confVer ||
    !equalPeers(now.peers, before.peers) ||
    now.isInFlashback !== before.isInFlashback
  );
}

function healthChanged(region: RegionInfo, origin: RegionInfo): boolean {
  const downPeers = region.downPeers.map(({ peer }) => peer);
  return (
    region.leader?.id !== origin.leader?.id ||
    !equalPeers(region.pendingPeers, origin.pendingPeers) ||
    !equalPeers(
      downPeers,
      origin.downPeers.map(({ peer }) => peer),
    )
  );
}
