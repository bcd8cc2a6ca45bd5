/** The calls that read records in the order of their keys or of an index. types.ts describes them. */

import { limitOf } from "../../arguments.js";
import { invalidArgument } from "../../errors.js";
import { isGiven } from "../../options/rules.js";
import { itemsOfPages } from "../../pairs/page_items.js";
import type { OpenTransaction } from "../../txn/open_transaction.js";
import { readerOf } from "../../txn/snapshot.js";
import type { SnapshotReader } from "../../txn/snapshot_reader.js";
import { bytesViewOf, innerOf } from "../../txn/transaction.js";
import { checkArgument, limitsOf, toParts } from "../arguments.js";
import type { IndexShape } from "../definition.js";
import { checkDeletedRange, deleteRecords } from "../range_deletes.js";
import type { CollectionStore } from "../store.js";
import type { RecordOptions, RecordPage, RecordReadOptions, RecordScan, RecordScanOptions } from "../types.js";
import { CursorCodec, type RecordCursor } from "./cursors.js";
import { type Entry, placeIn } from "./entries.js";
import { getByEntry } from "./gets.js";
import { type Branch, type GivenRange, RecordOrder } from "./ranges.js";
import { countRecords, type Hit, type RangeRead, recordPages } from "./reads.js";

const PAGE_DEFAULT = 100;

type GivenScan = GivenRange & RecordScanOptions<unknown>;

/** Returns the transaction of the option `txn`. Throws InvalidArgument. */
export function joined({ context }: CollectionStore, { txn }: RecordOptions): OpenTransaction | undefined {
  if (!isGiven(txn)) return undefined;
  const own = bytesViewOf(txn, context.parts);
  checkArgument("txn", txn, {
    expected: "a transaction of the client that opened this collection",
    accepts: () => !!own,
  });
  return own && innerOf(own);
}

/** Returns the reader of the option `snapshot`. Throws InvalidArgument. */
export function snapshotOf(
  { context }: CollectionStore,
  { snapshot, txn }: RecordReadOptions,
): SnapshotReader | undefined {
  if (!isGiven(snapshot)) return undefined;
  if (isGiven(txn)) throw invalidArgument("snapshot: a read takes either a snapshot or txn, not both");
  const reader = readerOf(snapshot, context.parts);
  checkArgument("snapshot", snapshot, {
    expected: "the awaited result of snapshot() of the client that opened this collection",
    accepts: () => !!reader,
  });
  return reader;
}

/** The calls on plain keys take a range and then options. The same here would silently leave them out. */
export function checkNoSecond(second: unknown): void {
  if (isGiven(second)) throw invalidArgument("this call takes one object, with both the range and the options");
}

function rangeRead(
  store: CollectionStore,
  order: RecordOrder,
  call: "scan" | "page" | "count",
  given: GivenScan,
): RangeRead {
  const options = limitsOf(call, given);
  const [open, selection, reverse] = [joined(store, given), order.select(given), given.reverse === true];
  const from = given.cursor ? new CursorCodec(order, selection, reverse).decode(given.cursor) : undefined;
  if (from?.isBack && call !== "page") throw invalidArgument("cursor: only page() can go to a previous page");
  return {
    order,
    selection,
    from,
    filter: given.filter ?? undefined,
    limit: limitOf({ limit: given.limit }),
    reverse: reverse !== (from?.isBack ?? false),
    open,
    snapshot: snapshotOf(store, given),
    options,
  };
}

export class OrderedRecords {
  readonly #store: CollectionStore;
  readonly #order: RecordOrder;

  constructor(store: CollectionStore, order: RecordOrder) {
    this.#store = store;
    this.#order = order;
  }

  scan(options: GivenScan = {}, second?: unknown): RecordScan<unknown> {
    let read: RangeRead | undefined;
    let failure: unknown;
    try {
      checkNoSecond(second);
      read = rangeRead(this.#store, this.#order, "scan", options);
    } catch (error) {
      // Assertions: as in the scans of a client, the reader of the first record gets the error.
      failure = error;
    }
    let mayBeLeft = true;
    const records = itemsOfPages(() => {
      if (read === undefined) throw failure;
      return { pages: recordPages(this.#store, { ...read, mayBeLeft }), convert: (hit: Hit) => hit.record };
    });
    const { toArray } = records;
    records.toArray = () => {
      mayBeLeft = false;
      return toArray();
    };
    return records;
  }

  async page(options: GivenScan = {}, second?: unknown): Promise<RecordPage<unknown>> {
    checkNoSecond(second);
    const read = { ...rangeRead(this.#store, this.#order, "page", options), limit: options.limit ?? PAGE_DEFAULT };
    return this.#page(read, options.reverse === true);
  }

  async deleteRange(options: GivenScan = {}, second?: unknown): Promise<number> {
    checkNoSecond(second);
    limitsOf("deleteRange", options);
    checkDeletedRange(options);
    return deleteRecords(this.#store, rangeRead(this.#store, this.#order, "scan", options));
  }

  async #page(read: RangeRead, reverse: boolean): Promise<RecordPage<unknown>> {
    const { from, order, selection } = read;
    const codec = new CursorCodec(order, selection, reverse);
    const isBack = from?.isBack ?? false;
    const cursorAt = (entry: Entry, isBack: boolean): string =>
      codec.encode({ ...placeIn(read, entry), isBack, isInclusive: false });
    let onward: string | undefined;
    const onMore = (last: Entry): void => {
      onward = cursorAt(last, isBack);
    };
    const records: unknown[] = [];
    let first: Entry | undefined;
    for await (const page of recordPages(this.#store, read, onMore)) {
      first ??= page[0]?.entry;
      for (const hit of page) records.push(hit.record);
    }
    // The records of an empty page have been deleted, and the way back begins where the page would have.
    const turned = (it: RecordCursor): string => codec.encode({ ...it, isBack: !isBack, isInclusive: !it.isInclusive });
    const behind = from && (first ? cursorAt(first, !isBack) : turned(from));
    return isBack
      ? { records: records.reverse(), cursor: behind, previous: onward }
      : { records, cursor: onward, previous: behind };
  }

  async count(options: GivenScan = {}, second?: unknown): Promise<number> {
    checkNoSecond(second);
    return countRecords(this.#store, rangeRead(this.#store, this.#order, "count", options));
  }
}

export class OpenIndex extends OrderedRecords {
  readonly #store: CollectionStore;
  readonly #order: RecordOrder;
  readonly #index: IndexShape;

  constructor(store: CollectionStore, index: IndexShape) {
    const order = new RecordOrder(store.layout, index);
    super(store, order);
    this.#store = store;
    this.#order = order;
    this.#index = index;
  }

  async get(value: unknown, options: RecordReadOptions = {}): Promise<unknown> {
    const { name, on, unique } = this.#index;
    if (!unique)
      throw invalidArgument(`the index ${JSON.stringify(name)} is not unique; use scan() or page() with equal`);
    // The parts only check the value. A Date must stay one, to be compared with the type of its field.
    toParts(
      "the value",
      value,
      on.map(({ field }) => field),
    );
    const equal = Array.isArray(value) ? value : [value];
    limitsOf("get", options);
    const read = rangeRead(this.#store, this.#order, "scan", { ...options, equal, limit: 1 });
    const [{ range }] = read.selection.branches as [Branch];
    // A transaction's later calls would come between two gets.
    const found = read.open ? undefined : await getByEntry(this.#store, this.#index, range.start, read);
    if (typeof found === "object") return found;
    // A read of no records still tells a value of the wrong type from a missing one.
    const pages = await Array.fromAsync(recordPages(this.#store, { ...read, limit: found === "absent" ? 0 : 1 }));
    return pages.flat()[0]?.record;
  }
}
