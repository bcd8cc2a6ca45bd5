/** A first-in-first-out queue without shifting: mailboxes and ready queues. Hot path. */

/** Fewest removed items for which the array is compacted. A guess; no metric shows its effect. */
const COMPACT_MIN = 64;

/** Has no bound of its own: its owner defines the bound and the reaction. */
export class Fifo<T> {
  /** Invariant: items[head ..] is the content; slots before head hold undefined. */
  private items: (T | undefined)[] = [];
  private head = 0;

  get length(): number {
    return this.items.length - this.head;
  }

  push(item: T): void {
    this.items.push(item);
  }

  /** Returns the oldest item, or undefined when there is none. Amortised O(1). */
  shift(): T | undefined {
    if (this.head === this.items.length) return undefined;
    const item = this.items[this.head];
    this.items[this.head++] = undefined;
    if (this.head === this.items.length) {
      this.items = [];
      this.head = 0;
    } else if (this.head >= COMPACT_MIN && this.head * 2 >= this.items.length) {
      this.items = this.items.slice(this.head);
      this.head = 0;
    }
    return item;
  }

  /** Returns all items, oldest first, and leaves the queue empty. */
  drain(): T[] {
    const items = this.items.slice(this.head) as T[];
    this.items = [];
    this.head = 0;
    return items;
  }
}
