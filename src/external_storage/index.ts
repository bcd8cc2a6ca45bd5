export type { AllowedStorage } from "./allowed.js";
export { openStorage } from "./open.js";
export { S3Storage } from "./s3.js";
export type * from "./types.js";
export { parseLocation } from "./url.js";
