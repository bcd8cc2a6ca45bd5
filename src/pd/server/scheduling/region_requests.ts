/**
 * Splits and scatters regions for clients: starts operators and waits until heartbeats show the
 * splits.
 */
import { sleep } from "../../../base/timers/index.js";
import type { RaftCluster } from "../cluster.js";

/**
 * Milliseconds between two checks whether the splits are done: the first wait and the longest.
 * Source: pd splitter.
 */
const WAIT_FIRST_MS = 20;
const WAIT_MAX_MS = 1000;
/**
 * Checks when the request sets no limit, and at most. Source: pd defaultRetryLimit, watchInterval.
 */
const RETRY_LIMIT = 10;
const RETRY_LIMIT_MAX = 100;

export interface SplitResult {
  /** Share of the keys that are region boundaries now, 0 to 100. */
  readonly percentage: number;
  /** Regions that start at one of the keys. */
  readonly regionIds: readonly number[];
}

/** Splits at `keys` and waits for the result up to `retryLimit` times (0 = 10). */
export async function splitRegions(
  cluster: RaftCluster,
  keys: readonly Uint8Array[],
  retryLimit: number,
): Promise<SplitResult> {
  const { splitter } = cluster.coordinator;
  const tries = Math.min(RETRY_LIMIT_MAX, retryLimit || RETRY_LIMIT);
  let waitMs = WAIT_FIRST_MS;
  for (let tried = 0; splitter.found(keys).length < keys.length && tried < tries; tried++) {
    splitter.split(keys);
    await sleep(waitMs);
    waitMs = Math.min(WAIT_MAX_MS, waitMs * 2);
  }
  const found = splitter.found(keys);
  const percentage = keys.length === 0 ? 100 : Math.floor((found.length * 100) / keys.length);
  return { percentage, regionIds: [...new Set(found)] };
}

export interface ScatterResult {
  /** Share of the regions that are well placed or have an operator, 0 to 100. */
  readonly percentage: number;
  readonly failedIds: readonly number[];
  /** Why, in the order of failedIds. */
  readonly failures: readonly string[];
}

/** Scatters regions of one group. */
export function scatterRegions(cluster: RaftCluster, ids: readonly number[], group: string): ScatterResult {
  const failedIds: number[] = [];
  const failures: string[] = [];
  for (const id of ids) {
    const region = cluster.basic.getRegion(id);
    const outcome =
      region === undefined
        ? { ok: false as const, reason: `region ${id} not found` }
        : cluster.coordinator.scatterer.scatter(region, group);
    if (outcome.ok) continue;
    failedIds.push(id);
    failures.push(outcome.reason);
  }
  const done = ids.length - failedIds.length;
  const percentage = ids.length === 0 ? 100 : Math.floor((done * 100) / ids.length);
  return { percentage, failedIds, failures };
}
