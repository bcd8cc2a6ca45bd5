export { DELETION_ORDER, DeletionSlices } from "./deletion_slices.js";
export type { JobName } from "./jobs.js";
export { type Page, readPage } from "./page.js";
export type { Portion } from "./portion.js";
export { lowerOwnPriority, lowerPriorityOf } from "./priority.js";
export { RateLimiter } from "./rate_limiter.js";
export { JobScheduler } from "./scheduler.js";
