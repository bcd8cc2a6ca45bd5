/**
 * What hot regions make their stores do, once the operators under way are done. A leader serves the reads and
 * writes of its region, and every replica applies the writes. PURE.
 */
import { type Id, isLeaving, type RegionInfo, storeIds } from "../../core/index.js";
import type { Built } from "../builder.js";
import { movePeerOperator, type OperatorInfo } from "../create_operator.js";
import type { Flow, HotRegion } from "../hot_regions.js";
import type { ScheduleContext } from "./scheduler.js";

export type Duty = "leader" | "peer";
const DUTIES: readonly Duty[] = ["leader", "peer"];

/** So many times the fair load is worth the copy of a replica. With less, new stores get more needless copies. */
const OVERLOAD = 1.35;
/** Moves fill a store up to so many times the fair load. It is below OVERLOAD, so that noise causes no copies. */
const ROOM = 1.15;

/** What one region adds to its stores. */
export interface RegionLoad {
  readonly region: RegionInfo;
  /** The flow that weighs most, and what is known of it. */
  readonly flow: Flow;
  readonly hot: HotRegion;
  readonly weight: Readonly<Record<Duty, number>>;
  readonly stores: Readonly<Record<Duty, readonly Id[]>>;
}

function storesAfter({ operators }: ScheduleContext, { leader, meta }: RegionInfo): RegionLoad["stores"] {
  let lead = leader?.storeId;
  const holders = new Set(storeIds(meta));
  for (const step of operators.get(meta.id)?.steps ?? []) {
    if (step.kind === "transfer_leader") lead = step.to;
    else if (step.kind === "add_learner" || step.kind === "add_peer") holders.add(step.storeId);
    else if (step.kind === "remove_peer") holders.delete(step.storeId);
  }
  return { leader: lead === undefined ? [] : [lead], peer: [...holders] };
}

export class HotLoads {
  private readonly regions = new Map<Id, RegionLoad>();
  private readonly stores = { leader: new Map<Id, number>(), peer: new Map<Id, number>() };
  private readonly means = { leader: 0, peer: 0 };
  private readonly heaviest = { leader: 0, peer: 0 };

  constructor(
    private readonly context: ScheduleContext,
    flows: readonly Flow[],
  ) {
    const { cluster } = context;
    for (const flow of flows) {
      for (const hot of context.hot.list(flow, cluster.nowMs())) this.add(flow, hot);
    }
    const staying = cluster.basic.getStores().filter(({ meta }) => !isLeaving(meta));
    for (const { stores, weight } of this.regions.values()) {
      for (const duty of DUTIES) {
        for (const id of stores[duty]) this.stores[duty].set(id, this.of(id, duty) + weight[duty]);
        this.means[duty] += (weight[duty] * stores[duty].length) / staying.length;
        this.heaviest[duty] = Math.max(this.heaviest[duty], weight[duty]);
      }
    }
  }

  of(storeId: Id, duty: Duty): number {
    return this.stores[duty].get(storeId) ?? 0;
  }

  /** Returns the stores with more than `ratio` times the mean load, the busiest first. */
  above(duty: Duty, ratio: number): Id[] {
    const busy = [...this.stores[duty]].filter(([, load]) => load > this.means[duty] * ratio);
    return busy.sort(([, a], [, b]) => b - a).map(([id]) => id);
  }

  isOverloaded(storeId: Id, duty: Duty): boolean {
    return this.of(storeId, duty) > this.fair(duty) * OVERLOAD;
  }

  /** Returns the regions that make up the load of a store, the heaviest first. */
  on(storeId: Id, duty: Duty): RegionLoad[] {
    const here = this.regions.values().filter((load) => burdens(load, storeId, duty));
    return [...here].sort((a, b) => b.weight[duty] - a.weight[duty]);
  }

  /**
   * Returns how far the load of `to` is from its share once it has the replica on `from`. `fill` is its size by
   * then, as a share of the mean.
   */
  misfit({ meta }: RegionInfo, from: Id, to: Id, fill: number): number {
    const load = this.regions.get(meta.id);
    return DUTIES.reduce((sum, duty) => {
      const added = load !== undefined && burdens(load, from, duty) ? load.weight[duty] : 0;
      return sum + Math.abs(this.of(to, duty) + added - this.means[duty] * fill);
    }, 0);
  }

  /**
   * Returns whether the replica on `from` may move: that must not leave `to` above its room and busier than `from`
   * is. So the load beyond the rooms never grows, and balancing by size and by load cannot undo each other for ever.
   */
  admits({ meta }: RegionInfo, from: Id, to: Id): boolean {
    const load = this.regions.get(meta.id);
    if (load === undefined) return true;
    if (burdens(load, from, "leader") && this.context.probation.has(to)) return false;
    return DUTIES.filter((duty) => burdens(load, from, duty)).every(
      (duty) => this.of(to, duty) + load.weight[duty] <= Math.max(this.fair(duty) * ROOM, this.of(from, duty)),
    );
  }

  /** Builds a move that `admits` allows. The leader of a hot region goes with its replica, as that assumes. */
  move(region: RegionInfo, from: Id, to: Id, info: OperatorInfo): Built {
    const leads = this.regions.has(region.meta.id) && region.leader?.storeId === from;
    return movePeerOperator(this.context, region, from, to, leads ? { ...info, leader: to } : info);
  }

  /** Returns the least that the busiest store can have: the mean, or the load of one region if that is more. */
  private fair(duty: Duty): number {
    return Math.max(this.means[duty], this.heaviest[duty]);
  }

  private add(flow: Flow, hot: HotRegion): void {
    const region = this.context.cluster.basic.getRegion(hot.region.meta.id);
    if (region === undefined) return;
    const known = this.regions.get(region.meta.id);
    const [own, before] = [hot.weight, known?.weight ?? { leader: 0, peer: 0 }];
    const weight = { leader: before.leader + own, peer: before.peer + (flow === "write" ? own : 0) };
    const main = known !== undefined && before.leader >= own ? known : { flow, hot };
    this.regions.set(region.meta.id, { ...main, region, weight, stores: storesAfter(this.context, region) });
  }
}

function burdens({ stores, weight }: RegionLoad, storeId: Id, duty: Duty): boolean {
  return weight[duty] > 0 && stores[duty].includes(storeId);
}
