/**
 * Tells a slow disk from a busy processor. Both make a read take long, but only the first gains from more
 * threads, each of which costs memory and a tenth of a second to start.
 */
import { loadU64, type NativeDatabase, SCRATCH_AT } from "./native.js";

const RUSAGE_THREAD = 1;
/** The offset of ru_nvcsw, the voluntary context switches, in struct rusage. */
const SLEEPS_AT = 128;

type Calls = Pick<NativeDatabase, "api" | "block">;

/** Returns how often this thread has slept; NaN where the system does not say. */
function sleeps({ api, block }: Calls): number {
  const isKnown = process.platform === "linux" && api.getrusage(RUSAGE_THREAD, block.address + SCRATCH_AT) === 0;
  // Each thread has slept for its first job, so 0 comes from a sandbox that does not count.
  return (isKnown && loadU64(block.words, SCRATCH_AT + SLEEPS_AT)) || Number.NaN;
}

/** Returns a function that gives the milliseconds since this call, or 0 if the thread has waited for nothing. */
export function watchWaits(calls: Calls): () => number {
  const [startedMs, before] = [performance.now(), sleeps(calls)];
  return () => (sleeps(calls) === before ? 0 : performance.now() - startedMs);
}
