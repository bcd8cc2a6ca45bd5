/**
 * balance-hot-region: spreads the load of regions that are read or written much. Where a leader is
 * changes who serves reads and writes; where replicas are changes who applies writes. A move is made
 * only if the busiest store clearly gets less to do and no store as much as it had. PURE.
 * Source: pd schedulers/hot_region.go, which ranks moves by more dimensions.
 */
import type { JsonObject } from "../../../base/index.js";
import { type Id, type StoreInfo, storeIds } from "../../core/index.js";
import type { Built } from "../builder.js";
import { movePeerOperator, transferLeaderOperator } from "../create_operator.js";
import { regionSource, regionTarget } from "../filters.js";
import { FLOWS, type Flow, type HotRegion } from "../hot_regions.js";
import type { Operator } from "../operator.js";
import { fitsConstraints, isReplicated, leaderRank } from "../replica_constraints.js";
import { healthyFollowers, isFree } from "./leaders_off.js";
import type { ScheduleContext, Scheduler } from "./scheduler.js";
import { unknownSetting, wrongNumber, wrongSetting } from "./settings.js";

const NAME = "balance-hot-region-scheduler";
/** A region rests after its leader moved, so that reports show what the move came to. */
const REST_MS = 3 * 60_000;
/** Regions of the busiest store that are tried, the hottest first. */
const TRIED = 32;

/** What a region adds to its stores: a share of all hot bytes plus one of all hot keys. */
interface Load {
  readonly hot: HotRegion;
  readonly share: number;
  /** Where its leader and replicas will be once the operators under way are done. */
  readonly leader: Id | undefined;
  readonly holders: readonly Id[];
}

interface Round {
  readonly context: ScheduleContext;
  readonly flow: Flow;
  readonly loads: readonly Load[];
}

type Loads = ReadonlyMap<Id, number>;

function loadOf({ operators }: ScheduleContext, hot: HotRegion, share: number): Load {
  const { leader, meta } = hot.region;
  let lead = leader?.storeId;
  const holders = new Set(storeIds(meta));
  for (const step of operators.get(meta.id)?.steps ?? []) {
    if (step.kind === "transfer_leader") lead = step.to;
    else if (step.kind === "add_learner" || step.kind === "add_peer") holders.add(step.storeId);
    else if (step.kind === "remove_peer") holders.delete(step.storeId);
  }
  return { hot, share, leader: lead, holders: [...holders] };
}

function startRound(context: ScheduleContext, flow: Flow): Round {
  const { basic } = context.cluster;
  const all = context.hot.list(flow, context.cluster.nowMs()).flatMap((one) => {
    const region = basic.getRegion(one.region.meta.id);
    return region === undefined ? [] : [{ ...one, region }];
  });
  const sum = (of: (one: HotRegion) => number): number =>
    Math.max(
      1,
      all.reduce((total, one) => total + of(one), 0),
    );
  const [bytes, keys] = [sum((one) => one.bytes), sum((one) => one.keys)];
  const loads = all.map((one) => loadOf(context, one, one.bytes / bytes + one.keys / keys));
  return { context, flow, loads };
}

/** Returns the load of each store: of what it leads, or of all that it holds. */
function byStore({ context, loads }: Round, as: "leader" | "peer"): Loads {
  const stores = new Map(context.cluster.basic.getStores().map(({ meta }) => [meta.id, 0]));
  for (const { holders, leader, share } of loads) {
    const ids = as === "peer" ? holders : leader === undefined ? [] : [leader];
    for (const id of ids) stores.set(id, (stores.get(id) ?? 0) + share);
  }
  return stores;
}

export class BalanceHotRegion implements Scheduler {
  readonly name = NAME;
  readonly kind = "hot-region";
  /** How much of its load the busiest of both stores has after a move, at most. */
  private decrease = 0.95;
  /** How far above the mean a store is busy. */
  private tolerance = 1.05;
  private forbidden: Flow | "none" = "none";
  private runs = 0;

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
    const flow = FLOWS[this.runs++ % FLOWS.length] as Flow;
    if (flow === this.forbidden) return [];
    const round = startRound(context, flow);
    const operator =
      this.moveLeader(round) ?? (flow === "read" ? this.movePeer(round, "leader") : this.movePeer(round, "peer"));
    context.metrics.scheduler(NAME, operator === undefined ? "skip" : "new-operator");
    return operator === undefined ? [] : [operator];
  }

  /** Gives a hot region of the busiest leader to the follower with least to do. */
  private moveLeader(round: Round): Operator | undefined {
    const { context, flow } = round;
    const loads = byStore(round, "leader");
    return this.firstMove(round, loads, "leader", ({ region }, from, share) => {
      const fit = healthyFollowers(context, region).filter((id) => {
        const store = context.cluster.basic.getStore(id);
        return store !== undefined && leaderRank(context, region, store) === 0;
      });
      const [to] = this.better(loads, from, fit, share);
      if (to === undefined) return undefined;
      const info = { desc: `transfer-hot-${flow}-leader`, kind: "hot-region" } as const;
      return transferLeaderOperator(context, region, to, info);
    });
  }

  /** Moves a replica of a hot region, with its leader if that is what counts, to another store. */
  private movePeer(round: Round, as: "leader" | "peer"): Operator | undefined {
    const { context, flow } = round;
    const { basic } = context.cluster;
    const loads = byStore(round, as);
    const targets = basic.getStores().filter((store) => regionTarget(context, store) === undefined);
    return this.firstMove(round, loads, as, ({ region }, from, share) => {
      const source = basic.getStore(from) as StoreInfo;
      if (regionSource(context, source) !== undefined || !isReplicated(context, region)) return undefined;
      const leads = region.leader?.storeId === from;
      const fit = targets
        .filter(({ meta }) => !leads || !context.probation.has(meta.id))
        .filter((store) => fitsConstraints(context, region, source, store));
      const [to] = this.better(
        loads,
        from,
        fit.map(({ meta }) => meta.id),
        share,
      );
      if (to === undefined) return undefined;
      const info = { desc: `move-hot-${flow}-${as}`, kind: "hot-region" } as const;
      const led = leads ? { ...info, leader: to } : info;
      return movePeerOperator(context, region, from, to, led);
    });
  }

  /** Returns the first operator that `make` finds for the hot regions of the busiest store. */
  private firstMove(
    { context, loads }: Round,
    byStore: Loads,
    as: "leader" | "peer",
    make: (hot: HotRegion, from: Id, share: number) => Built | undefined,
  ): Operator | undefined {
    const [busiest] = [...byStore].sort(([, a], [, b]) => b - a);
    const total = [...byStore.values()].reduce((sum, load) => sum + load, 0);
    if (busiest === undefined || busiest[1] <= (total / byStore.size) * this.tolerance) return undefined;
    const [from] = busiest;
    const held = loads.filter(({ holders, leader }) => (as === "leader" ? leader === from : holders.includes(from)));
    for (const { hot, share } of held.sort((a, b) => b.share - a.share).slice(0, TRIED)) {
      if (!isReady(context, hot)) continue;
      const built = make(hot, from, share);
      if (built?.ok) return built.value;
    }
    return undefined;
  }

  /** Returns the stores that would have clearly less to do than `from` has now, the idlest first. */
  private better(loads: Loads, from: Id, stores: readonly Id[], share: number): Id[] {
    const load = (id: Id): number => loads.get(id) ?? 0;
    return stores.filter((id) => load(id) + share <= load(from) * this.decrease).sort((a, b) => load(a) - load(b));
  }
}

/** Returns whether a region is hot for long enough, and free to move. */
function isReady(context: ScheduleContext, { degree, ledSinceMs, region }: HotRegion): boolean {
  const { config } = context.cluster;
  return (
    degree >= config.hotRegionCacheHitsThreshold &&
    context.cluster.nowMs() - ledSinceMs >= REST_MS &&
    context.operators.get(region.meta.id) === undefined &&
    isFree(context, region)
  );
}
