/** Turns pages into single items. Hot path. */

interface Begun<P, T> {
  readonly pages: AsyncIterable<readonly P[]>;
  readonly convert: (item: P) => T;
}

/** Where a generator rests. */
class PagePlace<P, T> {
  page: readonly P[] = [];
  at = 0;
  convert!: (item: P) => T;
  /** Calls that the generator has not answered. No later call may overtake them. */
  pending = 0;

  get hasItem(): boolean {
    return this.pending === 0 && this.at < this.page.length;
  }

  take(): T {
    return this.convert(this.page[this.at++] as P);
  }
}

/** At the top level, because each closure of a generator function makes a prototype of its own. */
async function* allItems<P, T>(place: PagePlace<P, T>, begin: () => Begun<P, T>): AsyncGenerator<T, void> {
  const { convert, pages } = begin();
  place.convert = convert;
  try {
    for await (place.page of pages) {
      for (place.at = 0; place.at < place.page.length; ) yield place.take();
    }
  } finally {
    place.page = [];
  }
}

/**
 * Yields `convert` of each item of each page. A step of a generator costs more than reading a pair, so `next` and
 * `toArray` pass the generator by while that rests within a page.
 */
export function itemsOfPages<P, T>(begin: () => Begun<P, T>): AsyncGenerator<T, void> & { toArray(): Promise<T[]> } {
  const place = new PagePlace<P, T>();
  const items = allItems(place, begin);
  const counted =
    <A extends unknown[], R>(step: (...given: A) => Promise<R>) =>
    async (...given: A): Promise<R> => {
      place.pending++;
      try {
        return await step.apply(items, given);
      } finally {
        place.pending--;
      }
    };
  const step = counted(items.next);
  items.return = counted(items.return);
  items.throw = counted(items.throw);
  items.next = () => {
    if (!place.hasItem) return step();
    try {
      return Promise.resolve({ value: place.take(), done: false });
    } catch (error) {
      return items.throw(error);
    }
  };
  const toArray = async (): Promise<T[]> => {
    const all: T[] = [];
    for (let next = await items.next(); next.done !== true; next = await items.next()) {
      all.push(next.value);
      try {
        while (place.hasItem) all.push(place.take());
      } catch (error) {
        await items.throw(error);
      }
    }
    return all;
  };
  return Object.assign(items, { toArray });
}
