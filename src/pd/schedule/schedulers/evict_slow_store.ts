/**
 * evict-slow-store: takes the leaders off the one store whose disk has become slow, until it has been
 * well for a while. When several stores are slow at once, moving leaders would not help. PURE.
 * Source: pd schedulers/evict_slow_store.go, without its network scores.
 */
import type { JsonObject } from "../../../base/index.js";
import { type Id, isDisconnected, isRemoved, isRemoving, type StoreInfo } from "../../core/index.js";
import type { LeaderStop } from "../leader_stops.js";
import type { Operator } from "../operator.js";
import { leadersOff } from "./leaders_off.js";
import type { ScheduleContext, Scheduler } from "./scheduler.js";
import { BATCH_BOUNDS, EVICT_BATCH, idsOf, unknownSetting, wrongNumber, wrongSetting } from "./settings.js";

/** Slow scores go from 1, well, to 100. Source: pd slowStoreEvictThreshold, slowStoreRecoverThreshold. */
const SLOW = 100;
const WELL = 1;
/** Disks that become slow together do not reach SLOW together. This score is three rounds behind it. */
const SLOWING = 16;
const RECOVERY_SECONDS = 600;
const RECOVERY_BOUNDS = { least: 0, most: 1e9 };

function slowScore({ stats }: StoreInfo): number {
  return Number(stats?.slowScore ?? 0);
}

/** Returns the one slow store among those that serve, unless all others are about to be slow too. */
function onlySlow(stores: readonly StoreInfo[], nowMs: number): StoreInfo | undefined {
  const serving = stores.filter(
    (store) => !isRemoving(store.meta) && !isRemoved(store.meta) && !isDisconnected(store, nowMs),
  );
  const slow = serving.filter((store) => slowScore(store) >= SLOW);
  const hasBetter = serving.some((store) => slowScore(store) < SLOWING);
  return slow.length === 1 && hasBetter ? slow[0] : undefined;
}

export class EvictSlowStore implements Scheduler, LeaderStop {
  readonly name = "evict-slow-store-scheduler";
  readonly kind = "leader";
  readonly emptied = new Set<Id>();
  private batch = EVICT_BATCH;
  private recoverySeconds = RECOVERY_SECONDS;
  /** When the evicted store was last seen slow, or first seen by this process. */
  private slowMs: number | undefined;

  settings(): JsonObject {
    return {
      "recovery-duration": this.recoverySeconds,
      batch: this.batch,
      "evict-stores": [...this.emptied].map((id) => Number(id)),
    };
  }

  configure(given: JsonObject): string | undefined {
    const wrong =
      unknownSetting(given, ["recovery-duration", "batch", "evict-stores"]) ??
      wrongNumber(given, "batch", BATCH_BOUNDS) ??
      wrongNumber(given, "recovery-duration", RECOVERY_BOUNDS);
    if (wrong !== undefined) return wrong;
    const { "evict-stores": stores, batch, "recovery-duration": seconds } = given;
    if (stores !== undefined) {
      const ids = Array.isArray(stores) ? idsOf(stores) : undefined;
      if (ids === undefined) return wrongSetting("evict-stores", stores, "a list of store ids");
      this.emptied.clear();
      for (const id of ids.slice(0, 1)) this.emptied.add(id);
    }
    if (batch !== undefined) this.batch = Number(batch);
    if (seconds !== undefined) this.recoverySeconds = Number(seconds);
    return undefined;
  }

  schedule(context: ScheduleContext): Operator[] {
    const { cluster, metrics } = context;
    const nowMs = cluster.nowMs();
    metrics.scheduler(this.name, "schedule");
    for (const id of this.emptied) if (!this.staysSlow(cluster.basic.getStore(id), nowMs)) this.emptied.clear();
    // Stores that are being removed must hand their leaders to one that stays. If that is only the slow one, their
    // removal would wait for as long as it is slow.
    const canLead = ({ meta }: StoreInfo): boolean =>
      !isRemoving(meta) && !isRemoved(meta) && !this.emptied.has(meta.id);
    if (!cluster.basic.getStores().some(canLead)) this.emptied.clear();
    if (this.emptied.size === 0) {
      const only = onlySlow(cluster.basic.getStores(), nowMs);
      if (only === undefined) return [];
      this.emptied.add(only.meta.id);
      this.slowMs = nowMs;
    }
    return [...this.emptied].flatMap((id) => leadersOff(context, id, this.name, this.batch));
  }

  private staysSlow(store: StoreInfo | undefined, nowMs: number): boolean {
    if (store === undefined || isRemoved(store.meta)) return false;
    if (this.slowMs === undefined || slowScore(store) > WELL) this.slowMs = nowMs;
    return nowMs - this.slowMs < this.recoverySeconds * 1000;
  }
}
