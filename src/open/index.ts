export * from "../client/index.js";
export { open } from "./open.js";
export type { OpenOptions, OpenTarget } from "./target.js";
