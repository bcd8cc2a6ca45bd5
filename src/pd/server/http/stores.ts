/** PD's HTTP API: removing and restoring stores, their labels and limits. */
import { isJsonObject } from "../../../base/index.js";
import { type Id, labelValue, parseId, type StoreLabel } from "../../core/index.js";
import type { LimitKind } from "../../schedule/index.js";
import { LABEL } from "../scheduling/config.js";
import { changeFor } from "./config.js";
import { type Answer, badId, bootstrapped, fail, type HttpDeps, ok, type Routes, refused, storeOf } from "./route.js";

const ONLY_DEFAULT_LIMITS_END =
  "the limits of single stores cannot be temporary: omit ttlSecond, or POST stores/limit without labels";
/** The values of a switch in a query; null: it is absent. */
const SWITCH = new Map([
  [null, false],
  ["false", false],
  ["true", true],
  ["", true],
]);
const WEIGHT_MAX = 1e6;
const LIMIT_KINDS: readonly LimitKind[] = ["add-peer", "remove-peer"];

async function changeState(
  { cluster }: HttpDeps,
  text: string,
  state: string,
  query: URLSearchParams,
): Promise<Answer> {
  const id = parseId(text);
  if (id === undefined) return badId(text);
  if (state === "up") {
    const wrong = await cluster.restoreStore(id);
    return wrong === undefined ? ok("The store's state is updated.") : refused(wrong, text);
  }
  if (state !== "offline") return fail(400, `invalid state ${state}`);
  const switches = ["shrink", "check"].map((name) => SWITCH.get(query.get(name)));
  if (switches.includes(undefined)) return fail(400, "shrink and check must be true or false");
  const [shrinks = false, isCheck = false] = switches;
  const fellows = query.getAll("with").map(parseId);
  if (!fellows.every((it) => it !== undefined)) return fail(400, "with must be the id of a store");
  const physicallyDestroyed = query.has("force");
  const wrong = await cluster.removeStore(id, { physicallyDestroyed, shrinks, fellows, isCheck });
  return wrong === undefined ? ok("The store is set as Offline.") : refused(wrong, text);
}

function labelsOf(body: Readonly<Record<string, unknown>>): StoreLabel[] | undefined {
  const labels: StoreLabel[] = [];
  for (const [key, value] of Object.entries(body)) {
    if (!LABEL.test(key) || typeof value !== "string") return undefined;
    if (value !== "" && !LABEL.test(value)) return undefined;
    labels.push({ key, value });
  }
  return labels;
}

async function setLimits(
  deps: HttpDeps,
  ids: readonly Id[],
  body: Readonly<Record<string, unknown>>,
  ttl = "",
): Promise<Answer> {
  const { rate, type } = body;
  if (typeof rate !== "number" || !(rate > 0)) return fail(400, "invalid rate");
  const kinds = LIMIT_KINDS.filter((kind) => type === undefined || type === kind);
  if (kinds.length === 0) return fail(400, `unknown limit type ${String(type)}`);
  if (ttl !== "") return changeFor(deps, Object.fromEntries(kinds.map((kind) => [`default-${kind}`, rate])), ttl);
  await deps.storeSettings.setLimits(ids, kinds, rate);
  return ok("Set store limit successfully.");
}

export const STORE_ROUTES: Routes = bootstrapped({
  "DELETE store/{}": (deps, { args: [id = ""], query }) => changeState(deps, id, "offline", query),
  "POST store/{}/state": (deps, { args: [id = ""], query }) =>
    changeState(deps, id, (query.get("state") ?? "").toLowerCase(), query),
  "POST store/{}/label": async ({ cluster }, { args: [text = ""], body, query }) => {
    const id = parseId(text);
    if (id === undefined) return badId(text);
    const labels = labelsOf(body);
    if (labels === undefined) return fail(400, "invalid label");
    const wrong = await cluster.setStoreLabels(id, labels, query.has("force"));
    return wrong === undefined ? ok("The store's label is updated.") : refused(wrong, text);
  },
  "DELETE store/{}/label": {
    json: async (deps, { args: [text = ""] }, key) => {
      const store = storeOf(deps, text);
      if ("status" in store) return store;
      if (typeof key !== "string" || !LABEL.test(key)) {
        return fail(400, 'invalid label: the body is its key as a JSON string, such as "zone"');
      }
      const { id, labels } = store.meta;
      if (!labels.some((label) => label.key === key)) {
        return fail(500, `the label key ${key} does not exist`);
      }
      const wrong = await deps.cluster.setStoreLabels(id, [{ key, value: "" }], false);
      if (wrong !== undefined) return refused(wrong, text);
      return ok(`The label ${key} is deleted for store ${id}.`);
    },
  },
  "POST store/{}/limit": (deps, { args: [text = ""], body, query }) => {
    if (query.get("ttlSecond")) return fail(400, ONLY_DEFAULT_LIMITS_END);
    const store = storeOf(deps, text);
    return "status" in store ? store : setLimits(deps, [store.meta.id], body);
  },
  "POST store/{}/weight": async (deps, { args: [text = ""], body }) => {
    const store = storeOf(deps, text);
    if ("status" in store) return store;
    const [leader, region] = [body.leader, body.region].map(Number) as [number, number];
    if (!(leader >= 0 && region >= 0 && leader + region < WEIGHT_MAX))
      return fail(400, "weights must be non-negative numbers: leader, region");
    await deps.storeSettings.setWeight(store.meta.id, { leader, region });
    return ok("The store's weight is updated.");
  },
  "POST stores/limit": (deps, { body, query }) => {
    const { labels = {} } = body;
    if (!isJsonObject(labels)) return fail(400, "invalid labels");
    const wanted = Object.entries(labels);
    const ttl = query.get("ttlSecond") ?? "";
    if (ttl !== "" && wanted.length > 0) return fail(400, ONLY_DEFAULT_LIMITS_END);
    const stores = deps.cluster.basic.getStores();
    const chosen = stores.filter((store) => wanted.every(([key, value]) => labelValue(store, key) === value));
    const ids = chosen.map(({ meta }) => meta.id);
    return setLimits(deps, ids, body, ttl);
  },
  "GET stores/limit": ({ cluster }) => {
    const { limits } = cluster.coordinator.operators;
    const shown = cluster.basic.getStores().map(({ meta }) => [
      meta.id.toString(),
      {
        "add-peer": limits.rate(meta.id, "add-peer"),
        "remove-peer": limits.rate(meta.id, "remove-peer"),
      },
    ]);
    return ok(Object.fromEntries(shown));
  },
  "DELETE stores/remove-tombstone": async ({ cluster }) => {
    const removed = await cluster.removeTombstones();
    return ok(`Remove tombstone successfully: ${removed} stores.`);
  },
});
