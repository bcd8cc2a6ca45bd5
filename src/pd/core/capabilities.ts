/** Which stores understand a capability (base/capabilities.ts), and who may join. PURE. */
import { type Lacking, understands } from "../../base/index.js";
import { hasRegistered, isRemoved, type StoreDescriptor, type StoreInfo } from "./store_info.js";
import type { Refusal } from "./store_rules.js";

/**
 * Returns the stores that may not understand a capability. A store that is down or is being removed
 * counts, because it may come back and read its regions' logs. One that `pd recover` was told is lost does not.
 */
export function storesLacking(stores: readonly StoreInfo[], capability: string): Lacking {
  const lacking = stores
    .map(({ meta }) => meta)
    .filter((meta) => !isRemoved(meta) && !understands(meta.gitHash, capability))
    .filter((meta) => hasRegistered(meta) || !meta.physicallyDestroyed);
  return {
    lackingStoreIds: lacking.map(({ id }) => id),
    unregisteredStoreIds: lacking.filter((meta) => !hasRegistered(meta)).map(({ id }) => id),
  };
}

/** Returns why `store` cannot register in a cluster that has used `inUse`, or undefined. */
export function checkCapabilities(store: StoreDescriptor, inUse: Iterable<string>): Refusal | undefined {
  const unknown = [...inUse].filter((name) => !understands(store.gitHash, name));
  if (unknown.length === 0) return undefined;
  const message =
    `store ${store.id} at ${store.address} runs a version of Rutile that is too old for this ` +
    `cluster, which has used ${unknown.join(", ")}: start it on the same data directory with the ` +
    "version that the other stores run";
  return { kind: "invalid", message };
}
