/** The direct call (direct.ts) by which a commit in two phases has its reads checked, one page at a time. */
import { flagOf, listOf, numberOf, type Part, packParts, partOf, partsOf, required } from "./parts.js";

/** The range `[key, end)`, in which an empty end is no bound. Without an end, it is that key alone. */
export interface ReadItem {
  readonly key: Uint8Array;
  readonly end?: Part;
}

export interface CheckRequest {
  /** The start_ts of the transaction's own locks. */
  readonly lockTs: bigint;
  readonly readTs: bigint;
  readonly commitTs: bigint;
  /** At most CHECKED_READS_MAX, in Regions that one store leads. No range reaches beyond its Region. */
  readonly items: readonly ReadItem[];
}

/** A key of which a read at commit_ts finds another version than a read at read_ts. */
export interface ReadChange {
  readonly key: Uint8Array;
  /** Of the new version; 0n if the key has no value any more. */
  readonly commitTs: bigint;
  readonly hasExpired: boolean;
}

export interface CheckedPage {
  /** If it is set, the other fields mean nothing. */
  readonly change?: ReadChange | undefined;
  /**
   * For each of the first items, the keys that the client must compare itself: those that are locked, and changed ones
   * that may belong to a queue or a named lock. All other keys of these items are unchanged.
   */
  readonly doubts: readonly (readonly Uint8Array[])[];
  /** Set if the last of those items is checked only below this key. */
  readonly nextKey?: Part;
}

/** `context` is an encoded kvrpcpb.Context. */
export function packCheck(context: Uint8Array, { commitTs, items, lockTs, readTs }: CheckRequest): Uint8Array {
  return packParts([
    context,
    ...[lockTs, readTs, commitTs].map(partOf),
    ...items.flatMap(({ end, key }) => [key, end]),
  ]);
}

export function checkRequestOf(bytes: Uint8Array): CheckRequest & { readonly context: Uint8Array } {
  const [context, lock, read, commit, ...bounds] = required(partsOf(bytes));
  const items: ReadItem[] = [];
  for (let at = 0; at < bounds.length; at += 2) items.push({ key: required(bounds[at]), end: bounds[at + 1] });
  const tsOf = (part: Part): bigint => required(numberOf(part));
  return { context: required(context), lockTs: tsOf(lock), readTs: tsOf(read), commitTs: tsOf(commit), items };
}

export function packCheckedPage({ change, doubts, nextKey }: CheckedPage): Uint8Array {
  const changed = [change?.key, partOf(change?.commitTs), flagOf(change?.hasExpired === true)];
  return packParts([...changed, nextKey, ...doubts.map(packParts)]);
}

/** Returns undefined if the call was declined. */
export function checkedPageOf(bytes: Uint8Array): CheckedPage | undefined {
  const parts = partsOf(bytes);
  if (parts === undefined) return undefined;
  const [key, commit, expired, nextKey, ...doubts] = parts;
  const change = key && { key, commitTs: required(numberOf(commit)), hasExpired: expired !== undefined };
  return { change, nextKey, doubts: doubts.map(listOf) };
}
