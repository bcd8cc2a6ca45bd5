/**
 * Works on the long lists of a request in steps of the scheduler: a request with a million keys must not
 * hold up heartbeats and other requests. read_pool.ts reads data in steps; this file is for the work
 * before and after: checking, encoding, decoding.
 */
import type { JobScheduler } from "../jobs/index.js";

/** A list up to this length is handled at once, and no slice of a longer one has more items. */
export const SLICE_ITEMS = 1024;

/** Runs `work` in a later turn, with the number of items for which that turn has time. */
export function nextSlice<R>(scheduler: JobScheduler, work: (items: number) => R): Promise<R> {
  return scheduler.step("long_list", ({ items }) => work(Math.min(items, SLICE_ITEMS)));
}

/**
 * Returns the results of `use` for each slice, in order; synchronously if the list is short.
 * Errors of `use` are thrown, or reject the promise.
 */
export function inSlices<T, R>(
  scheduler: JobScheduler,
  list: readonly T[],
  use: (part: readonly T[]) => R,
): R[] | Promise<R[]> {
  return list.length <= SLICE_ITEMS ? [use(list)] : sliced(scheduler, list, use);
}

async function sliced<T, R>(scheduler: JobScheduler, list: readonly T[], use: (part: readonly T[]) => R): Promise<R[]> {
  const results: R[] = [];
  for (let from = 0; from < list.length;) {
    await nextSlice(scheduler, (items) => {
      results.push(use(list.slice(from, from + items)));
      from += items;
    });
  }
  return results;
}
