/** Keys and bytes by prefix, one level at a time, as `du` shows a directory. */

import { compareBytes, EMPTY_BYTES, type KeyRange, nextKey, prefixNext } from "../../../base/index.js";
import { arrayPrefixRange, decodeArrayKey, encodeArrayKey } from "../../../format/codec/index.js";
import { earlierEnd } from "../../region/locator.js";
import { isEmptyRange, pairsOf, scanPages } from "../../region/scan.js";
import type { TxnClientContext } from "../context.js";
import type { SnapshotReader } from "../snapshot_reader.js";
import { sumRange } from "./range_sum.js";

const SEPARATORS = new Set(Buffer.from("/:!"));

export interface Usage {
  /** "prefix": the keys that begin with `name`. "key": that key alone. "rest": all further keys, from `name` on. */
  readonly kind: "prefix" | "key" | "rest";
  readonly name: Uint8Array;
  readonly keys: number;
  /** Of keys and values, without compression and old versions. */
  readonly bytes: number;
  readonly isEstimate: boolean;
}

type Group = Pick<Usage, "kind" | "name"> & { readonly end: Uint8Array };

/** A level ends with the next part of an array key, or with the next separator of a string key. */
export function groupOf(key: Uint8Array, prefix: Uint8Array): Group {
  const alone: Group = { kind: "key", name: key, end: nextKey(key) };
  const parts = decodeArrayKey(key);
  if (parts !== undefined) {
    const level = parts.slice(0, (decodeArrayKey(prefix)?.length ?? 0) + 1);
    if (level.length === parts.length) return alone;
    return { kind: "prefix", name: encodeArrayKey(level), end: arrayPrefixRange(level).end };
  }
  const at = key.findIndex((byte, i) => i >= Math.max(1, prefix.length) && SEPARATORS.has(byte));
  const name = key.subarray(0, at + 1);
  return at < 0 ? alone : { kind: "prefix", name, end: prefixNext(name) };
}

/** Returns the keys below a prefix or an encoded array. */
export function rangeBelow(prefix: Uint8Array): KeyRange {
  const parts = decodeArrayKey(prefix);
  if (parts !== undefined) return arrayPrefixRange(parts);
  return {
    start: prefix,
    end: prefix.every((byte) => byte === 0xff) ? EMPTY_BYTES : prefixNext(prefix),
  };
}

/** The user keys of one kind, transactional or raw. */
export interface UsageSource {
  firstKey(range: KeyRange): Promise<Uint8Array | undefined>;
  sum(range: KeyRange): Promise<Omit<Usage, "kind" | "name">>;
}

/** All its answers are of one snapshot. */
export interface TxnUsageSource extends UsageSource {
  lastKey(range: KeyRange): Promise<Uint8Array | undefined>;
}

export function txnUsageSource(context: TxnClientContext, reader: SnapshotReader): TxnUsageSource {
  const { mode } = context.parts;
  const outermost = async ({ end, start }: KeyRange, reverse: boolean): Promise<Uint8Array | undefined> => {
    const plan = { range: mode.range(start, end), limit: 1, pageSize: 1, keyOnly: true };
    const deps = reader.scanDeps(true, reverse, () => context.newOp());
    const { value: pair } = await pairsOf(scanPages(plan, deps, reverse)).next();
    return pair ? mode.fromWire(pair.key) : undefined;
  };
  return {
    firstKey: (range) => outermost(range, false),
    lastKey: (range) => outermost(range, true),
    async sum({ end, start }) {
      const range = mode.range(start, end);
      const sum = await sumRange(reader, "estimate", range, Infinity, context.newOp());
      const keys = Number(sum.totalKvs);
      const bytes = Number(sum.totalBytes) - keys * (range.start.length - start.length);
      return { keys, bytes, isEstimate: sum.isEstimate };
    },
  };
}

/** Returns the first `limit` groups below a prefix or an encoded array, and the rest; the largest first. */
export async function usageBelow(
  source: UsageSource,
  prefix: Uint8Array,
  limit: number,
  within = rangeBelow(prefix),
): Promise<Usage[]> {
  const found: Usage[] = [];
  for (let left = within; found.length <= limit && !isEmptyRange(left);) {
    const key = await source.firstKey(left);
    if (key === undefined) break;
    const { end, ...group }: Group =
      found.length < limit ? groupOf(key, prefix) : { kind: "rest", name: key, end: left.end };
    found.push({ ...group, ...(await source.sum({ start: key, end: earlierEnd(end, left.end) })) });
    left = { ...left, start: end };
  }
  return found.sort((a, b) => b.bytes - a.bytes || compareBytes(a.name, b.name));
}
