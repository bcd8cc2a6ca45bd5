export * from "./atomic.js";
export * from "./check.js";
export * from "./checksum.js";
export * from "./expire.js";
export * from "./format.js";
export * from "./ranges_scan.js";
export { type SkippedPage, SkippingScan } from "./skipping_scan.js";
export * from "./store.js";
