/** Turns pages into single items. Hot path. */

/**
 * Yields `convert` of each item of each page. A step of a generator costs more than reading a pair, so `next`
 * passes the generator by while that rests within a page.
 */
export function itemsOfPages<P, T>(
  begin: () => { readonly pages: AsyncIterable<readonly P[]>; readonly convert: (item: P) => T },
): AsyncGenerator<T, void> {
  let page: readonly P[] = [];
  let at = 0;
  let convert: (item: P) => T;
  /** Calls that the generator has not answered. No later call may overtake them. */
  let pending = 0;
  async function* all(): AsyncGenerator<T, void> {
    const begun = begin();
    convert = begun.convert;
    try {
      for await (page of begun.pages) {
        for (at = 0; at < page.length; ) yield convert(page[at++] as P);
      }
    } finally {
      page = [];
    }
  }
  const items = all();
  const counted =
    <A extends unknown[], R>(step: (...given: A) => Promise<R>) =>
    (...given: A): Promise<R> => {
      pending++;
      return step.apply(items, given).finally(() => pending--);
    };
  const step = counted(items.next);
  items.return = counted(items.return);
  items.throw = counted(items.throw);
  items.next = () => {
    if (pending > 0 || at >= page.length) return step();
    try {
      return Promise.resolve({ value: convert(page[at++] as P), done: false });
    } catch (error) {
      return items.throw(error);
    }
  };
  return items;
}
