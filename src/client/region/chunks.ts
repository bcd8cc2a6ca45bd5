/**
 * Operations on many keys: groups them by region, cuts the groups into chunks, and sends a bounded
 * number of chunks at a time. When a chunk's region has changed, its keys are grouped again.
 */
import { keyInRange } from "../../base/index.js";
import type { Backoffer } from "./backoff.js";
import type { CachedRegion } from "./cache.js";
import type { RegionLocator } from "./locator.js";
import { RELOAD } from "./request.js";

/** An item of a batch operation. */
export interface Keyed {
  /** In request form. */
  readonly key: Uint8Array;
}

export type SendKeys = (region: CachedRegion, keys: Uint8Array[], op: Backoffer) => Promise<object | typeof RELOAD>;

/** The maximum items and bytes of one request. A single item may exceed `bytesMax`. */
export interface ChunkLimit<T> {
  readonly itemsMax: number;
  readonly bytesMax: number;
  readonly sizeOf: (item: T) => number;
}

interface Chunk<T> {
  readonly region: CachedRegion;
  readonly items: readonly T[];
}

/** Returns `items` in pieces within the limit, in order; a piece has at least one item. */
export function cutChunks<T>(items: readonly T[], limit: ChunkLimit<T>): T[][] {
  const chunks: T[][] = [];
  let chunk: T[] = [];
  let bytes = 0;
  for (const item of items) {
    const size = limit.sizeOf(item);
    const full = chunk.length >= limit.itemsMax || bytes + size > limit.bytesMax;
    if (full && chunk.length > 0) {
      chunks.push(chunk);
      chunk = [];
      bytes = 0;
    }
    chunk.push(item);
    bytes += size;
  }
  if (chunk.length > 0) chunks.push(chunk);
  return chunks;
}

async function toChunks<T extends Keyed>(
  items: readonly T[],
  limit: ChunkLimit<T>,
  locator: RegionLocator,
  op: Backoffer,
): Promise<Chunk<T>[]> {
  const groups = new Map<CachedRegion, T[]>();
  let lookup = op.fork();
  let region: CachedRegion | undefined;
  for (const item of items) {
    if (region === undefined || !keyInRange(item.key, region.startKey, region.endKey)) {
      region = await locator.locate(item.key, lookup);
    }
    if (lookup.spentMs > op.spentMs) lookup = op.fork();
    const group = groups.get(region);
    if (group === undefined) groups.set(region, [item]);
    else group.push(item);
  }
  return [...groups].flatMap(([region, group]) => cutChunks(group, limit).map((part) => ({ region, items: part })));
}

export interface ChunkDeps {
  readonly locator: RegionLocator;
  readonly op: Backoffer;
  readonly concurrencyMax: number;
  /** Whether an error is reported only after all pending chunks have finished. */
  readonly settle?: boolean;
}

/** Sends one chunk. Returns RELOAD if its items must be grouped again. */
export type SendChunk<T> = (
  region: CachedRegion,
  items: readonly T[],
  op: Backoffer,
) => Promise<object | typeof RELOAD>;

/**
 * Sends all items, and rejects with the first error. Each chunk has its own retry budget. Waits add up only across
 * passes in which no chunk succeeds, so an operation that makes progress is limited only by its timeout.
 */
export async function sendChunks<T extends Keyed>(
  items: readonly T[],
  limit: ChunkLimit<T>,
  deps: ChunkDeps,
  send: SendChunk<T>,
): Promise<void> {
  let left = items;
  let { op } = deps;
  while (left.length > 0) {
    const chunks = await toChunks(left, limit, deps.locator, op);
    const { again, longest } = await sendPass(chunks, { ...deps, op }, send);
    op = again.length < left.length ? deps.op : longest;
    left = again;
  }
}

/**
 * Sends each chunk once. Returns the items that must be grouped again, and the Backoffer that has waited longest among
 * their chunks.
 */
async function sendPass<T>(
  chunks: readonly Chunk<T>[],
  deps: ChunkDeps,
  send: SendChunk<T>,
): Promise<{ readonly again: readonly T[]; readonly longest: Backoffer }> {
  const again: T[] = [];
  // Stores would refuse the other chunks of these regions too, so they are not sent.
  const changed = new Set<CachedRegion>();
  let longest = deps.op;
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < chunks.length) {
      const { items, region } = chunks[next++] as Chunk<T>;
      if (!changed.has(region)) {
        const op = deps.op.fork();
        if ((await send(region, items, op)) !== RELOAD) continue;
        changed.add(region);
        if (op.spentMs >= longest.spentMs) longest = op;
      }
      for (const item of items) again.push(item);
    }
  };
  const stop = (error: unknown): never => {
    next = chunks.length;
    throw error;
  };
  const lanes = Math.min(deps.concurrencyMax, chunks.length);
  // Assertions: `stop` throws it again.
  const running = Array.from({ length: lanes }, () => lane().catch(stop));
  // Assertions: the next line throws it.
  if (deps.settle === true) await Promise.allSettled(running);
  await Promise.all(running);
  return { again, longest };
}
