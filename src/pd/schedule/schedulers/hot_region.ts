/**
 * balance-hot-region: spreads the load of regions that are read or written much. It moves leaders, which costs
 * little. It copies a replica only off a store that is overloaded, when no leader can move instead, and only once
 * for a region. A move is made only if the busy store clearly gets less to do and no store as much as it had.
 * A single region that keeps its store busy is split (spread.ts). PURE.
 * Source: pd schedulers/hot_region.go, which ranks moves by more dimensions.
 */
import type { JsonObject } from "../../../base/index.js";
import { type Id, isLeaving, type StoreInfo } from "../../core/index.js";
import type { Built } from "../builder.js";
import { transferLeaderOperator } from "../create_operator.js";
import { regionSource, regionTarget } from "../filters.js";
import { FLOWS, type Flow } from "../hot_regions.js";
import type { Operator } from "../operator.js";
import { fitsConstraints, isReplicated, leaderRank } from "../replica_constraints.js";
import { type Duty, HotLoads, type RegionLoad } from "./hot_loads.js";
import { healthyFollowers, isFree } from "./leaders_off.js";
import type { ScheduleContext, Scheduler } from "./scheduler.js";
import { unknownSetting, wrongNumber, wrongSetting } from "./settings.js";
import { LoadSpreader } from "./spread.js";

const NAME = "balance-hot-region-scheduler";
/** A region rests after its leader moved, so that reports show what the move came to. */
const REST_MS = 3 * 60_000;
/** Regions of a busy store that are tried, the hottest first. */
const TRIED = 32;

export class BalanceHotRegion implements Scheduler {
  readonly name = NAME;
  readonly kind = "hot-region";
  /** How much of its load the busiest of both stores has after a move, at most. */
  private decrease = 0.95;
  /** How far above the mean a store is busy. */
  private tolerance = 1.05;
  private forbidden: Flow | "none" = "none";
  /**
   * The regions that were copied for their load since the cluster has had these stores. Loads never stop changing,
   * so no margin could bring copying to an end; this does.
   */
  private copied = { stores: "", regions: new Set<Id>() };
  private readonly spreader = new LoadSpreader();

  settings(): JsonObject {
    return {
      "great-dec-ratio": this.decrease,
      "src-tolerance-ratio": this.tolerance,
      "forbid-rw-type": this.forbidden,
    };
  }

  configure(given: JsonObject): string | undefined {
    const wrong =
      unknownSetting(given, Object.keys(this.settings())) ??
      wrongNumber(given, "great-dec-ratio", { least: 0, most: 1 }, false) ??
      wrongNumber(given, "src-tolerance-ratio", { least: 1, most: 100 }, false);
    if (wrong !== undefined) return wrong;
    const { "forbid-rw-type": forbidden = this.forbidden } = given;
    const known = ([...FLOWS, "none"] as const).find((flow) => flow === forbidden);
    if (known === undefined) return wrongSetting("forbid-rw-type", forbidden, "read, write or none");
    this.forbidden = known;
    this.decrease = Number(given["great-dec-ratio"] ?? this.decrease);
    this.tolerance = Number(given["src-tolerance-ratio"] ?? this.tolerance);
    return undefined;
  }

  schedule(context: ScheduleContext): Operator[] {
    context.metrics.scheduler(NAME, "schedule");
    this.forgetCopies(context);
    const flows = FLOWS.filter((flow) => flow !== this.forbidden);
    const loads = new HotLoads(context, flows);
    const operator =
      this.spreader.schedule(context) ??
      this.moveLeader(context, loads) ??
      this.movePeer(context, loads, "leader") ??
      this.movePeer(context, loads, "peer");
    context.metrics.scheduler(NAME, operator === undefined ? "skip" : "new-operator");
    return operator === undefined ? [] : [operator];
  }

  private forgetCopies({ cluster: { basic } }: ScheduleContext): void {
    const stores = basic
      .getStores()
      .flatMap(({ meta }) => (isLeaving(meta) ? [] : meta.id))
      .join();
    if (stores !== this.copied.stores) this.copied = { stores, regions: new Set() };
    for (const id of this.copied.regions) if (basic.getRegion(id) === undefined) this.copied.regions.delete(id);
  }

  /** Gives a hot region of a busy leader to the follower with least to do. */
  private moveLeader(context: ScheduleContext, loads: HotLoads): Operator | undefined {
    return firstMove(context, loads, "leader", loads.above("leader", this.tolerance), (load, from) => {
      const { flow, region } = load;
      const fit = healthyFollowers(context, region).filter((id) => {
        const store = context.cluster.basic.getStore(id);
        return store !== undefined && leaderRank(context, region, store) === 0;
      });
      const [to] = this.better(loads, "leader", load, from, fit);
      if (to === undefined) return undefined;
      return transferLeaderOperator(context, region, to, { desc: `transfer-hot-${flow}-leader`, kind: "hot-region" });
    });
  }

  /** Moves a replica of a hot region off a store that is overloaded in `duty`. */
  private movePeer(context: ScheduleContext, loads: HotLoads, duty: Duty): Operator | undefined {
    const { basic } = context.cluster;
    const targets = basic.getStores().flatMap((store) => (regionTarget(context, store) ? [] : [store.meta.id]));
    const sources = loads.above(duty, this.tolerance).filter((id) => loads.isOverloaded(id, duty));
    const storeOf = (id: Id): StoreInfo => basic.getStore(id) as StoreInfo;
    const operator = firstMove(context, loads, duty, sources, (load, from) => {
      const { flow, region } = load;
      if (this.copied.regions.has(region.meta.id)) return undefined;
      if (regionSource(context, storeOf(from)) !== undefined || !isReplicated(context, region)) return undefined;
      const to = this.better(loads, duty, load, from, targets).find(
        (id) => loads.admits(region, from, id) && fitsConstraints(context, region, storeOf(from), storeOf(id)),
      );
      if (to === undefined) return undefined;
      return loads.move(region, from, to, { desc: `move-hot-${flow}-${duty}`, kind: "hot-region" });
    });
    if (operator !== undefined) this.copied.regions.add(operator.regionId);
    return operator;
  }

  /** Returns the stores that would have clearly less to do than `from` has now, the idlest first. */
  private better(loads: HotLoads, duty: Duty, { weight }: RegionLoad, from: Id, stores: readonly Id[]): Id[] {
    const load = (id: Id): number => loads.of(id, duty);
    // Reports of both stores vary, so each gets a margin. With one, light regions would go back and forth.
    const fit = stores.filter((id) => (load(id) + weight[duty]) * this.tolerance <= load(from) * this.decrease);
    return fit.sort((a, b) => load(a) - load(b));
  }
}

/** Returns the first operator that `make` finds for the hot regions of `sources`. */
function firstMove(
  context: ScheduleContext,
  loads: HotLoads,
  duty: Duty,
  sources: readonly Id[],
  make: (load: RegionLoad, from: Id) => Built | undefined,
): Operator | undefined {
  for (const from of sources) {
    for (const load of loads.on(from, duty).slice(0, TRIED)) {
      const built = isReady(context, load) ? make(load, from) : undefined;
      if (built?.ok) return built.value;
    }
  }
  return undefined;
}

/** Returns whether a region is hot for long enough, and free to move. */
function isReady(context: ScheduleContext, { hot, region }: RegionLoad): boolean {
  const { config } = context.cluster;
  return (
    hot.degree >= config.hotRegionCacheHitsThreshold &&
    context.cluster.nowMs() - hot.ledSinceMs >= REST_MS &&
    context.operators.get(region.meta.id) === undefined &&
    isFree(context, region)
  );
}
