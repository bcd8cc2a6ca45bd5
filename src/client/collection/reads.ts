/** Reads the records of a range. A read of an index takes two round trips: one for entries, and one for records. */
import { ADMISSION } from "../admission.js";
import { mapKey } from "../arguments.js";
import { BYTES, type BytesForm, type Coding } from "../coding.js";
import type { ClientError } from "../errors.js";
import type { WireRange } from "../key_mode.js";
import { RESPONSE_BYTES, SCAN_PAGE_DEFAULT } from "../options/client.js";
import { type PagePair, type ScanPlan, scanPages } from "../region/scan.js";
import { pagedSnapshot } from "../txn/direct/first_page.js";
import { withJobs } from "../txn/internal_keys.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import { NOTHING_WRITTEN, type ReadView, readMany, readRange } from "../txn/own_reads.js";
import { countKeys } from "../txn/range_keys.js";
import type { SnapshotReader } from "../txn/snapshot_reader.js";
import { sumRange } from "../txn/sums/range_sum.js";
import type { OperationOptions } from "../types.js";
import type { RecordOrder } from "./arguments.js";
import { mismatch } from "./errors.js";
import type { CollectionStore } from "./store.js";
import { PAST_WRITES, type PastWrites } from "./writer.js";

/** One state of a collection. A call reads one range of it, and then any records. */
interface Source {
  pages(plan: ScanPlan, reverse: boolean): AsyncIterable<readonly PagePair[]>;
  count(range: WireRange, limit: number): Promise<number>;
  values(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>;
  close(): void;
}

/** What a call reads. */
export interface RangeRead {
  readonly order: RecordOrder;
  readonly range: WireRange;
  readonly limit: number;
  readonly reverse: boolean;
  readonly open: OpenTransaction | undefined;
  readonly snapshot: ReadView | undefined;
  readonly options: OperationOptions;
}

/** Returns the reader of a call outside a transaction. The present state gets its timestamp with its first page. */
async function readerOf({ context, host }: CollectionStore, { options, snapshot }: RangeRead) {
  if (snapshot === undefined) return pagedSnapshot(context, host.transactions.machinery.resolver);
  const reader = await snapshot.reader(context.newOp(options));
  return { snapshot: { ready: async () => reader, scanDeps: reader.scanDeps.bind(reader) }, release: () => {} };
}

/** Returns the present state, or that of the option `snapshot`. */
async function committedState(store: CollectionStore, read: RangeRead): Promise<Source> {
  const { context } = store;
  const { release, snapshot } = await readerOf(store, read);
  const leave = ADMISSION.enter("range");
  const newOp = () => context.newOp(read.options);
  const view: ReadView = {
    mode: context.parts.mode,
    admission: ADMISSION,
    own: (_span, _op, look) => look(NOTHING_WRITTEN),
    reader: (op) => snapshot.ready(op),
    newOp,
  };
  return {
    async *pages(plan, reverse) {
      for await (const page of scanPages(plan, snapshot.scanDeps(false, reverse, newOp), reverse)) {
        // The program may never finish its scan.
        leave();
        yield page;
      }
    },
    count: async (range, limit) => Number((await sumRange(snapshot, "count", range, limit, newOp())).totalKvs),
    values: (keys) => readMany(view, keys),
    close() {
      leave();
      release();
    },
  };
}

const AS_STORED: Coding<BytesForm> = {
  ...BYTES,
  key: (key) => key as BytesForm["key"],
  value: (bytes) => bytes as BytesForm["value"],
};

/**
 * Returns the state that a transaction has when the read begins. Records must match the entries that led to them, so
 * they come from the same snapshot even with readCommitted, and the transaction's later writes are not seen.
 */
function transactionState({ layout }: CollectionStore, open: OpenTransaction, { order, options }: RangeRead): Source {
  const outer = open.readView(options);
  let reader: Promise<SnapshotReader> | undefined;
  // The definition is always that of the snapshot.
  const past: PastWrites = new Map([[mapKey(layout.definitionKey), undefined]]);
  const view: ReadView = {
    ...outer,
    reader: (op) => (reader ??= outer.reader(op)),
    own: (_span, op, look) =>
      outer.own(layout.all, op, (own) => {
        if (order.index !== undefined)
          PAST_WRITES.set(open, (PAST_WRITES.get(open) ?? new Set<PastWrites>()).add(past));
        return look(own);
      }),
  };
  return {
    async *pages(plan, reverse) {
      const call = { plan, reverse, options: withJobs({}), givesArrays: false };
      let [page, bytes]: [PagePair[], number] = [[], 0];
      for await (const pair of readRange(
        () => view,
        () => call,
        AS_STORED,
      )) {
        bytes += pair.value.length;
        if (page.push(pair as PagePair) < plan.pageSize && bytes < RESPONSE_BYTES) continue;
        yield page;
        [page, bytes] = [[], 0];
      }
      yield page;
    },
    count: (range, limit) => countKeys(view, range, limit, withJobs({})),
    async values(keys) {
      const own = keys.map((key) => (past.has(mapKey(key)) ? past.get(mapKey(key)) : open.own.get(key)));
      const unwritten = keys.filter((_, i) => own[i] === undefined);
      const stored = await readMany({ ...view, own: (_span, _op, look) => look(NOTHING_WRITTEN) }, unwritten);
      let at = 0;
      return own.map((pair) => (pair ? pair.value : stored[at++]));
    },
    close: () => PAST_WRITES.get(open)?.delete(past),
  };
}

function sourceOf(store: CollectionStore, read: RangeRead): Source | Promise<Source> {
  return read.open ? transactionState(store, read.open, read) : committedState(store, read);
}

function tooEarly(collection: string, { index }: RecordOrder): ClientError {
  const problem = `its index ${JSON.stringify(index?.name)} was not ready at the time of the snapshot`;
  return mismatch(collection, problem, "Take the snapshot after collection() has resolved, or scan by key.");
}

/** Returns the records to which entries point. Throws unless the index is ready in the same snapshot. */
async function recordsOf(
  store: CollectionStore,
  source: Source,
  { open, options, order, snapshot }: RangeRead,
  entries: readonly PagePair[],
): Promise<PagePair[]> {
  const { layout } = store;
  const keys = entries.map(({ key, value }) => layout.recordKey(layout.ownerOf(key, value)));
  const [definition, ...values] = await source.values([layout.definitionKey, ...keys]);
  const found = open
    ? await store.definitionIn(definition, options, order.index)
    : store.examine(definition, order.index);
  if (found instanceof Error) throw snapshot ? tooEarly(layout.name, order) : found;
  // Only a write that has bypassed the collection leaves an entry without its record.
  return keys.flatMap((key, i) => (values[i] ? { key, value: values[i] } : []));
}

/** A page has one more pair than its limit, and should still take one request. */
const PAGE_PAIRS = SCAN_PAGE_DEFAULT + 1;

/**
 * Yields the stored pairs of the records in a range. With `onMore`, it looks one key further, and reports the last key
 * within the limit if the range has more.
 */
export async function* recordPages(
  store: CollectionStore,
  read: RangeRead,
  onMore?: (lastKey: Uint8Array) => void,
): AsyncGenerator<readonly PagePair[], void> {
  const { limit, order, range, reverse } = read;
  const plan = { range, limit: onMore ? limit + 1 : limit, pageSize: PAGE_PAIRS, keyOnly: false };
  const source = await sourceOf(store, read);
  let left = limit;
  let lastKey: Uint8Array | undefined;
  try {
    for await (const found of source.pages(plan, reverse)) {
      const page = found.slice(0, left);
      left -= page.length;
      lastKey = page.at(-1)?.key ?? lastKey;
      if (lastKey !== undefined && found.length > page.length) onMore?.(lastKey);
      if (order.index === undefined) yield page;
      else {
        const { sizes } = store.context.parts;
        while (page.length > 0) yield await recordsOf(store, source, read, page.splice(0, sizes.fit(page.length)));
      }
    }
    // An index that has been dropped has no entries either.
    if (order.index !== undefined && lastKey === undefined) await recordsOf(store, source, read, []);
  } finally {
    source.close();
  }
}

export async function countRecords(store: CollectionStore, read: RangeRead): Promise<number> {
  const source = await sourceOf(store, read);
  try {
    const count = await source.count(read.range, read.limit);
    if (read.order.index !== undefined) await recordsOf(store, source, read, []);
    return count;
  } finally {
    source.close();
  }
}
