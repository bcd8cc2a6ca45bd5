/**
 * evict-leader empties stores of their leaders, for example before maintenance; grant-leader gives
 * stores all leaders that they can take. Both work on a list of stores until they are removed from
 * it. PURE. Source: pd schedulers/{evict_leader,grant_leader}.go.
 */
import { isJsonObject, type JsonObject } from "../../../base/index.js";
import type { Id } from "../../core/index.js";
import { transferLeaderOperator } from "../create_operator.js";
import type { LeaderStop } from "../leader_stops.js";
import type { Operator } from "../operator.js";
import { healthyFollowers, isFree, leadersOff } from "./leaders_off.js";
import { SAMPLE_REGIONS, type ScheduleContext, type Scheduler } from "./scheduler.js";
import { ALL_KEYS, BATCH_BOUNDS, EVICT_BATCH, idsOf, unknownSetting, wrongNumber, wrongSetting } from "./settings.js";

/** Stores of one list; more are refused. */
const STORES_MAX = 1000;

type StoreListName = "evict-leader-scheduler" | "grant-leader-scheduler";

export class StoreListScheduler implements Scheduler, LeaderStop {
  readonly kind = "leader";
  private readonly stores = new Set<Id>();
  private batch = EVICT_BATCH;

  constructor(readonly name: StoreListName) {}

  get emptied(): ReadonlySet<Id> | undefined {
    return this.name === "evict-leader-scheduler" ? this.stores : undefined;
  }

  get filled(): ReadonlySet<Id> | undefined {
    return this.name === "grant-leader-scheduler" ? this.stores : undefined;
  }

  settings(): JsonObject {
    const stores = [...this.stores].map((id) => [`${id}`, ALL_KEYS] as const);
    return { "store-id-ranges": Object.fromEntries(stores), batch: this.batch };
  }

  /** `store_id` adds one store, `store-id-ranges` sets them all. */
  configure(given: JsonObject): string | undefined {
    const wrong =
      unknownSetting(given, ["store_id", "store-id-ranges", "batch"]) ?? wrongNumber(given, "batch", BATCH_BOUNDS);
    if (wrong !== undefined) return wrong;
    const { batch, store_id: one, "store-id-ranges": all } = given;
    const ids = idsOf(isJsonObject(all) ? Object.keys(all) : []);
    const added = idsOf(one === undefined ? [] : [one]);
    if (ids === undefined) return wrongSetting("store-id-ranges", all, "an object with store ids");
    if (added === undefined) return wrongSetting("store_id", one, "the id of a store");
    const stores = new Set([...(all === undefined ? this.stores : ids), ...added]);
    if (stores.size === 0) return "missing store id";
    if (stores.size > STORES_MAX) return `more than ${STORES_MAX} stores`;
    for (const id of this.stores) if (!stores.has(id)) this.stores.delete(id);
    for (const id of stores) this.stores.add(id);
    if (batch !== undefined) this.batch = Number(batch);
    return undefined;
  }

  /** Takes a store off the list; false if it is not on it. */
  removeStore(id: Id): boolean {
    return this.stores.delete(id);
  }

  get isIdle(): boolean {
    return this.stores.size === 0;
  }

  schedule(context: ScheduleContext): Operator[] {
    context.metrics.scheduler(this.name, "schedule");
    return [...this.stores].flatMap((id) =>
      this.emptied === undefined ? this.leadersOnto(context, id) : leadersOff(context, id, this.name, this.batch),
    );
  }

  private leadersOnto(context: ScheduleContext, storeId: Id): Operator[] {
    const { cluster, metrics } = context;
    const made: Operator[] = [];
    const sampled = cluster.basic.sampleRegions(storeId, "follower", cluster.prng, SAMPLE_REGIONS);
    for (const region of sampled) {
      if (made.length >= this.batch) break;
      const from = region.leader?.storeId;
      if (from === undefined || this.stores.has(from) || !isFree(context, region)) continue;
      if (!healthyFollowers(context, region).includes(storeId)) continue;
      const info = { desc: "grant-leader", kind: "leader", isUrgent: true } as const;
      const built = transferLeaderOperator(context, region, storeId, info);
      if (built.ok) made.push(built.value);
    }
    metrics.scheduler(this.name, made.length > 0 ? "new-operator" : "no-follower");
    return made;
  }
}
