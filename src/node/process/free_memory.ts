/**
 * Gives memory back that the process has freed. glibc's allocator keeps it in an arena for each thread, and
 * returns only the end of an arena. So without this, a store would hold the sum of all its threads' peaks for good.
 *
 * The allocator serves the whole process, so a store inside an application does it only after the visit of a tool,
 * and near the limit of a small container.
 */
import { promisify } from "node:util";
import { usableMemoryBytes } from "../../base/config/index.js";
import { GIB, MIB, rethrowAssertion } from "../../base/index.js";
import { IS_NODE } from "../../base/os/index.js";
import { pollDelayMs, startTimer, type Timer } from "../../base/timers/index.js";
import { loadLibrary } from "../../engine/index.js";

/** A busy store soon needs again what it has given back, and pays a page fault for each 4 KiB. */
const CHECK_MS = 10_000;
/** Less is not worth the page faults when it is needed again. */
const WORTH_BYTES = 16 * MIB;
/** Memory can become free without a change in the size of the process. */
const QUIET_MS = 30_000;
/** A trim locks one arena after the other, so it rests this many times as long as it has taken. */
const REST_PER_WORK = 100;

/** The resident bytes of the process at one moment. */
export interface Resident {
  readonly bytes: number;
  readonly atMs: number;
}

/** Returns whether to trim, given the beginning and the end of the last trim. */
export function isTrimDue(before: Resident, after: Resident, now: Resident): boolean {
  const restedMs = now.atMs - after.atMs;
  if (restedMs >= QUIET_MS) return true;
  if (restedMs < REST_PER_WORK * (after.atMs - before.atMs)) return false;
  return Math.max(before.bytes, now.bytes) - after.bytes >= WORTH_BYTES;
}

interface AllocatorCall {
  (...values: number[]): unknown;
  async(value: number, done: (error: unknown) => void): void;
}

/** Returns a function of the allocator; undefined without glibc or koffi. */
function loadCall(name: string, ...parameters: string[]): AllocatorCall | undefined {
  if (process.platform !== "linux" || !IS_NODE) return undefined;
  try {
    return loadLibrary(null).func(name, "int", parameters);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

let loadedTrim: AllocatorCall | undefined;

function loadTrim(): AllocatorCall | undefined {
  loadedTrim ??= loadCall("malloc_trim", "size_t");
  return loadedTrim;
}

/** Goes on for the life of the process, and does not keep it alive. */
export function giveBackFreeMemory(checkMs = CHECK_MS): void {
  const resident = (): Resident => ({ bytes: process.memoryUsage.rss(), atMs: performance.now() });
  let before = resident();
  let after = before;
  const check = async (): Promise<void> => {
    const now = resident();
    if (isTrimDue(before, after, now)) {
      const trim = loadTrim();
      if (trim === undefined) return;
      await promisify(trim.async)(0);
      [before, after] = [now, resident()];
    }
    checkLater();
  };
  // Reading the size needs a file descriptor, and a process that has none left must go on.
  const checkOrWait = (): Promise<void> =>
    check().catch((error: unknown) => {
      rethrowAssertion(error);
      checkLater();
    });
  const checkLater = (): void => void startTimer(checkOrWait, pollDelayMs(checkMs)).unref();
  checkLater();
  giveBackNearLimit();
}

/** By then the threads of a backup have ended. */
const AFTER_VISIT_MS = 5000;
let afterVisit: Timer | undefined;

/** Trims once, when the calls have ceased. It uses no other thread, because this one may be terminated meanwhile. */
export function giveBackAfterVisit(): void {
  // The timer can outlive `close()`, and koffi aborts the process if a thread is terminated in a declaration.
  const trim = loadTrim();
  afterVisit?.stop();
  afterVisit = startTimer(() => trim?.(0), AFTER_VISIT_MS);
  afterVisit.unref();
}

/** Up to this limit, what the allocator keeps within CHECK_MS can get the process killed. */
const SMALL_LIMIT_BYTES = GIB;
const NEAR_LIMIT_SHARE = 2 / 3;
const NEAR_LIMIT_CHECK_MS = 200;
/** A parameter of glibc's mallopt: blocks of this size or more go back to the system as soon as they are freed. */
const M_MMAP_THRESHOLD = -3;

/** Trims whenever the process has grown near a small limit, until `signal` aborts. It uses no other thread either. */
export function giveBackNearLimit(signal?: AbortSignal): void {
  const trim = usableMemoryBytes() <= SMALL_LIMIT_BYTES ? loadTrim() : undefined;
  if (trim === undefined) return;
  // glibc would raise the threshold to 32 MiB, and copies of large values pile up between two checks of a busy thread.
  loadCall("mallopt", "int", "int")?.(M_MMAP_THRESHOLD, MIB);
  let leastBytes = 0;
  const check = (): void => {
    if (signal?.aborted) return;
    startTimer(check, NEAR_LIMIT_CHECK_MS).unref();
    try {
      const bytes = process.memoryUsage.rss();
      leastBytes = Math.min(leastBytes, bytes);
      if (bytes < Math.max(NEAR_LIMIT_SHARE * usableMemoryBytes(), leastBytes + WORTH_BYTES)) return;
      trim(0);
      leastBytes = process.memoryUsage.rss();
    } catch (error) {
      // As above, no file descriptor may be left.
      rethrowAssertion(error);
    }
  };
  check();
}
