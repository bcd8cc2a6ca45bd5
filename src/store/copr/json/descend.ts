/**
 * Recursion over documents without the stack of calls: TiDB stores documents that are nested 10,000 deep.
 * A function that would call itself is a generator instead. It yields the inner call, and gets its result.
 */

export interface Descent<R> extends Generator<Descent<R>, R, R> {}

/** Runs a descent to its end. */
export function descend<R>(root: Descent<R>): R {
  const outer: Descent<R>[] = [];
  let current = root;
  let step = current.next();
  for (;;) {
    if (step.done !== true) {
      outer.push(current);
      current = step.value;
      step = current.next();
      continue;
    }
    const caller = outer.pop();
    if (caller === undefined) return step.value;
    current = caller;
    step = current.next(step.value);
  }
}
