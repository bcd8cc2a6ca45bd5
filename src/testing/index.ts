export { Cluster } from "./cluster.js";
export type { Party } from "./network.js";
export { ClusterError, type ClusterOptions, type ConfigValue } from "./options.js";
export { REGION_ERROR_KINDS, type RegionErrorKind } from "./region_errors.js";
export type {
  ClusterRegion,
  ClusterStore,
  KeyOptions,
  LinkFilter,
  RequestFilter,
  SplitOptions,
} from "./types.js";
