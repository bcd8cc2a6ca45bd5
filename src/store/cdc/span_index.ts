/**
 * Finds the spans that hold a key in O(log n) steps for each one found, so that a change costs little
 * for the subscriptions that it does not concern. It is an interval tree over a sorted array: the
 * middle item of each part is its root, and knows the greatest end in the part.
 */
import { assert, lowerBound } from "../../base/index.js";
import type { TextSpan } from "./key_span.js";

export class SpanIndex<T extends { readonly span: TextSpan }> {
  /** Invariant: ascending by the start of their spans. */
  private readonly items: T[] = [];
  /** By the index of a root; undefined after a change, until the next search. */
  private greatestEnds: string[] | undefined;

  add(item: T): void {
    const at = lowerBound(this.items, ({ span }) => span.start <= item.span.start);
    this.items.splice(at, 0, item);
    this.greatestEnds = undefined;
  }

  delete(item: T): void {
    const first = lowerBound(this.items, ({ span }) => span.start < item.span.start);
    const at = this.items.indexOf(item, first);
    assert(at >= 0, "an item is deleted once");
    this.items.splice(at, 1);
    this.greatestEnds = undefined;
  }

  /** Returns the items whose span holds `key`. */
  holding(key: string): T[] {
    if (this.greatestEnds === undefined) {
      this.greatestEnds = new Array<string>(this.items.length).fill("");
      this.measure(this.greatestEnds, 0, this.items.length);
    }
    const found: T[] = [];
    this.search(key, 0, this.items.length, found);
    return found;
  }

  /** Notes and returns the greatest end of the items `[from, to)`. */
  private measure(ends: string[], from: number, to: number): string {
    if (from >= to) return "";
    const root = (from + to) >>> 1;
    const left = this.measure(ends, from, root);
    const right = this.measure(ends, root + 1, to);
    const own = (this.items[root] as T).span.end;
    const below = left > right ? left : right;
    ends[root] = own > below ? own : below;
    return ends[root];
  }

  private search(key: string, from: number, to: number, found: T[]): void {
    const root = (from + to) >>> 1;
    if (from >= to || (this.greatestEnds?.[root] as string) <= key) return;
    this.search(key, from, root, found);
    const item = this.items[root] as T;
    if (item.span.start > key) return;
    if (key < item.span.end) found.push(item);
    this.search(key, root + 1, to, found);
  }
}
