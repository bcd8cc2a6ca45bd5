export {
  TSO_UPDATE_INTERVAL_MS,
  TsoAllocator,
  type TsoAllocatorMetrics,
  type TsoAllocatorOptions,
  type TsoAnswer,
  type TsoEffects,
} from "./allocator.js";
export { type Timestamp, TimestampOracle, TSO_SAVE_INTERVAL_MS, timestampToU64 } from "./oracle.js";
export { catchUpMs, PhysicalClock } from "./physical_clock.js";
