/**
 * Scheduling of one cluster: the coordinator with the clock, ids, random numbers and configuration
 * of this process. It acts when the cluster ticks: from a timer in ../pd.ts, or in virtual time in
 * the simulator.
 */
import type { Clock, Prng } from "../../../base/index.js";
import type { BasicCluster } from "../../core/index.js";
import {
  Coordinator,
  NO_PLACEMENT,
  type OrderSink,
  type Placement,
  type ScheduleCluster,
  type ScheduleConfig,
} from "../../schedule/index.js";

export interface SchedulingDeps {
  readonly clock: Clock;
  readonly prng: Prng;
  /** Returns an unused id; undefined while none is available. */
  readonly takeId: () => number | undefined;
  /** Receives orders to region leaders; called from inside heartbeats, ticks and requests. */
  readonly sendOrder: OrderSink;
}

export class Scheduling implements ScheduleCluster {
  readonly basic: BasicCluster;
  readonly prng: Prng;
  readonly coordinator: Coordinator;
  config: ScheduleConfig;
  placement: Placement = NO_PLACEMENT;
  hasMachinePerHost = false;
  private readonly deps: SchedulingDeps;

  constructor(basic: BasicCluster, config: ScheduleConfig, deps: SchedulingDeps) {
    this.basic = basic;
    this.config = config;
    this.prng = deps.prng;
    this.deps = deps;
    this.coordinator = new Coordinator(this, deps.sendOrder);
  }

  nowMs(): number {
    return this.deps.clock.monotonicMs();
  }

  allocId(): number | undefined {
    return this.deps.takeId();
  }
}
