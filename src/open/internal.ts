/** The face for sister folders, wider than what is published. */

export { holdsData } from "./store_exists.js";
export { type Lease, leaseNode } from "./thread.js";
export { YieldingNode } from "./yielding_node.js";
