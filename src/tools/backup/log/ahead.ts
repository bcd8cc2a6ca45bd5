/** Prefetches from a target, so that a long log does not cost a round trip for each file. */
import { bufferBytes } from "../../../base/config/index.js";
import { MIB, reportedElsewhere, rethrowAssertion } from "../../../base/index.js";

/** Returns the most fetches under way. An S3 place holds up to 8 MiB for each read that has begun. */
export function aheadMax(): number {
  return Math.floor(bufferBytes("objectsAhead") / (8 * MIB));
}

/**
 * Yields `fetch` of each item in order. The number of fetches under way doubles from 1 up to `limit()`, so a
 * reader that stops early has wasted few. A failure is thrown when the reader reaches it.
 */
export async function* fetchedAhead<Item, T>(
  items: Iterable<Item>,
  fetch: (item: Item) => Promise<T>,
  limit: () => number = aheadMax,
): AsyncGenerator<T> {
  const source = items[Symbol.iterator]();
  const begun: Promise<T>[] = [];
  try {
    for (let width = 1; ; width = Math.min(2 * width, limit())) {
      while (begun.length < width) {
        const next = source.next();
        if (next.done === true) break;
        const fetching = fetch(next.value);
        fetching.catch(reportedElsewhere);
        begun.push(fetching);
      }
      const first = begun.shift();
      if (first === undefined) return;
      yield await first;
    }
  } finally {
    await Promise.all(begun.map((fetching) => fetching.catch(rethrowAssertion)));
  }
}

/** Returns `fetch` of each item, with a bounded number under way. */
export async function fetchAll<Item, T>(items: Iterable<Item>, fetch: (item: Item) => Promise<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const each of fetchedAhead(items, fetch)) all.push(each);
  return all;
}

export function* numbersFrom(first: number, last = Number.POSITIVE_INFINITY): Generator<number> {
  for (let number = first; number <= last; number++) yield number;
}
