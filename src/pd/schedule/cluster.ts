/**
 * The cluster as checkers and schedulers see it, and what they may ask of it. PURE: the driver
 * provides time, ids and random numbers (server/scheduling/scheduling.ts).
 */
import type { Prng } from "../../base/index.js";
import type { BasicCluster } from "../core/index.js";
import type { ScheduleConfig } from "./config.js";
import type { Placement } from "./placement.js";

export interface ScheduleCluster {
  readonly basic: BasicCluster;
  readonly config: ScheduleConfig;
  readonly prng: Prng;
  readonly placement: Placement;
  /** Whether it is a cluster of `rutile start` in which no two hosts share the name in their addresses (hosts.ts). */
  readonly hasMachinePerHost: boolean;
  /** Monotonic milliseconds; ages of stores and operators are counted on them. */
  nowMs(): number;
  /** Returns an unused id; undefined while none is available (ask again later). */
  allocId(): number | undefined;
}
