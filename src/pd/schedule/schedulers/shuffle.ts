/**
 * shuffle-leader and shuffle-region: move leaders and replicas about at random, to test a cluster.
 * PURE. Source: pd schedulers/{shuffle_leader,shuffle_region}.go.
 */
import type { JsonObject } from "../../../base/index.js";
import type { RegionRole } from "../../core/index.js";
import { movePeerOperator, transferLeaderOperator } from "../create_operator.js";
import { regionSource, regionTarget } from "../filters.js";
import type { Operator } from "../operator.js";
import { fitsConstraints, isReplicated } from "../replica_constraints.js";
import { healthyFollowers } from "./leaders_off.js";
import { isIdle, SAMPLE_REGIONS, type ScheduleContext, type Scheduler } from "./scheduler.js";
import { ALL_KEYS, unknownSetting, wrongSetting } from "./settings.js";

const ROLES = ["leader", "follower", "learner"] as const satisfies readonly RegionRole[];

export class ShuffleLeader implements Scheduler {
  readonly name = "shuffle-leader-scheduler";
  readonly kind = "leader";

  schedule(context: ScheduleContext): Operator[] {
    const { cluster } = context;
    const stores = cluster.basic.getStores();
    if (stores.length === 0) return [];
    const to = cluster.prng.pick(stores).meta.id;
    for (const region of cluster.basic.sampleRegions(to, "follower", cluster.prng, SAMPLE_REGIONS)) {
      if (!isIdle(context, region) || !healthyFollowers(context, region).includes(to)) continue;
      const info = { desc: "shuffle-leader", kind: "leader" } as const;
      const built = transferLeaderOperator(context, region, to, info);
      if (built.ok) return [built.value];
    }
    return [];
  }
}

export class ShuffleRegion implements Scheduler {
  readonly name = "shuffle-region-scheduler";
  readonly kind = "region";
  private roles: readonly RegionRole[] = ROLES;

  settings(): JsonObject {
    return { roles: this.roles, ranges: ALL_KEYS };
  }

  configure(given: JsonObject): string | undefined {
    const wrong = unknownSetting(given, ["roles", "ranges"]);
    if (wrong !== undefined) return wrong;
    const { roles = this.roles } = given;
    const known = Array.isArray(roles) ? ROLES.filter((role) => roles.includes(role)) : [];
    if (!Array.isArray(roles) || roles.length === 0 || known.length < new Set(roles).size)
      return wrongSetting("roles", roles, `a list of ${ROLES.join(", ")}`);
    this.roles = known;
    return undefined;
  }

  schedule(context: ScheduleContext): Operator[] {
    const { cluster } = context;
    const { basic, prng } = cluster;
    const sources = basic.getStores().filter((store) => regionSource(context, store) === undefined);
    const targets = basic.getStores().filter((store) => regionTarget(context, store) === undefined);
    if (sources.length === 0 || targets.length === 0) return [];
    const from = prng.pick(sources);
    const to = prng.pick(targets);
    for (const region of basic.sampleRegions(from.meta.id, prng.pick(this.roles), prng, SAMPLE_REGIONS)) {
      if (!isIdle(context, region) || !isReplicated(context, region)) continue;
      if (!fitsConstraints(context, region, from, to)) continue;
      const info = { desc: "shuffle-region", kind: "region" } as const;
      const built = movePeerOperator(context, region, from.meta.id, to.meta.id, info);
      if (built.ok) return [built.value];
    }
    return [];
  }
}
