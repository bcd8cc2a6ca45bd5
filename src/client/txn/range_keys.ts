/** The keys that a transaction or snapshot sees in a range, for the calls that count or delete them. */

import { mapKey } from "../arguments.js";
import { BYTES, type BytesForm, type Coding } from "../coding.js";
import type { WireRange } from "../key_mode.js";
import type { KvPair, OperationOptions } from "../types.js";
import { hiddenIn, seesJobs } from "./internal_keys.js";
import { type ReadView, readRange } from "./own_reads.js";
import { sumRange } from "./sums/range_sum.js";

const PAGE_KEYS = 1024;
const WIRE_KEYS: Coding<BytesForm> = { ...BYTES, key: (wireKey) => wireKey as BytesForm["key"] };

/** Yields the first `limit` keys in request form, without copying them. All pages share one timeout. */
export function keysIn(
  view: ReadView,
  range: WireRange,
  limit: number,
  options: OperationOptions,
): AsyncIterable<KvPair> {
  const op = view.newOp();
  const plan = { range, limit, keyOnly: true, pageSize: PAGE_KEYS };
  return readRange(
    () => ({ ...view, newOp: () => op.fork() }),
    () => ({ plan, options, reverse: false, givesArrays: false }),
    WIRE_KEYS,
  ) as AsyncIterable<KvPair>;
}

export async function countKeys(
  view: ReadView,
  range: WireRange,
  limit: number,
  options: OperationOptions,
): Promise<number> {
  if (!view.checksReads || limit === Infinity) return countInStores(view, range, limit, options);
  // The read set needs the key at which the limit is reached.
  let count = 0;
  for await (const _ of keysIn(view, range, limit, options)) count++;
  return count;
}

async function countInStores(
  view: ReadView,
  range: WireRange,
  limit: number,
  options: OperationOptions,
): Promise<number> {
  const isHidden = hiddenIn(range, view.mode, options);
  const op = view.newOp();
  const own = await view.own(range, op, (writes) => {
    view.reads?.cover({ range, reverse: false, seesJobs: seesJobs(range, view.mode, options) });
    return writes.range(range, false);
  });
  const reader = await view.reader(op);
  const { totalKvs } = await sumRange(reader, "count", range, limit + own.length, op, isHidden);
  view.reads?.noteScanned(Number(totalKvs));
  if (own.length === 0) return Number(totalKvs);
  const replaced = await reader.batchGet(
    own.map(({ key }) => key),
    op,
  );
  const counted = (key: Uint8Array, value: Uint8Array | undefined): number =>
    value === undefined || isHidden?.(key, value) ? 0 : 1;
  let count = Number(totalKvs);
  for (const { key, value } of own) count += counted(key, value) - counted(key, replaced.get(mapKey(key)));
  return Math.min(limit, count);
}
