/**
 * Work on all records of a collection, in one transaction for each page: migrations, and what they share with the
 * builds of indexes. A page of a migration commits together with the progress. So it resumes after a crash, and of
 * several processes that take the same page, only one commits it. A pass ends at the key that was the last when it
 * began, because it would never catch up with records that are added in ascending order.
 */
import { compareBytes, equalBytes, fromHex, isJsonObject, nextKey, toHex } from "../../../base/index.js";
import { toBigInt } from "../../../format/pb/index.js";
import type { WireRange } from "../../key_mode.js";
import { scanPages } from "../../region/scan.js";
import type { KeyWrite } from "../../txn/compound_writes.js";
import { TxnTooLargeError } from "../../txn/errors.js";
import { type Entry, expiryAt } from "../../txn/expiry.js";
import type { OpenTransaction } from "../../txn/open_transaction.js";
import type { OperationOptions } from "../../types.js";
import { type CollectionLayout, type RecordChange, type RecordVersion, SECTION } from "../layout.js";
import type { CollectionStore } from "../store.js";
import type { PassOptions } from "../types.js";
import { CollectionWriter, changeTo } from "../writer.js";

/** Each conflict with the application repeats a page, and the retry keeps writers of these records waiting. */
const MIGRATION_PAGE = 128;
/** For the same reason, a page ends early if the function is slow. */
const MIGRATION_PAGE_MS = 250;

/**
 * A process can lose many pages in a row to others that run the same pass. But a migration whose function writes its
 * own record conflicts in every attempt, and must end.
 */
export const STEP_RETRIES = 100;

/** How many records the next transaction of a long call takes. Only a write shows how large their entries are. */
export class PageSize {
  readonly #most: number;
  #size: number;

  constructor(most: number) {
    this.#most = most;
    this.#size = most;
  }

  get size(): number {
    return this.#size;
  }

  halve(): void {
    this.#size = Math.ceil(this.#size / 2);
  }

  /** Runs the transaction of a page, and halves the page while it is too large. Throws TxnTooLarge at one record. */
  async run<T>(transaction: (size: number) => Promise<T>): Promise<T> {
    // Pages that run at once change the size too, so each counts down its own.
    for (let { size } = this; ;) {
      try {
        const result = await transaction(size);
        // Doubling would fail at every other page.
        this.#size = Math.min(this.#most, Math.ceil(1.125 * this.#size));
        return result;
      } catch (error) {
        if (!(error instanceof TxnTooLargeError) || size === 1) throw error;
        size = this.#size = Math.min(this.#size, Math.ceil(size / 2));
      }
    }
  }
}

export interface PageEntry extends Entry {
  readonly key: Uint8Array;
}

/** What one transaction of a pass works with. */
export interface PassStep {
  readonly writer: CollectionWriter;
  /** Returns the next pairs of a range, at most `limit`. It returns none only at the end of the range. */
  page(range: WireRange, limit: number, keyOnly?: boolean): Promise<PageEntry[]>;
  /** Returns the rest of a pass over a range, and the position with the key at which the pass ends. */
  rest(range: WireRange, from: PassPosition): Promise<[WireRange | undefined, PassPosition]>;
  /** Returns the next pairs of a pass over a range, and the position as `rest` does. */
  advance(range: WireRange, from: PassPosition, limit: number): Promise<[PageEntry[], PassPosition]>;
}

async function firstPage(
  open: OpenTransaction,
  range: WireRange,
  limit: number,
  keyOnly: boolean,
  reverse = false,
): Promise<PageEntry[]> {
  const { newOp, reader } = open.readView({});
  const deps = (await reader(newOp())).scanDeps(keyOnly, reverse, newOp, { needExpiry: !keyOnly });
  for await (const page of scanPages({ range, limit, pageSize: limit, keyOnly }, deps, reverse)) {
    if (page.length === 0) continue;
    return page.map(({ expiresTs, key, value }) => ({ key, value, expiry: expiryAt(toBigInt(expiresTs ?? 0)) }));
  }
  return [];
}

/** Runs one transaction of a pass. */
export function runStep<T>(
  store: CollectionStore,
  { signal, timeoutMs }: OperationOptions,
  work: (step: PassStep) => Promise<T>,
): Promise<T> {
  return store.run({ signal, timeoutMs, retry: STEP_RETRIES }, (open) => {
    const page: PassStep["page"] = (range, limit, keyOnly = false) => firstPage(open, range, limit, keyOnly);
    const rest: PassStep["rest"] = async (range, from) => {
      const last = from.last ?? (await firstPage(open, range, 1, true, true))[0]?.key;
      if (last === undefined || (from.after && compareBytes(from.after, last) >= 0)) return [undefined, from];
      return [
        { start: from.after ? nextKey(from.after) : range.start, end: nextKey(last) },
        { ...from, last },
      ];
    };
    const advance: PassStep["advance"] = async (range, from, limit) => {
      const [left, position] = await rest(range, from);
      return [left ? await page(left, limit) : [], position];
    };
    return CollectionWriter.run(store, open, {}, (writer) => work({ writer, page, rest, advance }));
  });
}

/** PERSISTED, with the keys in hex. */
export interface PassPosition {
  /** The key of the last record that is done; undefined before the first page. */
  readonly after?: Uint8Array | undefined;
  /** The key at which the pass ends; undefined before the first page. */
  readonly last?: Uint8Array | undefined;
  readonly records: number;
  readonly isDone: boolean;
  /** Only of a build; see build.ts. A process of 0.8.0 stores none. */
  readonly mark?: number | undefined;
}

export const PASS_START: PassPosition = { records: 0, isDone: false };

export function positionIn(layout: CollectionLayout, key: Uint8Array, bytes: Uint8Array | undefined): PassPosition {
  const stored = bytes && layout.decode(key, bytes);
  if (!isJsonObject(stored)) return PASS_START;
  const keyIn = (hex: unknown) => (typeof hex === "string" ? layout.mode.toWire(fromHex(hex)) : undefined);
  const { after, done, last, mark, records } = stored;
  return {
    after: keyIn(after),
    last: keyIn(last),
    records: Number(records),
    isDone: done === true,
    mark: typeof mark === "number" ? mark : undefined,
  };
}

export function positionAfter({ last, records }: PassPosition, page: readonly PageEntry[]): PassPosition {
  if (page.length === 0) return { records, isDone: true };
  return { after: page.at(-1)?.key, last, records: records + page.length, isDone: false };
}

export function positionWrite(layout: CollectionLayout, key: Uint8Array, position: PassPosition): KeyWrite {
  const { after, isDone: done, last, mark, records } = position;
  const hexOf = (wire: Uint8Array): string => toHex(layout.mode.fromWire(wire));
  const stored = {
    ...(after && { after: hexOf(after) }),
    ...(last && { last: hexOf(last) }),
    records,
    done,
    ...(mark !== undefined && { mark }),
  };
  return { key, value: layout.coding.bytes("the progress", stored) };
}

/** Returns the function that tells the program how many records a pass has done. */
export function reporter(store: CollectionStore, name: string, options: PassOptions): (done: number) => Promise<void> {
  const { onProgress, signal, timeoutMs } = options;
  let total: number | undefined;
  return async (done) => {
    if (!onProgress) return;
    total ??= await store.host.pairs.count(store.layout.records, Infinity, { signal, timeoutMs });
    onProgress({ name, done, total: Math.max(done, total) });
  };
}

/** Replaces each record with the result of `change`, which must keep its key and expiry. */
export async function migrate(
  store: CollectionStore,
  name: string,
  change: (writer: CollectionWriter, old: RecordVersion) => Promise<RecordVersion>,
  options: PassOptions,
): Promise<void> {
  const [{ layout }, { time }] = [store, store.context.parts];
  const key = layout.keyOf([SECTION.migration, name]);
  const report = reporter(store, name, options);
  const pages = new PageSize(MIGRATION_PAGE);
  const step = async ({ advance, writer }: PassStep): Promise<PassPosition> => {
    await writer.load([key]);
    const position = positionIn(layout, key, writer.get(key)?.value);
    if (position.isDone) return position;
    store.host.transactions.checkWritable();
    const [olds, from] = await advance(layout.records, position, pages.size);
    const [changes, passed]: [RecordChange[], PageEntry[]] = [[], []];
    const untilMs = time.nowMs() + MIGRATION_PAGE_MS;
    for (const old of olds) {
      const next = await change(writer, layout.stored(old.key, old));
      if (!equalBytes(next.bytes, old.value)) changes.push(changeTo(next));
      passed.push(old);
      if (time.nowMs() >= untilMs) break;
    }
    await writer.write(changes);
    const next = positionAfter(from, passed);
    await writer.writeKeys([positionWrite(layout, key, next)]);
    return next;
  };
  for (;;) {
    const { isDone, records } = await pages.run(() => runStep(store, options, step));
    if (isDone) return;
    await report(records);
  }
}
