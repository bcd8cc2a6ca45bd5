/** PD's HTTP API: labels of all stores, and stores by label or state. Source: pd server/api/{label,store}.go. */
import type { StoreInfo, StoreLabel } from "../../core/index.js";
import { storeStateName } from "../../core/index.js";
import { showStore } from "./read.js";
import { type Answer, bootstrapped, fail, type HttpDeps, ok, type Routes } from "./route.js";

const STATES = ["up", "offline", "tombstone", "disconnected", "down"];

function shown(deps: HttpDeps, stores: readonly StoreInfo[]): Answer {
  return ok({ count: stores.length, stores: stores.map((store) => showStore(deps, store)) });
}

/** As in PD a part of the text is enough; there it may be a regular expression. */
function contains(text: string, part: string | null): boolean {
  return text.toLowerCase().includes((part ?? "").toLowerCase());
}

export const STORE_LIST_ROUTES: Routes = bootstrapped({
  "GET labels": ({ cluster }) => {
    const all = new Map<string, StoreLabel>();
    for (const { meta } of cluster.basic.getStores())
      for (const label of meta.labels) all.set(`${label.key}=${label.value}`.toLowerCase(), label);
    return ok([...all.values()].map(({ key, value }) => ({ key, value })));
  },
  "GET labels/stores": (deps, { query }) => {
    const isWanted = ({ key, value }: StoreLabel): boolean =>
      contains(key, query.get("name")) && contains(value, query.get("value"));
    const stores = deps.cluster.basic.getStores();
    return shown(
      deps,
      stores.filter(({ meta }) => meta.labels.some(isWanted)),
    );
  },
  "GET stores/check": (deps, { query }) => {
    const { cluster, monotonicMs } = deps;
    const wanted = query
      .getAll("state")
      .map((state) => state.toLowerCase())
      .filter((state) => state !== "");
    const unknown = wanted.find((state) => !STATES.includes(state));
    if (unknown !== undefined) return fail(400, `unknown StoreState: ${unknown}`);
    const stateOf = (store: StoreInfo): string =>
      storeStateName(store, monotonicMs(), cluster.config.maxStoreDownTimeMs).toLowerCase();
    const stores = cluster.basic.getStores();
    return shown(deps, wanted.length === 0 ? stores : stores.filter((store) => wanted.includes(stateOf(store))));
  },
});
