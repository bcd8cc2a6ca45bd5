/** Turns pages into single items. Hot path. */

interface PageSource<P, T> {
  readonly pages: AsyncIterable<readonly P[]>;
  readonly convert: (item: P) => T;
}

/** The position of a suspended generator within its current page. */
class PageCursor<P, T> {
  page: readonly P[] = [];
  at = 0;
  convert!: (item: P) => T;
  /** The generator calls that have not settled yet. No later call may overtake them. */
  pending = 0;

  get hasItem(): boolean {
    return this.pending === 0 && this.at < this.page.length;
  }

  take(): T {
    return this.convert(this.page[this.at++] as P);
  }
}

/** Declared at the top level, because each closure of a generator function creates its own prototype. */
async function* allItems<P, T>(cursor: PageCursor<P, T>, begin: () => PageSource<P, T>): AsyncGenerator<T, void> {
  const { convert, pages } = begin();
  cursor.convert = convert;
  try {
    for await (cursor.page of pages) {
      for (cursor.at = 0; cursor.at < cursor.page.length;) yield cursor.take();
    }
  } finally {
    cursor.page = [];
  }
}

/**
 * Yields `convert` of each item of each page. A generator step costs more than reading a pair, so `next` and `toArray`
 * bypass the generator while items remain in the current page.
 */
export function itemsOfPages<P, T>(
  begin: () => PageSource<P, T>,
): AsyncGenerator<T, void> & { toArray(): Promise<T[]> } {
  const cursor = new PageCursor<P, T>();
  const items = allItems(cursor, begin);
  const counted =
    <A extends unknown[], R>(step: (...given: A) => Promise<R>) =>
    async (...given: A): Promise<R> => {
      cursor.pending++;
      try {
        return await step.apply(items, given);
      } finally {
        cursor.pending--;
      }
    };
  const step = counted(items.next);
  items.return = counted(items.return);
  items.throw = counted(items.throw);
  items.next = () => {
    if (!cursor.hasItem) return step();
    try {
      return Promise.resolve({ value: cursor.take(), done: false });
    } catch (error) {
      return items.throw(error);
    }
  };
  const toArray = async (): Promise<T[]> => {
    const all: T[] = [];
    for (let next = await items.next(); next.done !== true; next = await items.next()) {
      all.push(next.value);
      try {
        while (cursor.hasItem) all.push(cursor.take());
      } catch (error) {
        await items.throw(error);
      }
    }
    return all;
  };
  return Object.assign(items, { toArray });
}
