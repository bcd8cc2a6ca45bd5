/** Turns a step of a recovery into a plan for each store. PURE. */
import { assert } from "../../base/index.js";
import {
  INIT_EPOCH_CONF_VER,
  type KeySpan,
  PEER_ROLE,
  type RecoveryPlan,
  type Region,
} from "../../format/region/index.js";
import { homeOf, type Step } from "./plan.js";
import type { Survey } from "./survey.js";

/** Dead stores may have split further than anybody knows, and clients prefer the higher version. */
const VERSION_LEAD = 4096;

export type Orders = Omit<RecoveryPlan, "step">;
type OpenOrders = { [K in keyof Orders]: Orders[K][number][] };

export const NO_ORDERS: Orders = { freezes: [], commits: [], replacements: [], creates: [] };

export interface OrderFacts {
  readonly storeIds: readonly number[];
  /** The last of `idsFor(step)` consecutive, unused ids. */
  readonly lastId: number;
  /** The highest version of a region that PD knows. */
  readonly knownVersion: number;
}

/** Returns how many ids a step needs: two for each new region. */
export function idsFor(step: Step): number {
  return step.kind === "rescue" ? 2 * step.rescues.flatMap(({ spans }) => spans).length : 0;
}

/** Returns the orders by store. */
export function ordersOf(step: Step, survey: Survey, facts: OrderFacts): ReadonlyMap<number, Orders> {
  const all = new Map<number, OpenOrders>();
  const to = (storeId: number): OpenOrders => {
    const orders = all.get(storeId) ?? { freezes: [], commits: [], replacements: [], creates: [] };
    all.set(storeId, orders);
    return orders;
  };
  if (step.kind === "rescue") addRescues(step, survey, facts, to);
  const healthy = new Set(survey.healthy.map(({ id }) => id));
  for (const { region, storeId } of "replicas" in step ? step.replicas : []) {
    assert(!healthy.has(region.id), "a healthy region is never touched");
    if (step.kind === "freeze") to(storeId).freezes.push(region.id);
    else if (step.kind === "commit") to(storeId).commits.push(region.id);
    else to(storeId).replacements.push({ regionId: region.id, heirs: [] });
  }
  return all;
}

function addRescues(
  step: Extract<Step, { readonly kind: "rescue" }>,
  survey: Survey,
  { knownVersion, lastId, storeIds }: OrderFacts,
  to: (storeId: number) => OpenOrders,
): void {
  const highest = survey.replicas.reduce((most, { region }) => Math.max(most, region.version), knownVersion);
  let id = lastId - idsFor(step);
  assert(id >= 0, "ids were allocated for all new regions");
  const regionOf = ({ endKey, startKey }: KeySpan, storeId: number): Region => ({
    id: ++id,
    startKey,
    endKey,
    confVer: INIT_EPOCH_CONF_VER,
    version: highest + VERSION_LEAD,
    peers: [{ id: ++id, storeId, role: PEER_ROLE.voter }],
  });
  for (const { from, spans } of step.rescues) {
    if (from !== undefined) {
      const heirs = spans.map((span) => regionOf(span, from.storeId));
      to(from.storeId).replacements.push({ regionId: from.region.id, heirs });
      continue;
    }
    for (const span of spans) {
      const home = homeOf(span, storeIds, survey);
      if (home !== undefined) to(home).creates.push(regionOf(span, home));
    }
  }
  assert(id <= lastId, "new regions take only ids that were allocated");
}
