/** Which stores understand a capability (base/capabilities.ts), and who may join. PURE. */
import { type Lacking, tooOldText, understands } from "../../base/index.js";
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
  return unknown.length === 0 ? undefined : { kind: "invalid", message: tooOldText(store, unknown) };
}
