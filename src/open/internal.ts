/** The face for sister folders, wider than what is published. */

export { holdsData } from "./existing.js";
export { type Lease, leaseNode } from "./thread.js";
export { YieldingNode } from "./yielding.js";
