/**
 * Reads the records of a selection. The store sends the definition and the records with the first page of entries, so a
 * short read takes one round trip. If it declines that, and for further pages, the records take another.
 */
import { reportedElsewhere } from "../../../base/index.js";
import { LOOKUPS_MAX } from "../../../rpc/link/index.js";
import { invalidArgument } from "../../errors.js";
import type { PagePair } from "../../region/scan.js";
import { type CollectionLayout, unlessInvalid } from "../layout.js";
import type { CollectionStore } from "../store.js";
import { type Entry, type EntryRead, entryPages, type PageSizes } from "./entries.js";
import { type Source, type SourceOptions, sourceOf } from "./sources.js";

/** What a call reads. */
export interface RangeRead extends EntryRead, SourceOptions {
  readonly filter: ((record: unknown) => unknown) | undefined;
  readonly limit: number;
  /** Whether the program may want far fewer records than `limit`. */
  readonly mayBeLeft?: boolean;
}

/** The stored pair of a record, and the entry that has led to it. */
export class Hit implements PagePair {
  readonly #layout: CollectionLayout;
  readonly #key: Uint8Array | undefined;
  #record: unknown;

  /** Without `key`, it is found on demand, which takes as long as decoding the record. */
  constructor(
    layout: CollectionLayout,
    readonly entry: Entry,
    readonly value: Uint8Array,
    key: Uint8Array | undefined,
  ) {
    this.#layout = layout;
    this.#key = key;
  }

  get key(): Uint8Array {
    return this.#key ?? this.#layout.recordKey(this.#layout.ownerOf(this.entry.key, this.entry.value));
  }

  /** Throws Undecodable. */
  get record(): unknown {
    // Only an error needs the key.
    this.#record ??= unlessInvalid(() => this.#layout.decode(this.entry.key, this.value));
    this.#record ??= this.#layout.decode(this.key, this.value);
    return this.#record;
  }
}

/** The first page of a read that cannot know how many entries it needs. */
const FIRST_PAGE = 32;
/** A page of 256 records has one more entry, and should still take one request. */
const PAGE_MAX = 257;

/** `wanted` counts the records that pass the filter. */
function sizesOf({ filter, mayBeLeft }: RangeRead, wanted: number): PageSizes {
  const needed = mayBeLeft ? FIRST_PAGE : Math.min(PAGE_MAX, Math.max(FIRST_PAGE, wanted));
  if (filter) return { limit: wanted === 0 ? 0 : Infinity, pageSize: needed, pageSizeMax: PAGE_MAX };
  return { limit: wanted, pageSize: Math.max(1, Math.min(needed, wanted)), pageSizeMax: PAGE_MAX };
}

/** One call's read of one state. */
class HitReader {
  readonly #store: CollectionStore;
  readonly #read: RangeRead;
  readonly #source: Source;
  #isChecked = false;

  constructor(store: CollectionStore, read: RangeRead, source: Source) {
    this.#source = source;
    this.#store = store;
    this.#read = read;
  }

  /** Removes as many entries from a page as one response can answer, and returns their records. */
  async take(page: Entry[]): Promise<Hit[]> {
    const { context, layout } = this.#store;
    const { index } = this.#read.order;
    if (this.#read.order.holdsRecords) {
      await this.values([], page[0]?.key);
      return page.splice(0).map((entry) => new Hit(layout, entry, entry.value, index ? undefined : entry.key));
    }
    const lookedUp = this.#source.lookedUp();
    const known = lookedUp?.entries[0] === page[0] ? lookedUp?.records : undefined;
    const entries = page.splice(0, known?.length || context.parts.sizes.fit(page.length));
    const keys = known?.length ? [] : entries.map(({ key, value }) => layout.recordKey(layout.ownerOf(key, value)));
    const read = await this.values(keys, entries[0]?.key);
    const values = known?.length ? known : read;
    // Only a write that has bypassed the collection leaves an entry without its record.
    const hits = entries.map((entry, i) => values[i] && new Hit(layout, entry, values[i], keys[i]));
    return hits.filter((hit) => hit !== undefined);
  }

  /**
   * Returns the values of some records. The first call also throws unless the same state has the collection and its
   * index, and the selection has the types of its fields. A read that finds nothing must call it too: what has been
   * dropped has no keys.
   */
  async values(keys: readonly Uint8Array[], found?: Uint8Array): Promise<(Uint8Array | undefined)[]> {
    if (this.#isChecked) return keys.length === 0 ? [] : this.#source.values(keys);
    this.#isChecked = true;
    const [store, { order, selection }] = [this.#store, this.#read];
    const source = this.#source;
    // A call that has found nothing must peek at a key, which shares this round trip.
    const typesChecked = order.types.check(selection.tests, source.peek, found);
    typesChecked.catch(reportedElsewhere);
    const lookedUp = source.lookedUp();
    const [definition, ...values] =
      keys.length > 0
        ? await source.values([store.layout.definitionKey, ...keys])
        : [lookedUp ? lookedUp.value : await source.definition()];
    await store.confirmRead(definition, this.#read, order.index);
    await typesChecked;
    return values;
  }
}

/** Returns the first `most` hits whose records pass a filter. */
function passing(hits: readonly Hit[], filter: (record: unknown) => unknown, most: number): Hit[] {
  const passes = ({ record }: Hit): unknown => {
    const verdict = filter(record);
    if (typeof Object(verdict).then !== "function") return verdict;
    // Assertions: it is the program's own promise, and the call fails anyway.
    Object(verdict).then(undefined, () => {});
    throw invalidArgument("filter returned a promise; await what it needs before the read");
  };
  return hits.values().filter(passes).take(most).toArray();
}

/**
 * Yields the records of a selection. With `onMore`, it looks one record further, and reports the last entry within the
 * limit if there is one.
 */
export async function* recordPages(
  store: CollectionStore,
  read: RangeRead,
  onMore?: (last: Entry) => void,
): AsyncGenerator<readonly Hit[], void> {
  const { filter, limit } = read;
  const beyond = onMore ? 1 : 0;
  const sizes = sizesOf(read, limit + beyond);
  const recordsCount = Math.min(filter ? Infinity : limit, sizes.pageSize, LOOKUPS_MAX);
  using source = sourceOf(store, { readsDefinitionEarly: read.order.holdsRecords, recordsCount, ...read });
  const reader = new HitReader(store, read, source);
  let left = limit;
  let last: Entry | undefined;
  /** Returns those of the next results that are within the limit. */
  const within = <T>(results: readonly T[], entryOf: (result: T) => Entry): T[] => {
    const taken = results.slice(0, left);
    left -= results.length;
    last = taken.length > 0 ? entryOf(taken.at(-1) as T) : last;
    if (left < 0 && last !== undefined) onMore?.(last);
    return taken;
  };
  for await (const entries of entryPages(source, read, sizes)) {
    // Without a filter, the entry beyond the limit shows that there is more, and its record is not needed.
    const page = filter ? [...entries] : within(entries, (entry) => entry);
    while (page.length > 0) {
      const hits = await reader.take(page);
      yield filter ? within(passing(hits, filter, left + beyond), ({ entry }) => entry) : hits;
      if (filter && left + beyond <= 0) return;
    }
  }
  await reader.values([]);
}

export async function countRecords(store: CollectionStore, read: RangeRead): Promise<number> {
  const { filter, limit, selection } = read;
  let count = 0;
  if (filter) {
    for await (const page of recordPages(store, read)) count += page.length;
    return count;
  }
  using source = sourceOf(store, read);
  const reader = new HitReader(store, read, source);
  let found: Uint8Array | undefined;
  if (selection.mayRepeat)
    for await (const page of entryPages(source, read, sizesOf(read, limit))) count += page.length;
  else {
    for (const part of await Promise.all(selection.branches.map(({ range }) => source.count(range, limit)))) {
      count += part.count;
      found ??= part.someKey;
    }
  }
  await reader.values([], found);
  return Math.min(count, limit);
}
