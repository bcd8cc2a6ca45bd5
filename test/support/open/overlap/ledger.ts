/**
 * The model of calls that overlap. Writes take effect in the order of their calls, so the result of each is
 * known when it is called. A read may see any version from the newest that was acknowledged or seen before it
 * began, to the newest that was called before it ended.
 */
import { ok } from "node:assert/strict";

export type Value = string | undefined;
export type Write = readonly [key: string, value: Value];

interface History {
  readonly values: Value[];
  /** No read may see an earlier version. */
  floor: number;
}

/** Values have up to megabytes, and begin with what tells them apart. */
export function brief(value: unknown): string {
  return `${JSON.stringify(value, (_, it) => (typeof it === "string" ? it.slice(0, 24) : it))}`;
}

export class Ledger {
  private readonly histories = new Map<string, History>();

  /** Returns the value after all writes that were called so far. */
  latest(key: string): Value {
    return this.histories.get(key)?.values.at(-1);
  }

  /** Returns the pairs after all writes that were called so far. */
  pairs(): Write[] {
    const keys = [...this.histories.keys()].filter((key) => this.latest(key) !== undefined);
    return keys.sort().map((key) => [key, this.latest(key)]);
  }

  /** Records a write that has just been called; returns its result. */
  async write<T>(writes: readonly Write[], call: Promise<T>): Promise<T> {
    const versions = [...new Map(writes)].map(([key, value]) => {
      const history = this.of(key);
      return { history, at: history.values.push(value) - 1 };
    });
    const result = await call;
    for (const { at, history } of versions) history.floor = Math.max(history.floor, at);
    return result;
  }

  /**
   * Notes that a read begins. The function that it returns gives the values that each key may have had since.
   * With `isFixed`, writes that are called from here on do not count.
   */
  during(keys: readonly string[], isFixed = false): () => Value[][] {
    const begun = keys.map((key) => this.of(key)).map((it) => ({ ...it, end: it.values.length }));
    return () => begun.map(({ end, floor, values }) => values.slice(floor, isFixed ? end : undefined));
  }

  /** Checks a read that has just been called. It returns values for the keys, or for the first of them. */
  async read(keys: readonly string[], call: Promise<Value[]>, isFixed = false): Promise<void> {
    const floors = keys.map((key) => this.of(key).floor);
    const possible = this.during(keys, isFixed);
    const found = await call;
    const allowed = possible();
    for (const [i, value] of found.entries()) {
      const at = allowed[i]?.indexOf(value) ?? -1;
      if (at < 0) ok(false, `${keys[i]} is ${brief(value)}, expected one of ${brief(allowed[i])}`);
      const history = this.of(keys[i] as string);
      history.floor = Math.max(history.floor, (floors[i] as number) + at);
    }
  }

  /** Checks a scan over `keys`, which are in its order. */
  scan(keys: readonly string[], limit: number, call: Promise<Write[]>, isFixed = false): Promise<void> {
    const values = call.then((pairs) => {
      const found = new Map(pairs);
      const order = pairs.map(([key]) => key);
      const isInOrder = keys.filter((key) => found.has(key)).join() === order.join();
      ok(isInOrder && pairs.length <= limit, `a scan of ${limit} has returned ${order}`);
      const end = pairs.length === limit ? keys.indexOf(order.at(-1) as string) + 1 : keys.length;
      return keys.slice(0, end).map((key) => found.get(key));
    });
    return this.read(keys, values, isFixed);
  }

  /** Returns the writes that delete the first `limit` of those keys that have a value. */
  deletions(keys: readonly string[], limit = Infinity): Write[] {
    const present = keys.filter((key) => this.latest(key) !== undefined);
    return present.slice(0, limit).map((key) => [key, undefined]);
  }

  private of(key: string): History {
    const history = this.histories.get(key) ?? { values: [undefined], floor: 0 };
    this.histories.set(key, history);
    return history;
  }
}
