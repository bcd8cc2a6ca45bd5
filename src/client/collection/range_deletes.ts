/**
 * deleteRange of a collection or an index. A page is selected and deleted in one snapshot, so a record that changes
 * meanwhile is a conflict, and is judged again in its new form.
 */
import { compareBytes, equalBytes, invalidValueText } from "../../base/index.js";
import { ADMISSION } from "../admission.js";
import { mapKey } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import { RESPONSE_BYTES } from "../options/client.js";
import { isGiven } from "../options/rules.js";
import type { PagePair } from "../region/scan.js";
import { TxnTooLargeError } from "../txn/errors.js";
import { changed } from "../txn/isolation/changes.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import type { KeySpan } from "../txn/order/latches.js";
import { NO_GROWTH } from "../txn/size_limits.js";
import { PageSize, STEP_RETRIES } from "./passes/steps.js";
import { isAhead, type RecordCursor } from "./read/cursors.js";
import { type Entry, placeIn } from "./read/entries.js";
import { type RangeRead, recordPages } from "./read/reads.js";
import type { CollectionStore } from "./store.js";
import { CollectionWriter } from "./writer.js";

const PAGE = 256;
/** The options that do not select records. */
const NO_BOUNDS = new Set(["reverse", "txn", "timeoutMs", "signal"]);

/** A bound that is missing by mistake must not delete more. Throws InvalidArgument. */
export function checkDeletedRange(options: object): void {
  const bounds = Object.entries(options).filter(([name]) => !NO_BOUNDS.has(name));
  if (bounds.every(([name]) => name === "limit"))
    throw invalidArgument("deleteRange needs a range; to delete all records, pass equal: []");
  for (const [name, value] of bounds) {
    if (!isGiven(value)) throw invalidArgument(invalidValueText(name, value, "a value; or omit the property"));
  }
}

const cursorAfter = (read: RangeRead, entry: Entry): RecordCursor => ({
  ...placeIn(read, entry),
  isBack: false,
  isInclusive: false,
});

/** The stored pair of a record for each entry, and a cursor if more may follow. */
interface SelectedPage {
  readonly records: readonly PagePair[];
  readonly next: RecordCursor | undefined;
}

/** Returns the first records of a read, up to RESPONSE_BYTES, and none beyond `end`. */
async function selectPage(store: CollectionStore, read: RangeRead, end?: RecordCursor): Promise<SelectedPage> {
  const records: PagePair[] = [];
  let [bytes, next]: [number, RecordCursor | undefined] = [0, undefined];
  const onMore = (last: Entry): void => {
    next = cursorAfter(read, last);
  };
  // The first page knows nothing about the size of the records, so it begins with a small request.
  for await (const hits of recordPages(store, { ...read, mayBeLeft: read.from === undefined }, onMore)) {
    for (const { entry, key, value } of hits) {
      if (end && isAhead(placeIn(read, entry), end, read.reverse)) return { records, next: undefined };
      records.push({ key, value });
      bytes += value.length;
      if (bytes >= RESPONSE_BYTES) return { records, next: cursorAfter(read, entry) };
    }
  }
  return { records, next };
}

/**
 * Returns where a scan with this limit would end, if the pages cannot tell. With `each`, a page also deletes later
 * entries of its records, which count towards the limit.
 */
async function endOfScan(store: CollectionStore, read: RangeRead): Promise<RecordCursor | undefined> {
  if (read.limit === Infinity || !read.order.index?.on.some(({ each }) => each)) return undefined;
  let last: Entry | undefined;
  for await (const hits of recordPages(store, read)) last = hits.at(-1)?.entry ?? last;
  return last && cursorAfter(read, last);
}

/** Returns a range that has the keys of all records which a read may select. */
function spanOf({ layout }: CollectionStore, { order, selection: { branches } }: RangeRead): KeySpan {
  if (order.index !== undefined) return layout.records;
  const bounds = branches.flatMap(({ range }) => [range.start, range.end]).sort(compareBytes);
  const [start, end] = [bounds[0], bounds.at(-1)];
  return start && end && compareBytes(start, end) < 0 ? { start, end } : [];
}

/** Deletes the records that a call has selected, and returns their number. */
async function deleteSelected(
  writer: CollectionWriter,
  open: OpenTransaction,
  selected: Iterable<PagePair>,
): Promise<number> {
  const { layout } = writer;
  // An index may have several entries for a record.
  const records = [...new Map(Array.from(selected, (pair) => [mapKey(pair.key), pair])).values()];
  await writer.load(records.map(({ key }) => key));
  const changes = records.flatMap(({ key, value }) => {
    const stored = writer.get(key);
    if (stored === undefined) return [];
    // With readCommitted, a lock returns a newer version than was selected, and the commit would not notice.
    if (open.isPessimistic && !equalBytes(stored.value, value)) throw changed(key, undefined, layout.mode);
    return { key, parts: layout.partsOf(key), next: undefined };
  });
  await writer.write(changes);
  return changes.length;
}

/** Deletes all records in one write, because a call that throws must have written nothing. */
function deleteWithin(store: CollectionStore, open: OpenTransaction, read: RangeRead): Promise<number> {
  return CollectionWriter.run(store, open, read.options, async (writer) => {
    const { txnBytesMax } = store.context.options;
    const selected = new Map<string, PagePair>();
    let [bytes, from, growth] = [0, read.from, NO_GROWTH];
    for (let left = read.limit; left > 0;) {
      const page = await selectPage(store, { ...read, latched: writer.call.view, from, limit: Math.min(PAGE, left) });
      for (const pair of page.records) {
        if (selected.has(mapKey(pair.key))) continue;
        // A range that is too large must fail before it fills the memory.
        growth = writer.call.checkSize(pair.key, 0, growth);
        bytes += pair.value.length;
        if (bytes > txnBytesMax) throw new TxnTooLargeError("the selection of deleteRange", bytes, txnBytesMax);
        selected.set(mapKey(pair.key), pair);
      }
      [from, left] = [page.next, left - page.records.length];
      if (from === undefined) break;
    }
    return deleteSelected(writer, open, selected.values());
  });
}

async function deleteInPages(store: CollectionStore, read: RangeRead): Promise<number> {
  const end = await endOfScan(store, read);
  const pages = new PageSize(PAGE);
  let [count, from] = [0, read.from];
  for (let left = read.limit; left > 0;) {
    const deletePage = (): Promise<SelectedPage & { readonly count: number }> => {
      let attempts = 0;
      const attempt = (open: OpenTransaction) => {
        // From its third attempt on, a retry has locked its page. If it still conflicts, new records keep entering that
        // page, and fewer enter a smaller one.
        if (++attempts > 3) pages.halve();
        return CollectionWriter.run(store, open, {}, async (writer) => {
          const limit = Math.min(pages.size, left);
          const found = await selectPage(store, { ...read, open, latched: writer.call.view, from, limit }, end);
          return { ...found, count: await deleteSelected(writer, open, found.records) };
        });
      };
      return store.run({ ...read.options, retry: STEP_RETRIES }, attempt, "deleteRange");
    };
    const page = await pages.run(deletePage);
    [count, from, left] = [count + page.count, page.next, left - page.records.length];
    if (from === undefined) break;
  }
  return count;
}

/**
 * Deletes the records that a read yields, and returns their number. Without a transaction, each page has its own, and
 * the whole call takes its turn among the client's writes.
 */
export function deleteRecords(store: CollectionStore, read: RangeRead): Promise<number> {
  const { open, options } = read;
  if (open !== undefined)
    return open.change(() => open.admission.run("rangeStep", () => deleteWithin(store, open, read)));
  store.host.transactions.checkWritable();
  return ADMISSION.run("transaction", () =>
    store.host.pairs.inTurn(spanOf(store, read), options, () => deleteInPages(store, read)),
  );
}
