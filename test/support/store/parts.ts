/** The dependencies of a single store, beside its engine, its clock and PD. */
import { Prng } from "../../../src/base/index.js";
import { realTimers } from "../../../src/base/timers/index.js";
import { MemorySnapDisk, MemorySnapFiles, type StoreDeps } from "../../../src/store/raftstore/index.js";

export type LoneParts = Pick<StoreDeps, "timers" | "prng" | "snapFiles" | "transport">;

/** Returns real timers, a fixed seed, and a transport without other stores. */
export function loneParts(): LoneParts {
  return {
    timers: realTimers,
    prng: new Prng(1n),
    snapFiles: new MemorySnapFiles(new MemorySnapDisk(), realTimers),
    transport: () => ({ send: () => "full", flush: () => {} }),
  };
}
