export * from "./gc_state.js";
export { readersBarrier } from "./readers_barrier.js";
export * from "./safe_points.js";
export * from "./service_safe_point.js";
