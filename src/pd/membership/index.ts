export { HostAgent } from "./agent.js";
export { removeStoredKeys } from "./etcd/key_files.js";
export type { Front, HostSettings, PdFronts } from "./ports.js";
export { hostHooks } from "./service.js";
export { systemPorts } from "./system.js";
