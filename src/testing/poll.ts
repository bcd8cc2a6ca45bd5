/** Waits for a state by polling. */
import { poll } from "../base/timers/index.js";
import { ClusterError } from "./options.js";

/** Interval between two checks, ms. */
export const POLL_MS = 50;

/**
 * Calls `check` until it returns undefined. After `limitMs` throws ClusterError with the last text
 * that `check` returned, which says what was still missing.
 */
export async function until(limitMs: number, what: string, check: () => Promise<string | undefined>): Promise<void> {
  const missing = await poll({ pauseMs: POLL_MS, limitMs }, check, (text) => text === undefined);
  if (missing !== undefined) throw new ClusterError(`${what}: not within ${limitMs} ms: ${missing}`);
}
