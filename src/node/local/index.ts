// For the declarations of `rutile/testing`. Through ../index.ts they would lead to those of the whole server.
export type { CertificatePaths } from "../certificate_folder.js";
export type { RunOptions } from "../process/environment.js";
export { type ChildExit, ChildServer, exitText } from "./child.js";
export { CHOSEN_KEYS } from "./inherited_keys.js";
export {
  LocalCluster,
  type LocalClusterHooks,
  type LocalClusterOptions,
  type LocalPorts,
  type LocalStore,
} from "./local_cluster.js";
export {
  announceUp,
  openUp,
  runUp,
  settleUp,
  type UpOptions,
  type UpOutput,
} from "./up.js";
export type { UpInfo, UpStore } from "./up_info.js";
