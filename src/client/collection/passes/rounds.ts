/**
 * Passes over the next pages of a range, each in its own transaction. A page begins as soon as the one before has read
 * its keys, so the client works on one while the store commits another.
 */
import { compareBytes, nextKey, reportedElsewhere, rethrowAssertion } from "../../../base/index.js";
import { Serial } from "../../../base/timers/index.js";
import type { WireRange } from "../../key_mode.js";
import type { OperationOptions } from "../../types.js";
import type { CollectionStore } from "../store.js";
import { type CollectionWriter, isWrongGuess } from "../writer.js";
import { type PageEntry, PageSize, runStep } from "./steps.js";

/** Pages that run at once. */
const WIDTH = 3;
const ROUND_PAGES_MAX = 32;

/**
 * The work on one page. It may presume things at first; after isWrongGuess() or a conflict, `isRetry` is set. The rest
 * of a page that has thrown runs in turn with such others, so it may need more memory.
 */
export type PageWork<T> = (writer: CollectionWriter, found: readonly PageEntry[], isRetry: boolean) => Promise<T>;

export interface Round<T> {
  /** All keys up to this one are passed; undefined if the whole range is. */
  readonly after: Uint8Array | undefined;
  readonly count: number;
  /** Of the transactions that have committed. */
  readonly results: T[];
}

type Covered<T> = readonly { readonly count: number; readonly result: T }[];

export class PageRounds {
  readonly #store: CollectionStore;
  readonly #options: OperationOptions;
  readonly #keyOnly: boolean;
  readonly #pages: PageSize;
  /** At most WIDTH wait. */
  readonly #retries = new Serial();
  #length = 1;

  constructor(store: CollectionStore, options: OperationOptions, pageSize: number, keyOnly: boolean) {
    this.#store = store;
    this.#options = options;
    this.#keyOnly = keyOnly;
    this.#pages = new PageSize(pageSize);
  }

  /** Rounds double in length. A caller whose last round was in vain starts again with one page. */
  shorten(): void {
    this.#length = 1;
  }

  /** No page is running when this returns or throws. */
  async next<T>(range: WireRange, work: PageWork<T>): Promise<Round<T>> {
    const begun: Promise<Covered<T>>[] = [];
    let after: Uint8Array | undefined;
    try {
      do {
        await begun.at(-WIDTH);
        const cut = Promise.withResolvers<Uint8Array | undefined>();
        const page = this.#cover(after ? { ...range, start: nextKey(after) } : range, work, cut.resolve);
        page.catch(reportedElsewhere);
        begun.push(page);
        await Promise.race([cut.promise, page]);
        after = await cut.promise;
      } while (after !== undefined && begun.length < this.#length);
    } finally {
      // Assertions: the first failure is thrown, here or below.
      await Promise.allSettled(begun);
    }
    const parts = (await Promise.all(begun)).flat();
    this.#length = Math.min(ROUND_PAGES_MAX, 2 * this.#length);
    return { after, count: parts.reduce((sum, { count }) => sum + count, 0), results: parts.map((it) => it.result) };
  }

  /**
   * Passes all keys up to the last one of its first read, which it gives to `onCut`. The next page begins there. So if
   * a retry ends earlier, because it was halved or keys were added, further transactions take the rest.
   */
  async #cover<T>(range: WireRange, work: PageWork<T>, onCut: (last?: Uint8Array) => void): Promise<Covered<T>> {
    let { end, start } = range;
    let attempts = 0;
    const transaction = (size: number) =>
      runStep(this.#store, this.#options, async ({ page, writer }) => {
        const found = await page({ start, end }, size, this.#keyOnly);
        const last = found.at(-1)?.key;
        const next = last ? nextKey(last) : end;
        if (attempts++ === 0) {
          end = next;
          onCut(last);
        }
        return { count: found.length, next, result: await work(writer, found, attempts > 1) };
      });
    const inTurn = (size: number) => this.#retries.run(() => transaction(size));
    const parts = [];
    do {
      try {
        const part = await this.#pages.run((size) => (attempts === 0 ? transaction(size) : inTurn(size)));
        parts.push(part);
        start = part.next;
      } catch (error) {
        rethrowAssertion(error);
        if (attempts !== 1 || !isWrongGuess(error)) throw error;
        attempts++;
      }
    } while (compareBytes(start, end) < 0);
    return parts;
  }
}
