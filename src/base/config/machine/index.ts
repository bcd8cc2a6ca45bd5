/** The limits of the machine or container. The client imports them from here, without the rest of the configuration. */
export { cpuCoresQuota, systemText, unescapedPath, usableCores } from "./cgroup.js";
export { shareMemory, usableMemoryBytes } from "./memory_limit.js";
