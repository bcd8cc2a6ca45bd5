/** The keys that a transaction or snapshot sees in a range, for the calls that count or delete them. */

import { equalBytes, keyInRange } from "../../base/index.js";
import { BYTES, type BytesForm, type Coding } from "../coding.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import { ALL_LOCKS, isLockKey } from "../records/recognize.js";
import type { KvPair } from "../types.js";
import { type ReadView, readRange } from "./own_reads.js";
import { sumRange } from "./sums/range_sum.js";

const PAGE_KEYS = 1024;
const WIRE_KEYS: Coding<BytesForm> = { ...BYTES, key: (wireKey) => wireKey as BytesForm["key"] };

/** Yields the first `limit` keys as requests carry them, not copies. All pages share one time-out. */
export function keysIn(view: ReadView, range: WireRange, limit: number): AsyncIterable<KvPair> {
  const op = view.newOp();
  const plan = { range, limit, keyOnly: true, pageSize: PAGE_KEYS };
  return readRange(
    () => ({ ...view, newOp: () => op.fork() }),
    () => ({ plan, options: {}, reverse: false, givesArrays: false }),
    WIRE_KEYS,
  ) as AsyncIterable<KvPair>;
}

export async function countKeys(view: ReadView, range: WireRange, limit: number): Promise<number> {
  if (view.reads === undefined || limit === Infinity) return countInStores(view, range, limit);
  // The read set needs the key at which the limit is reached.
  let count = 0;
  for await (const _ of keysIn(view, range, limit)) count++;
  return count;
}

async function countInStores(view: ReadView, range: WireRange, limit: number): Promise<number> {
  const op = view.newOp();
  const own = await view.own(range, op, (writes) => {
    view.reads?.cover({ range, reverse: false });
    return writes.range(range, false);
  });
  const reader = await view.reader(op);
  const { totalKvs } = await sumRange(reader, "count", range, limit + own.length, op);
  if (own.length === 0) return Number(totalKvs);
  const replaced = await reader.batchGet(
    own.map(({ key }) => key),
    op,
  );
  const puts = own.filter(({ value }) => value !== undefined);
  return Math.min(limit, Number(totalKvs) - replaced.size + puts.length);
}

/** Returns which keys deleteRange leaves: those of locks, which have holders, unless the range has nothing else. */
export function sparedIn({ start, end }: WireRange, mode: KeyMode): (key: Uint8Array) => boolean {
  const locks = mode.range(ALL_LOCKS.start, ALL_LOCKS.end);
  const isAmong = (key: Uint8Array): boolean => keyInRange(key, locks.start, locks.end);
  const isAimed = isAmong(start) && (isAmong(end) || equalBytes(end, locks.end));
  return (key) => !isAimed && isAmong(key) && isLockKey(mode.fromWire(key));
}
