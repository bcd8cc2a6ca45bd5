/** The face for what runs before Node's version is known to suffice, and so must not load the rest of index.ts. */
export { nodeProblem } from "./node_version.js";
