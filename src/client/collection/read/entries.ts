/**
 * Reads the keys of a selection as one sequence, which merges its ranges. In the order of the key, an entry is the
 * record.
 */
import { type PagePair, pairsOf, type ScanPlan } from "../../region/scan.js";
import { comparePlaces, isAhead, narrowed, type Place, placeOf, type RecordCursor } from "./cursors.js";
import type { Branch, KeySelection, RecordOrder } from "./ranges.js";
import { inPages, type Source } from "./sources.js";

export interface EntryRead {
  readonly order: RecordOrder;
  readonly selection: KeySelection;
  readonly from: RecordCursor | undefined;
  /** The direction in which it reads, which for a previous page is not that of the call. */
  readonly reverse: boolean;
}

/** It has a place if it has come through a merge. */
export type Entry = PagePair & { readonly place?: Place };
type Placed = Required<Pick<Entry, "key" | "value" | "place">>;

/** Each page is twice as long as the one before, up to `pageSizeMax`. */
export type PageSizes = Required<Pick<ScanPlan, "limit" | "pageSize" | "pageSizeMax">>;

/** Fewer would save little, and cost a range that has most of the records many requests. */
const BRANCH_PAGE_MIN = 8;

export function placeIn({ order, selection }: EntryRead, entry: Entry): Place {
  return entry.place ?? placeOf(order, selection, { prefix: order.prefix, hasNull: false }, entry);
}

/** Yields at most `sizes.limit` entries. */
export function entryPages(source: Source, read: EntryRead, sizes: PageSizes): AsyncIterable<readonly Entry[]> {
  const { from, reverse, selection } = read;
  const branches = from ? selection.branches.map((branch) => narrowed(branch, from, reverse)) : selection.branches;
  const [only] = branches;
  if (only && branches.length === 1 && selection.mergedFields === 0)
    return source.pages({ ...sizes, range: only.range, keyOnly: false }, reverse);
  // Twice its share is enough for most branches.
  const share = (size: number): number =>
    Math.min(size, Math.max(BRANCH_PAGE_MIN, Math.ceil((2 * size) / branches.length)));
  const behind = from?.owner.length ? 1 : 0;
  const plan = {
    limit: sizes.limit + behind,
    pageSize: share(sizes.pageSize) + behind,
    pageSizeMax: share(sizes.pageSizeMax) + behind,
    keyOnly: false,
  };
  async function* entriesOf(branch: Branch): AsyncGenerator<Placed, void> {
    for await (const pair of pairsOf(source.pages({ ...plan, range: branch.range }, reverse))) {
      const place = placeOf(read.order, selection, branch, pair);
      if (from === undefined || isAhead(place, from, reverse)) yield { key: pair.key, value: pair.value, place };
    }
  }
  return inPages(merged(branches.map(entriesOf), reverse, sizes.limit), sizes);
}

/** Yields the entries of sorted sequences in order, and one for each place. It begins all sequences at once. */
async function* merged(
  sequences: AsyncGenerator<Placed, void>[],
  reverse: boolean,
  limit: number,
): AsyncGenerator<Placed, void> {
  /** The next entry of each sequence. The one to yield is the last. */
  const heads: { readonly entry: Placed; readonly rest: AsyncGenerator<Placed, void> }[] = [];
  const advance = async (rest: AsyncGenerator<Placed, void>): Promise<void> => {
    const { value: entry } = await rest.next();
    if (!entry) return;
    const later = heads.findLastIndex((head) => (reverse ? -1 : 1) * comparePlaces(head.entry.place, entry.place) >= 0);
    heads.splice(later + 1, 0, { entry, rest });
  };
  try {
    await Promise.all(sequences.map(advance));
    let [last, left]: [Place | undefined, number] = [undefined, limit];
    for (let head = heads.pop(); head !== undefined && left > 0; head = heads.pop()) {
      if (last === undefined || comparePlaces(last, head.entry.place) !== 0) {
        yield head.entry;
        [last, left] = [head.entry.place, left - 1];
      }
      if (left > 0) await advance(head.rest);
    }
  } finally {
    await Promise.all(sequences.map((sequence) => sequence.return()));
  }
}
