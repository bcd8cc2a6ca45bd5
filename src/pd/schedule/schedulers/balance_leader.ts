/**
 * balance-leader: moves leaders from the store with most to the one with fewest, counting in
 * operators under way. PURE. Source: pd pkg/schedule/schedulers/balance_leader.go.
 *
 * Regions that were split a moment ago neither move nor count (recent_splits.ts).
 *
 * Beyond PD, because no store may stay at 0 leaders: PD tolerates a difference of 10 leaders
 * however few there are, so in a small cluster a store may never lead anything. Here the tolerance
 * is a quarter of the mean, at least a half and at most PD's 5; and when no store that leads two
 * shares a region with the empty one, leaders move along a chain of stores that share regions.
 */
import type { JsonObject } from "../../../base/index.js";
import { leaderScore, type RegionInfo } from "../../core/index.js";
import { transferLeaderOperator } from "../create_operator.js";
import { leaderSource, welcomesLeaders } from "../filters.js";
import type { Influence } from "../influence.js";
import type { Operator } from "../operator.js";
import { leaderChain } from "./leader_chain.js";
import { followersOf, idleRegions, type LeaderRound } from "./leader_round.js";
import type { ScheduleContext, Scheduler } from "./scheduler.js";
import { ALL_KEYS, unknownSetting, wrongNumber } from "./settings.js";

const NAME = "balance-leader-scheduler";
/** Transfers of one round. Source: pd BalanceLeaderBatchSize, MaxBalanceLeaderBatchSize. */
const BATCH = 4;
const BATCH_BOUNDS = { least: 1, most: 100 };
/** Source: pd leaderTolerantSizeRatio. */
const TOLERANCE_MAX = 5;
const TOLERANCE_MIN = 0.5;
const TOLERANCE_SHARE = 0.25;

/** Returns how far a store may be from the mean on either side; `mean` is the leaders per store. */
export function leaderTolerance(mean: number, tolerantSizeRatio: number): number {
  if (tolerantSizeRatio > 0) return Math.max(TOLERANCE_MIN, tolerantSizeRatio);
  return Math.min(TOLERANCE_MAX, Math.max(TOLERANCE_MIN, mean * TOLERANCE_SHARE));
}

function startRound(context: ScheduleContext, influence: Influence): LeaderRound {
  const { basic, config } = context.cluster;
  const stores = basic.getStores();
  const resting = context.splits.leaders(basic, context.cluster.nowMs());
  const score = (storeId: number): number => {
    const leaders = basic.storeLoad(storeId).leaderCount - (resting.get(storeId) ?? 0);
    return leaders + influence.of(storeId).leaderCount;
  };
  const load = (storeId: number, delta = 0): number =>
    leaderScore(score(storeId), delta, basic.storeWeight(storeId).leader);
  const sources = stores.filter((store) => leaderSource(context, store) === undefined);
  const usable = stores.filter((store) => welcomesLeaders(context, store));
  const targets = new Map(usable.map((store) => [store.meta.id, store]));
  const total = sources.reduce((sum, { meta }) => sum + score(meta.id), 0);
  const mean = total / Math.max(1, targets.size);
  const tolerance = leaderTolerance(mean, config.tolerantSizeRatio);
  return { context, sources, targets, tolerance, used: new Set(), score, load };
}

/** Returns the load of a store as one that gives leaders. */
function loadToGive(round: LeaderRound, storeId: number): number {
  // A store that should hold little gives up its last leaders too.
  const weight = Math.min(1, round.context.cluster.basic.storeWeight(storeId).leader);
  return round.load(storeId, -round.tolerance * weight);
}

/** Returns the load of a store as one that takes leaders. */
function loadToTake(round: LeaderRound, storeId: number): number {
  return round.load(storeId, round.tolerance);
}

function shouldMove(round: LeaderRound, from: number, to: number): boolean {
  return loadToGive(round, from) > loadToTake(round, to);
}

function make(round: LeaderRound, region: RegionInfo, to: number): Operator | undefined {
  const { context } = round;
  const from = region.leader?.storeId ?? 0;
  const built = transferLeaderOperator(context, region, to, {
    desc: "balance-leader",
    kind: "leader",
    details: { sourceScore: String(round.score(from)), targetScore: String(round.score(to)) },
  });
  if (!built.ok) {
    context.metrics.scheduler(NAME, "create-operator-fail");
    return undefined;
  }
  return built.value;
}

/** From the stores with most leaders to whichever follower has fewest. */
function transferOut(round: LeaderRound): Operator | undefined {
  const order = [...round.sources].sort((a, b) => round.load(b.meta.id) - round.load(a.meta.id));
  const idlest = Math.min(...[...round.targets.keys()].map((id) => loadToTake(round, id)));
  for (const { meta } of order) {
    if (loadToGive(round, meta.id) <= idlest) continue;
    for (const region of idleRegions(round, meta.id, "leader")) {
      const [to] = followersOf(round, region);
      if (to === undefined || !shouldMove(round, meta.id, to)) continue;
      const operator = make(round, region, to);
      if (operator !== undefined) return operator;
    }
  }
  return undefined;
}

/** To the stores with fewest leaders from whichever leader of their regions has more. */
function transferIn(round: LeaderRound): Operator | undefined {
  const order = [...round.targets.keys()].sort((a, b) => round.load(a) - round.load(b));
  const busiest = Math.max(...round.sources.map(({ meta }) => loadToGive(round, meta.id)));
  for (const to of order) {
    if (loadToTake(round, to) >= busiest) continue;
    for (const region of idleRegions(round, to, "follower")) {
      const from = region.leader?.storeId;
      if (from === undefined || !followersOf(round, region).includes(to)) continue;
      if (!shouldMove(round, from, to)) continue;
      const operator = make(round, region, to);
      if (operator !== undefined) return operator;
    }
  }
  return undefined;
}

/** To a store without leaders, along a chain of stores if need be. */
function fillEmpty(round: LeaderRound): Operator | undefined {
  for (const [storeId] of round.targets) {
    const isLight = round.context.cluster.basic.storeWeight(storeId).leader < 1;
    if (round.score(storeId) > 0 || isLight) continue;
    const link = leaderChain(round, storeId);
    const operator = link === undefined ? undefined : make(round, link.region, link.to);
    if (operator !== undefined) return operator;
  }
  return undefined;
}

export class BalanceLeader implements Scheduler {
  readonly name = NAME;
  readonly kind = "leader";
  private batch = BATCH;

  settings(): JsonObject {
    return { ranges: ALL_KEYS, batch: this.batch };
  }

  configure(given: JsonObject): string | undefined {
    const wrong = unknownSetting(given, ["batch", "ranges"]) ?? wrongNumber(given, "batch", BATCH_BOUNDS);
    if (wrong === undefined && given.batch !== undefined) this.batch = Number(given.batch);
    return wrong;
  }

  schedule(context: ScheduleContext, influence: Influence): Operator[] {
    const round = startRound(context, influence);
    context.metrics.scheduler(NAME, "schedule");
    const operators: Operator[] = [];
    while (operators.length < this.batch) {
      const operator = transferOut(round) ?? transferIn(round) ?? fillEmpty(round);
      if (operator === undefined) break;
      operators.push(operator);
      round.used.add(operator.regionId);
      const region = context.cluster.basic.getRegion(operator.regionId);
      if (region !== undefined) influence.add(operator, region);
    }
    const event = operators.length > 0 ? "new-operator" : "no-store";
    context.metrics.scheduler(NAME, event);
    return operators;
  }
}
