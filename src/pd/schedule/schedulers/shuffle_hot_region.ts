/**
 * shuffle-hot-region: moves hot regions and their leaders to any store, to test a cluster. PURE.
 * Source: pd schedulers/shuffle_hot_region.go.
 */
import type { JsonObject } from "../../../base/index.js";
import { movePeerOperator } from "../create_operator.js";
import { regionSource, regionTarget } from "../filters.js";
import { FLOWS } from "../hot_regions.js";
import type { Operator } from "../operator.js";
import { fitsConstraints, isReplicated } from "../replica_constraints.js";
import type { ScheduleContext, Scheduler } from "./scheduler.js";
import { unknownSetting, wrongNumber } from "./settings.js";

export class ShuffleHotRegion implements Scheduler {
  readonly name = "shuffle-hot-region-scheduler";
  readonly kind = "hot-region";
  /** Moves of hot regions under way. */
  private limit = 1;

  settings(): JsonObject {
    return { limit: this.limit };
  }

  configure(given: JsonObject): string | undefined {
    const wrong = unknownSetting(given, ["limit"]) ?? wrongNumber(given, "limit", { least: 0, most: 1e6 });
    if (wrong === undefined) this.limit = Number(given.limit ?? this.limit);
    return wrong;
  }

  schedule(context: ScheduleContext): Operator[] {
    const { cluster, hot, operators } = context;
    const { basic, prng } = cluster;
    if (operators.count(this.kind) >= this.limit) return [];
    const all = hot.list(prng.pick(FLOWS), cluster.nowMs());
    const region = all.length === 0 ? undefined : basic.getRegion(prng.pick(all).region.meta.id);
    const from = region?.leader && basic.getStore(region.leader.storeId);
    if (region === undefined || from === undefined) return [];
    if (operators.get(region.meta.id) !== undefined || !isReplicated(context, region)) return [];
    if (regionSource(context, from) !== undefined) return [];
    const fit = basic
      .getStores()
      .filter((store) => regionTarget(context, store) === undefined)
      .filter((store) => fitsConstraints(context, region, from, store));
    if (fit.length === 0) return [];
    const to = prng.pick(fit).meta.id;
    const info = { desc: "random-move-hot-leader", kind: this.kind, leader: to } as const;
    const built = movePeerOperator(context, region, from.meta.id, to, info);
    return built.ok ? [built.value] : [];
  }
}
