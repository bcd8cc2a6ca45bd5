export { FeedChannel, FeedQuota } from "./channel.js";
export { FeedDelegate } from "./delegate.js";
export type { EntryRows, RowsBySubscription } from "./entry_rows.js";
export { Resolution } from "./resolution.js";
export { BlockSurvey, type FeedScan, IncrementalScan, LockLoad, type ScanStep } from "./scan.js";
export { Subscription } from "./subscription.js";
export { BLOCK_KEYS_MAX, type KeySummary } from "./summary.js";
export type * from "./types.js";
