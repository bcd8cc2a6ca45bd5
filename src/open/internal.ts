/** The face for sister folders, wider than what is published. */
export { type Lease, leaseNode } from "./thread.js";
