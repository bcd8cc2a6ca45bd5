/** Bugs of the ranges that scans pass over. Only drawn clusters have those. */
import type { Bug } from "./bug.js";

export const DEAD_SPAN_BUGS: readonly Bug[] = [
  {
    name: "dead_span_hides_put",
    what: "a key that is written again stays in its dead span",
    file: "src/store/storage/dead/table.ts",
    edits: [{ find: "list.revive(bytes, at, end);", replace: "" }],
  },
  {
    name: "dead_span_hides_the_past",
    what: "a read passes over keys that were deleted, or have expired, only after its timestamp",
    file: "src/store/storage/dead/span.ts",
    workload: "expiry",
    edits: [{ find: "claim.time <= reader.time", replace: "true" }],
  },
];
