export { ID_ALLOC_STEP, IdAllocator } from "./allocator.js";
export * from "./roll_call.js";
