/**
 * Splits a region by load. A busy store offers keys that few calls span (src/store/storage/flow/load_watch.ts). If
 * other stores are idle, the region is cut into one part for each of them to lead, and one that stays. PURE.
 *
 * This ends when no store is busy or none is idle. checkers/rejoin.ts undoes it when the load has gone.
 */
import { compareBytes, equalBytes, keyInRange } from "../../../base/index.js";
import type { LoadCut, LoadOffer } from "../../../format/region/index.js";
import type { Id, RegionInfo, StoreInfo } from "../../core/index.js";
import { movePeerOperator, splitRegionOperator, transferLeaderOperator } from "../create_operator.js";
import { leaderSource, regionTarget, welcomesLeaders } from "../filters.js";
import type { Operator } from "../operator.js";
import { fitsConstraints, isReplicated, leaderRank } from "../replica_constraints.js";
import { healthyFollowers } from "./leaders_off.js";
import { isSettled, type ScheduleContext } from "./scheduler.js";

/** A store is idle up to this pressure. Above it, the smaller batches of a split would eat the gain. */
const IDLE_PRESSURE = 0.6;
const PARTS_MAX = 4;
/** Of the region's load. */
const PART_SHARE_MIN = 0.1;
/** For so long a part may wait for its move, and its stores' reports may not show it yet. */
const SETTLE_MS = 30_000;

/** A part of a split, and the store that is to lead it. */
interface Part {
  readonly startKey: Uint8Array;
  readonly endKey: Uint8Array;
  readonly from: Id;
  readonly to: Id;
  readonly untilMs: number;
}

/** Returns the cuts that come nearest to `count` equal parts. There may be fewer parts. */
function evenCuts({ cuts }: LoadOffer, { meta }: RegionInfo, count: number): LoadCut[] {
  const chosen: LoadCut[] = [];
  for (let part = 1; part < count; part++) {
    const { key: after = meta.startKey, share: before = 0 } = chosen.at(-1) ?? {};
    const miss = ({ share }: LoadCut): number => Math.abs(share - part / count);
    const [cut] = cuts
      .filter(({ key, share }) => share >= before + PART_SHARE_MIN && compareBytes(key, after) > 0)
      .filter(({ key }) => keyInRange(key, meta.startKey, meta.endKey))
      .sort((a, b) => miss(a) - miss(b));
    if (cut !== undefined) chosen.push(cut);
  }
  return chosen;
}

export class LoadSpreader {
  /** Bounded: a store is the target of one part at a time. */
  private parts: Part[] = [];

  schedule(context: ScheduleContext): Operator | undefined {
    const { basic, config } = context.cluster;
    this.parts = this.parts.filter(({ untilMs }) => context.cluster.nowMs() < untilMs);
    for (const part of this.parts) {
      const operator = move(context, part);
      if (operator !== undefined) return operator;
    }
    if (!config.enableTikvSplitRegion) return undefined;
    const free = basic
      .getStores()
      .filter(({ meta }) => !this.parts.some(({ from, to }) => [from, to].includes(meta.id)));
    for (const store of free) {
      const operator = this.split(context, store, free);
      if (operator !== undefined) return operator;
    }
    return undefined;
  }

  private split(context: ScheduleContext, source: StoreInfo, free: readonly StoreInfo[]): Operator | undefined {
    const offer = source.stats?.loopLoad?.offer;
    const region = offer && context.cluster.basic.getRegion(offer.regionId);
    if (offer === undefined || region?.meta.version !== offer.version) return undefined;
    const isLed = region.leader?.storeId === source.meta.id && leaderSource(context, source) === undefined;
    if (!isLed || !isSettled(context, region)) return undefined;
    const takers = idleTakers(context, region, source, free).slice(0, PARTS_MAX - 1);
    const cuts = evenCuts(offer, region, takers.length + 1);
    const keys = cuts.map(({ key }) => key);
    if (keys.length === 0) return undefined;
    const built = splitRegionOperator(context, region, keys, { desc: "split-for-load", kind: "split" });
    if (!built.ok) return undefined;
    const untilMs = context.cluster.nowMs() + SETTLE_MS;
    const { keysRead = 0, keysWritten = 0 } = source.stats?.flow ?? {};
    for (const [at, endKey] of keys.entries()) {
      const share = (cuts[at + 1]?.share ?? 1) - (cuts[at - 1]?.share ?? 0);
      context.hot.borders.note(endKey, (keysRead + keysWritten) * share);
      const [startKey, to] = [keys[at - 1] ?? region.meta.startKey, (takers[at] as StoreInfo).meta.id];
      this.parts.push({ startKey, endKey, from: source.meta.id, to, untilMs });
    }
    context.hot.presume(region.meta.id, context.cluster.nowMs());
    return built.value;
  }
}

/** Returns the idle stores that can lead a part, the idlest first: followers, or else those that take a copy. */
function idleTakers(
  context: ScheduleContext,
  region: RegionInfo,
  source: StoreInfo,
  stores: readonly StoreInfo[],
): StoreInfo[] {
  const pressureOf = ({ stats }: StoreInfo): number => stats?.loopLoad?.pressure ?? Infinity;
  const idle = stores
    .filter((store) => pressureOf(store) <= IDLE_PRESSURE && welcomesLeaders(context, store))
    .sort((a, b) => pressureOf(a) - pressureOf(b));
  const followers = healthyFollowers(context, region);
  const near = idle.filter((store) => followers.includes(store.meta.id) && leaderRank(context, region, store) === 0);
  if (near.length > 0 || !isReplicated(context, region)) return near;
  return idle.filter((to) => regionTarget(context, to) === undefined && fitsConstraints(context, region, source, to));
}

/** Returns the operator that gives a part to its store, once the split has made it. */
function move(context: ScheduleContext, part: Part): Operator | undefined {
  const { cluster, hot, operators } = context;
  const region = cluster.basic.tree.search(part.startKey);
  if (region === undefined || !equalBytes(region.meta.endKey, part.endKey)) return undefined;
  // Without a term, the leader is only expected.
  if (region.stats.term === 0n || region.leader?.storeId !== part.from) return undefined;
  if (operators.get(region.meta.id) !== undefined) return undefined;
  const info = { desc: "spread-load", kind: "hot-region" } as const;
  const hasPeer = region.meta.peers.some(({ storeId }) => storeId === part.to);
  if (hasPeer && !healthyFollowers(context, region).includes(part.to)) return undefined;
  const built = hasPeer
    ? transferLeaderOperator(context, region, part.to, info)
    : movePeerOperator(context, region, part.from, part.to, { ...info, leader: part.to });
  if (!built.ok) return undefined;
  hot.presume(region.meta.id, cluster.nowMs());
  return built.value;
}
