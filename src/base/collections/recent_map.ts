/**
 * A map with a bound: beyond it, the entry that was set longest ago is forgotten. Every client has some, and lru-cache
 * would add 4 ms to its start.
 */

export class RecentMap<K, V> {
  /** Invariant: the order of insertion is that of the last `set`. */
  private readonly entries = new Map<K, V>();

  constructor(private readonly sizeMax: number) {}

  get size(): number {
    return this.entries.size;
  }

  get(key: K): V | undefined {
    return this.entries.get(key);
  }

  set(key: K, value: V): void {
    const { entries } = this;
    entries.delete(key);
    entries.set(key, value);
    if (entries.size > this.sizeMax) entries.delete(entries.keys().next().value as K);
  }
}
