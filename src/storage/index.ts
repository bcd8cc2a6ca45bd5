export { type Properties, propertiesOf } from "./debug/properties.js";
export type { RegionRecords, StoreDebug } from "./debug/store.js";
export type { DeadlockHooks, OpenDeadlockTransport } from "./lock/deadlock.js";
export { apiVersionOf, STORAGE_DEFAULTS, type StorageOptions } from "./options.js";
export type { CheckLeaderPort, LeaderInfo } from "./resolved_ts/leaders.js";
export { inSlices, SLICE_ITEMS } from "./slices.js";
export { type RunningStore, type StartDeps, type StartOptions, startStore } from "./start.js";
export type * from "./txn/types.js";
export * from "./types.js";
