/**
 * deleteRange of a collection or an index. A page is selected and deleted in one snapshot, so a record that changes
 * meanwhile is a conflict, and is judged again in its new form.
 */
import { equalBytes, invalidValueText } from "../../base/index.js";
import { ADMISSION } from "../admission.js";
import { limitOf, mapKey } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import { isGiven } from "../options/rules.js";
import type { PagePair } from "../region/scan.js";
import { changed } from "../txn/isolation/changes.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import type { ReadView } from "../txn/own_reads.js";
import { NO_GROWTH } from "../txn/size_limits.js";
import type { OperationOptions } from "../types.js";
import { STEP_RETRIES } from "./passes.js";
import type { CollectionStore } from "./store.js";
import { CollectionWriter } from "./writer.js";

const PAGE = 256;
/** The options that do not select records. */
const NO_BOUNDS = new Set(["reverse", "txn", "timeoutMs", "signal"]);

/** A transaction, and its reads for a call that holds the latches of the collection. */
export interface LatchedReads {
  readonly open: OpenTransaction;
  readonly latched: ReadView;
}

/** Returns the stored pairs of the next records of the range, and a cursor if more may follow. */
export type SelectPage = (
  reads: LatchedReads,
  cursor: string | undefined,
  limit: number,
) => Promise<{ readonly records: readonly PagePair[]; readonly cursor: string | undefined }>;

/** A bound that is missing by mistake must not delete more. Throws InvalidArgument. */
export function checkDeletedRange(options: object): void {
  const bounds = Object.entries(options).filter(([name]) => !NO_BOUNDS.has(name));
  if (bounds.every(([name]) => name === "limit"))
    throw invalidArgument("deleteRange needs a range; to delete all records, pass equal: []");
  for (const [name, value] of bounds) {
    if (!isGiven(value)) throw invalidArgument(invalidValueText(name, value, "a value; or omit the property"));
  }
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
function deleteWithin(
  store: CollectionStore,
  open: OpenTransaction,
  select: SelectPage,
  limit: number,
  options: OperationOptions,
): Promise<number> {
  return CollectionWriter.run(store, open, options, async (writer) => {
    const selected = new Map<string, PagePair>();
    let cursor: string | undefined;
    let growth = NO_GROWTH;
    while (selected.size < limit) {
      const page = await select({ open, latched: writer.call.view }, cursor, Math.min(PAGE, limit - selected.size));
      for (const pair of page.records) {
        // A range that is too large must fail before it fills the memory.
        growth = writer.call.checkSize(pair.key, 0, growth);
        selected.set(mapKey(pair.key), pair);
      }
      ({ cursor } = page);
      if (cursor === undefined) break;
    }
    return deleteSelected(writer, open, selected.values());
  });
}

async function deleteInPages(
  store: CollectionStore,
  select: SelectPage,
  limit: number,
  options: OperationOptions,
): Promise<number> {
  store.host.transactions.checkWritable();
  // It follows the client's earlier writes. Later ones do not wait for it, because it may take minutes.
  await store.host.pairs.inTurn(store.layout.all, options, async () => {});
  let [cursor, count, size]: [string | undefined, number, number] = [undefined, 0, PAGE];
  while (count < limit) {
    let attempts = 0;
    const page = await store.run(
      { ...options, retry: STEP_RETRIES },
      (open) => {
        // From its third attempt on, a retry has locked its page. If it still conflicts, new records keep entering that
        // page, and fewer enter a smaller one.
        if (++attempts > 3) size = Math.ceil(size / 2);
        return CollectionWriter.run(store, open, {}, async (writer) => {
          const found = await select({ open, latched: writer.call.view }, cursor, Math.min(size, limit - count));
          return { cursor: found.cursor, count: await deleteSelected(writer, open, found.records) };
        });
      },
      "deleteRange",
    );
    [cursor, count, size] = [page.cursor, count + page.count, Math.min(PAGE, 2 * size)];
    if (cursor === undefined) break;
  }
  return count;
}

/** Returns the number of deleted records. Without a transaction, each page has its own. */
export function deleteRecords(
  store: CollectionStore,
  open: OpenTransaction | undefined,
  select: SelectPage,
  { limit, ...options }: OperationOptions & { readonly limit: number | undefined },
): Promise<number> {
  const most = limitOf({ limit });
  if (open === undefined) return ADMISSION.run("transaction", () => deleteInPages(store, select, most, options));
  return open.change(() => open.admission.run("rangeStep", () => deleteWithin(store, open, select, most, options)));
}
