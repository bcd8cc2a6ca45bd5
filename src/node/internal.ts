/** The face for open() and ctl. It has none of the code of a node, which runs in a thread that loads it. */

export { keptKeyPathFor } from "./continuous_backup/kept_key.js";
export { keepsTarget } from "./continuous_backup/kept_target.js";
export type { FromNode, LeaseRequest, SentError, ToNode } from "./thread/protocol.js";
