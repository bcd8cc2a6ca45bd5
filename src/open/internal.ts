/** Exports for other folders of src, beyond the published API. */

export { holdsData } from "./store_exists.js";
export { type Lease, leaseNode } from "./thread.js";
export { YieldingNode } from "./yielding_node.js";
