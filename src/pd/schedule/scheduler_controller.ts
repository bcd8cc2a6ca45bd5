/**
 * The schedulers that run: which there are, their settings and pauses, and how often each
 * runs. PURE. Source: pd schedulers/scheduler_controller.go.
 */
import type { JsonObject } from "../../base/index.js";
import { type Id, parseId } from "../core/index.js";
import { BalanceLeader } from "./schedulers/balance_leader.js";
import { BALANCE_REGION } from "./schedulers/balance_region.js";
import { EvictSlowStore } from "./schedulers/evict_slow_store.js";
import { BalanceHotRegion } from "./schedulers/hot_region.js";
import { RANDOM_MERGE } from "./schedulers/random_merge.js";
import type { ScheduleContext, Scheduler } from "./schedulers/scheduler.js";
import { ShuffleLeader, ShuffleRegion } from "./schedulers/shuffle.js";
import { ShuffleHotRegion } from "./schedulers/shuffle_hot_region.js";
import { StoreListScheduler } from "./schedulers/store_list.js";

/** A scheduler runs this often while it finds work, and less and less often while it does not. */
const INTERVAL_MIN_MS = 10;
const INTERVAL_MAX_MS = 5000;
const INTERVAL_GROWTH = 1.3;

const KINDS: Readonly<Record<string, () => Scheduler>> = {
  "balance-region-scheduler": () => BALANCE_REGION,
  "balance-leader-scheduler": () => new BalanceLeader(),
  "balance-hot-region-scheduler": () => new BalanceHotRegion(),
  "evict-slow-store-scheduler": () => new EvictSlowStore(),
  "evict-leader-scheduler": () => new StoreListScheduler("evict-leader-scheduler"),
  "grant-leader-scheduler": () => new StoreListScheduler("grant-leader-scheduler"),
  "shuffle-leader-scheduler": () => new ShuffleLeader(),
  "shuffle-region-scheduler": () => new ShuffleRegion(),
  "shuffle-hot-region-scheduler": () => new ShuffleHotRegion(),
  "random-merge-scheduler": () => RANDOM_MERGE,
};

/** Those that run unless they were removed. */
export const DEFAULT_SCHEDULERS: readonly string[] = [
  "balance-region-scheduler",
  "balance-leader-scheduler",
  "balance-hot-region-scheduler",
  "evict-slow-store-scheduler",
];

/** What a scheduler does now, in PD's words. */
export type SchedulerStatus = "disabled" | "halted" | "paused" | "pending" | "scheduling" | "normal";

/** The state of a scheduler, for display. */
export interface SchedulerState {
  readonly name: string;
  /** Monotonic milliseconds until which it is paused; 0 = it runs. */
  readonly pausedUntilMs: number;
  /** Monotonic milliseconds at which that pause began. */
  readonly pausedAtMs: number;
}

interface Running {
  readonly scheduler: Scheduler;
  intervalMs: number;
  nextMs: number;
  pausedUntilMs: number;
  pausedAtMs: number;
  /** What its last run came to. */
  outcome: SchedulerStatus;
}

/** Why a change of schedulers is refused. */
export interface SchedulerRefusal {
  readonly kind: "unknown" | "missing" | "exists" | "invalid";
  readonly message: string;
}

const MISSING: SchedulerRefusal = {
  kind: "missing",
  message: "[PD:scheduler:ErrSchedulerNotFound]scheduler not found",
};

export class SchedulerController {
  private readonly running = new Map<string, Running>();

  constructor(private readonly context: ScheduleContext) {
    for (const name of DEFAULT_SCHEDULERS) this.add(name, {});
  }

  /** Returns the schedulers that run, and until when they are paused. */
  states(): SchedulerState[] {
    const nowMs = this.context.cluster.nowMs();
    return [...this.running].map(([name, { pausedAtMs, pausedUntilMs }]) => {
      const isPaused = pausedUntilMs > nowMs;
      return { name, pausedUntilMs: isPaused ? pausedUntilMs : 0, pausedAtMs };
    });
  }

  /** Returns a scheduler that runs. */
  get(name: string): Scheduler | undefined {
    return this.running.get(name)?.scheduler;
  }

  /** Starts a scheduler with these settings; one that takes stores and runs gets them too. */
  add(name: string, settings: JsonObject): SchedulerRefusal | undefined {
    const make = Object.hasOwn(KINDS, name) ? KINDS[name] : undefined;
    if (make === undefined) return { kind: "unknown", message: `unknown scheduler ${name}` };
    const known = this.get(name);
    if (known !== undefined && !(known instanceof StoreListScheduler)) {
      return { kind: "exists", message: "[PD:scheduler:ErrSchedulerExisted]scheduler existed" };
    }
    const scheduler = known ?? make();
    const isSet = Object.keys(settings).length > 0 || scheduler instanceof StoreListScheduler;
    const wrong = isSet ? wrongSettings(scheduler, settings) : undefined;
    if (wrong !== undefined) return wrong;
    if (known !== undefined) return undefined;
    const start = { intervalMs: INTERVAL_MIN_MS, nextMs: 0, pausedUntilMs: 0, pausedAtMs: 0 };
    this.running.set(name, { scheduler, ...start, outcome: "pending" });
    this.context.stops.add(scheduler);
    return undefined;
  }

  remove(name: string): SchedulerRefusal | undefined {
    const entry = this.running.get(name);
    if (entry === undefined) return MISSING;
    this.running.delete(name);
    this.context.stops.delete(entry.scheduler);
    return undefined;
  }

  /** Changes settings of a scheduler that is enabled, and runs it at once. */
  configure(name: string, settings: JsonObject): SchedulerRefusal | undefined {
    const entry = this.running.get(name);
    if (entry === undefined) return MISSING;
    const wrong = wrongSettings(entry.scheduler, settings);
    if (wrong === undefined) [entry.nextMs, entry.intervalMs] = [0, INTERVAL_MIN_MS];
    return wrong;
  }

  /** Takes a store off the list of a scheduler, which ends with its last store. */
  removeStore(name: string, storeId: Id): SchedulerRefusal | undefined {
    const scheduler = this.get(name);
    const isListed = scheduler instanceof StoreListScheduler && scheduler.removeStore(storeId);
    if (!isListed) return MISSING;
    return scheduler.isIdle ? this.remove(name) : undefined;
  }

  /** Pauses a scheduler, or "all", for `forMs`; 0 resumes it. Returns false for an unknown name. */
  pause(name: string, forMs: number): boolean {
    const nowMs = this.context.cluster.nowMs();
    const found = [...this.running].filter(([known]) => name === "all" || known === name);
    for (const [, entry] of found) {
      entry.pausedAtMs = nowMs;
      entry.pausedUntilMs = forMs === 0 ? 0 : nowMs + forMs;
    }
    return found.length > 0;
  }

  /** Returns what a scheduler does now; undefined if there is no such scheduler. */
  status(name: string): SchedulerStatus | undefined {
    if (!Object.hasOwn(KINDS, name)) return undefined;
    const entry = this.running.get(name);
    const { cluster } = this.context;
    if (entry === undefined) return "disabled";
    if (cluster.config.haltScheduling) return "halted";
    return entry.pausedUntilMs > cluster.nowMs() ? "paused" : entry.outcome;
  }

  /** Runs the schedulers that are due. */
  tick(nowMs: number): void {
    for (const entry of this.running.values()) {
      if (nowMs >= entry.nextMs && nowMs >= entry.pausedUntilMs) this.run(entry, nowMs);
    }
  }

  private run(entry: Running, nowMs: number): void {
    const { metrics, operators } = this.context;
    let started = 0;
    entry.outcome = "pending";
    if (operators.allows(entry.scheduler.kind)) {
      const made = entry.scheduler.schedule(this.context, operators.influence());
      for (const operator of made) if (operators.add(operator) === undefined) started++;
      entry.outcome = started > 0 ? "scheduling" : "normal";
    } else metrics.scheduler(entry.scheduler.name, "exceed-limit");
    const slower = Math.min(INTERVAL_MAX_MS, entry.intervalMs * INTERVAL_GROWTH);
    entry.intervalMs = started > 0 ? INTERVAL_MIN_MS : slower;
    entry.nextMs = nowMs + entry.intervalMs;
  }
}

function wrongSettings(scheduler: Scheduler, settings: JsonObject): SchedulerRefusal | undefined {
  const none = `${scheduler.name} has no settings`;
  const wrong = scheduler.configure === undefined ? none : scheduler.configure(settings);
  return wrong === undefined ? undefined : { kind: "invalid", message: wrong };
}

/**
 * Returns the scheduler and the store in a name such as "evict-leader-scheduler-1", by which older
 * versions of pd-ctl remove a store.
 */
export function namedStore(text: string): { readonly name: string; readonly storeId: Id } | undefined {
  const [, name = "", digits = ""] = /^((?:evict|grant)-leader-scheduler)-(\d+)$/.exec(text) ?? [];
  const storeId = parseId(digits);
  return storeId === undefined ? undefined : { name, storeId };
}
