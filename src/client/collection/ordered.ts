/** The calls that read records in the order of their keys or of an index. types.ts describes them. */
import { limitOf } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import { isGiven } from "../options/rules.js";
import { itemsOfPages } from "../pairs/page_items.js";
import type { PagePair } from "../region/scan.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import type { ReadView } from "../txn/own_reads.js";
import { readViewOf } from "../txn/snapshot.js";
import { bytesViewOf, innerOf } from "../txn/transaction.js";
import type { OperationOptions } from "../types.js";
import { checkArgument, type GivenRange, limitsOf, RecordOrder, toParts } from "./arguments.js";
import type { IndexShape } from "./definition.js";
import { countRecords, type RangeRead, recordPages } from "./reads.js";
import type { CollectionStore } from "./store.js";
import type { RecordOptions, RecordPage, RecordReadOptions, RecordScan } from "./types.js";

const PAGE_DEFAULT = 100;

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

/** Returns the reads of the option `snapshot`. Throws InvalidArgument. */
export function snapshotOf(
  { context }: CollectionStore,
  { snapshot, txn }: RecordReadOptions,
  limits: OperationOptions,
): ReadView | undefined {
  if (!isGiven(snapshot)) return undefined;
  if (isGiven(txn)) throw invalidArgument("snapshot: a read takes either a snapshot or txn, not both");
  const view = readViewOf(snapshot, context.parts, limits);
  checkArgument("snapshot", snapshot, {
    expected: "the awaited result of snapshot() of the client that opened this collection",
    accepts: () => !!view,
  });
  return view;
}

export class OrderedRecords {
  readonly #store: CollectionStore;
  readonly #order: RecordOrder;

  constructor(store: CollectionStore, order: RecordOrder) {
    this.#store = store;
    this.#order = order;
  }

  scan(options: GivenRange = {}): RecordScan<unknown> {
    let read: RangeRead | undefined;
    let failure: unknown;
    try {
      read = this.#readOf("scan", options);
    } catch (error) {
      // Assertions: as in the scans of a client, the reader of the first record gets the error.
      failure = error;
    }
    return itemsOfPages(() => {
      if (read === undefined) throw failure;
      return { pages: recordPages(this.#store, read), convert: this.#decode };
    });
  }

  async page(options: GivenRange = {}): Promise<RecordPage<unknown>> {
    const read = { ...this.#readOf("page", options), limit: options.limit ?? PAGE_DEFAULT };
    let cursor: string | undefined;
    const onMore = (lastKey: Uint8Array): void => {
      cursor = this.#order.cursorOf(lastKey, read.reverse);
    };
    const records: unknown[] = [];
    for await (const page of recordPages(this.#store, read, onMore)) records.push(...page.map(this.#decode));
    return { records, cursor };
  }

  async count(options: GivenRange = {}): Promise<number> {
    return countRecords(this.#store, this.#readOf("count", options));
  }

  readonly #decode = ({ key, value }: PagePair): unknown => this.#store.layout.decode(key, value);

  #readOf(call: "scan" | "page" | "count", given: GivenRange): RangeRead {
    const [options, order] = [limitsOf(call, given), this.#order];
    const open = joined(this.#store, given);
    return {
      order,
      range: order.rangeOf(given),
      limit: limitOf({ limit: given.limit }),
      reverse: given.reverse === true,
      open,
      snapshot: snapshotOf(this.#store, given, options),
      options,
    };
  }
}

export class OpenIndex extends OrderedRecords {
  readonly #index: IndexShape;

  constructor(store: CollectionStore, index: IndexShape) {
    super(store, new RecordOrder(store.layout, index));
    this.#index = index;
  }

  async get(value: unknown, options: RecordReadOptions = {}): Promise<unknown> {
    const { name, on, unique } = this.#index;
    if (!unique)
      throw invalidArgument(`the index ${JSON.stringify(name)} is not unique; use scan() or page() with equal`);
    const equal = toParts(
      "the value",
      value,
      on.map(({ field }) => field),
    );
    limitsOf("get", options);
    return (await this.scan({ ...options, equal, limit: 1 }).toArray())[0];
  }
}
