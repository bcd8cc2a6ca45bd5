export * from "./region_labels.js";
export * from "./rule.js";
export { rangeOf } from "./rule_ranges.js";
export * from "./rule_set.js";
export * from "./segments.js";
