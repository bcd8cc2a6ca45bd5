/**
 * PD's HTTP API: running operators, finished ones and how they ended, operators on request, and why
 * a region that needs an operator gets none.
 */
import { equalBytes, fromHex, keyInRange, rethrowAssertion, toHex } from "../../../base/index.js";
import { type Id, isHealthy, parseId } from "../../core/index.js";
import {
  addPeerOperator,
  type Built,
  type FilterContext,
  isReplicated,
  mergeRegionsOperator,
  movePeerOperator,
  moveRegionOperator,
  type Operator,
  removePeerOperator,
  splitRegionOperator,
  transferLeaderOperator,
} from "../../schedule/index.js";
import { operatorJson, operatorText, opObjectJson, opWithStatusText } from "./operator_answers.js";
import { allRegions } from "./regions.js";
import {
  type Answer,
  badId,
  bootstrapped,
  fail,
  type HttpDeps,
  noRegion,
  ok,
  type RouteRequest,
  type Routes,
} from "./route.js";

type Body = RouteRequest["body"];
type Region = Parameters<typeof removePeerOperator>[1];
/** Builds an operator from a request, or returns what is wrong with the request. */
type Maker = (context: FilterContext, region: Region, body: Body) => Built;

const wrong = (error: string): Built => ({ ok: false, error });

function adminInfo(name: string) {
  return { desc: `admin-${name}`, kind: "admin" } as const;
}

/** Returns a maker that needs the store ids under `names` of the body. */
function withStores(
  names: readonly string[],
  make: (context: FilterContext, region: Region, ids: readonly number[]) => Built,
): Maker {
  return (context, region, body) => {
    const ids = names.map((name) => parseId(body[name]));
    const missing = ids.indexOf(undefined);
    if (missing >= 0) return wrong(`missing or invalid ${names[missing]}`);
    return make(context, region, ids as number[]);
  };
}

function keysOf(body: Body): Uint8Array[] | undefined {
  const keys = body.keys ?? [];
  if (!Array.isArray(keys)) return undefined;
  try {
    return keys.map((key) => fromHex(String(key)));
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

/** Source: pd placement.PeerRoleType. */
const ROLES = ["voter", "leader", "follower", "learner"];

const MAKERS: Readonly<Record<string, Maker>> = {
  "transfer-leader": withStores(["to_store_id"], (context, region, [to]) =>
    transferLeaderOperator(context, region, to as number, adminInfo("transfer-leader")),
  ),
  "add-peer": withStores(["store_id"], (context, region, [storeId]) => {
    const peer = { storeId: storeId as number, role: "voter" } as const;
    return addPeerOperator(context, region, peer, adminInfo("add-peer"));
  }),
  "add-learner": withStores(["store_id"], (context, region, [storeId]) => {
    const peer = { storeId: storeId as number, role: "learner" } as const;
    return addPeerOperator(context, region, peer, adminInfo("add-learner"));
  }),
  "remove-peer": withStores(["store_id"], (context, region, [storeId]) =>
    removePeerOperator(context, region, storeId as number, adminInfo("remove-peer")),
  ),
  "transfer-peer": withStores(["from_store_id", "to_store_id"], (context, region, [from, to]) =>
    movePeerOperator(context, region, from as number, to as number, adminInfo("transfer-peer")),
  ),
  "transfer-region": (context, region, body) => {
    const given = Array.isArray(body.to_store_ids) ? body.to_store_ids.map(parseId) : [];
    if (given.length === 0 || given.includes(undefined)) return wrong("invalid to_store_ids");
    const ids = given as Id[];
    const roles = Array.isArray(body.peer_roles) ? body.peer_roles.map(String) : [];
    const unknown = roles.find((role) => !ROLES.includes(role));
    if (unknown !== undefined) return wrong(`invalid peer role ${unknown}`);
    const inRole = (role: string): Id[] => ids.filter((_, at) => roles[at] === role);
    const learners = inRole("learner");
    const now = region.leader?.storeId;
    const mayStay = ids.some((id) => id === now && !learners.includes(id));
    const leader = inRole("leader")[0] ?? (mayStay ? now : undefined);
    const name = adminInfo("transfer-region");
    return moveRegionOperator(context, region, ids, leader, name, learners);
  },
  "merge-region": (context, region, body) => {
    const id = parseId(body.target_region_id);
    if (id === undefined) return wrong("missing or invalid target_region_id");
    const target = context.cluster.basic.getRegion(id);
    if (target === undefined) return wrong(`region ${id} not found`);
    const ill = [region, target].find((candidate) => !isHealthy(candidate) || !isReplicated(context, candidate));
    if (ill !== undefined) return wrong(`region ${ill.meta.id} has abnormal peer`);
    return mergeRegionsOperator(context, region, target, adminInfo("merge-region"));
  },
  "split-region": (context, region, body) => {
    const keys = keysOf(body);
    if (keys === undefined) return wrong("invalid keys: hex is expected");
    if (body.policy === "usekey" && keys.length === 0) return wrong("no keys are given");
    // The store would refuse such a key, and the operator would block the region until its time is up.
    const { endKey, id, startKey } = region.meta;
    const outside = keys.find((key) => equalBytes(key, startKey) || !keyInRange(key, startKey, endKey));
    if (outside !== undefined) {
      const range = `["${toHex(startKey)}", "${toHex(endKey)}")`;
      return wrong(`key "${toHex(outside)}" is not strictly inside region ${id}, which is ${range}`);
    }
    return splitRegionOperator(context, region, keys, {
      desc: "admin-split-region",
      kind: "admin",
    });
  },
};

function add({ cluster }: HttpDeps, { body }: RouteRequest): Answer {
  const { coordinator, basic } = cluster;
  const name = String(body.name ?? "");
  const given = name === "merge-region" ? body.source_region_id : body.region_id;
  const id = parseId(given);
  if (id === undefined) return fail(400, "missing region id");
  const region = basic.getRegion(id);
  if (region === undefined) return noRegion(given);
  if (name === "scatter-region") {
    const outcome = coordinator.scatterer.scatter(region, String(body.group ?? ""));
    if (!outcome.ok) return fail(500, outcome.reason);
    return ok(outcome.scheduled ? "The operator is created." : "The region is scattered already.");
  }
  const make = Object.hasOwn(MAKERS, name) ? MAKERS[name] : undefined;
  if (make === undefined) return fail(400, `unknown operator ${JSON.stringify(name)}`);
  const built = make(coordinator.operators.context, region, body);
  const problem = built.ok ? coordinator.operators.add(built.value) : built.error;
  if (problem !== undefined) return fail(500, `failed to add operator: ${problem}`);
  return ok("The operator is created.");
}

/** Returns operators as text, as pd-ctl shows them; with ?object=true as JSON objects. */
function shown(
  deps: HttpDeps,
  { query }: RouteRequest,
  operators: readonly Operator[],
  asObject: typeof opObjectJson = operatorJson,
): Answer {
  const show = query.has("object") ? asObject : operatorText;
  return ok(operators.map((operator) => show(deps, operator)));
}

export const OPERATOR_ROUTES: Routes = bootstrapped({
  "GET operators": (deps, request) => {
    const kinds = request.query.getAll("kind");
    const all = deps.cluster.coordinator.operators.all();
    const wanted = all.filter((operator) => kinds.length === 0 || operator.kinds.some((kind) => kinds.includes(kind)));
    return shown(deps, request, wanted, opObjectJson);
  },
  "POST operators": add,
  "DELETE operators": ({ cluster }) => {
    const { operators } = cluster.coordinator;
    for (const { regionId } of operators.all()) operators.cancel(regionId, "cancelled by request");
    return ok("All pending operators are canceled.");
  },
  "GET operators/records": (deps, request) => {
    const from = Number(request.query.get("from") ?? 0);
    if (!Number.isFinite(from)) return fail(400, "invalid from, seconds");
    const fromMs = from * 1000 - (deps.nowMs() - deps.monotonicMs());
    return shown(deps, request, deps.cluster.coordinator.operators.records.since(fromMs));
  },
  "GET operators/reasons": ({ cluster, monotonicMs }) => {
    const { checkers } = cluster.coordinator;
    const reasons = allRegions(cluster).flatMap(({ meta }) => {
      const why = checkers.reasonFor(meta.id);
      if (why === undefined) return [];
      const { checker, reason, atMs } = why;
      return [{ region_id: meta.id, checker, reason, seconds: (monotonicMs() - atMs) / 1000 }];
    });
    // Regions that lack something come before small ones that stay.
    const isRepair = ({ region_id }: { readonly region_id: Id }): boolean =>
      checkers.repairReasonFor(region_id) !== undefined;
    return ok([...reasons.filter(isRepair), ...reasons.filter((reason) => !isRepair(reason))]);
  },
  "GET operators/{}": (deps, { args: [text = ""], query }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const { operators } = deps.cluster.coordinator;
    const operator = operators.get(id) ?? operators.finished(id);
    const show = query.has("object") ? operatorJson : opWithStatusText;
    return operator === undefined ? fail(404, "operator not found") : ok(show(deps, operator));
  },
  "DELETE operators/{}": ({ cluster }, { args: [text = ""] }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const isCancelled = cluster.coordinator.operators.cancel(id, "cancelled by request");
    return isCancelled ? ok("The pending operator is canceled.") : fail(404, "operator not found");
  },
});
