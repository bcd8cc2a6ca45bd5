/** For threads that read ranges which the store lends them. */
export { openLentRegion } from "../region/kv_engine.js";
export { serveTasks } from "../threads/serve.js";
export { TxnSnapshot } from "../txn/snapshot.js";
export { RangePairs, RangeReadError } from "./ranges.js";
