/** What happened between two samples of the stores' counters. PURE. */
import type { CommandLoad, LoadJson, StoreLoad } from "./types.js";

export interface Rates {
  readonly atMs: number;
  /** Commands a second, by kind. */
  readonly commands: ReadonlyMap<string, number>;
  /** The median and the p99 of the commands' durations, in seconds; NaN without commands. */
  readonly p50: number;
  readonly p99: number;
  /** By store: cores that are busy, and bytes of memory. */
  readonly cpu: ReadonlyMap<number, number>;
  readonly memory: ReadonlyMap<number, number>;
}

const NONE: CommandLoad = { count: 0, buckets: [] };

/** Returns how a counter grew; one that fell began again with its store. */
function growth(before: number, now: number): number {
  return now >= before ? now - before : now;
}

/** Adds how many commands fell into each bucket since `before`. */
function addBuckets(into: Map<number, number>, before: CommandLoad, now: CommandLoad): void {
  const restarted = now.count < before.count;
  let below = 0;
  now.buckets.forEach(([bound, total], at) => {
    const upTo = total - (restarted ? 0 : (before.buckets[at]?.[1] ?? 0));
    into.set(bound, (into.get(bound) ?? 0) + Math.max(0, upTo - below));
    below = upTo;
  });
}

/** Returns the quantile of what the buckets hold, by a straight line within one; NaN if nothing. */
function quantile(buckets: ReadonlyMap<number, number>, share: number): number {
  const sorted = [...buckets].sort(([a], [b]) => a - b);
  const wanted = share * sorted.reduce((sum, [, count]) => sum + count, 0);
  let seen = 0;
  let lower = 0;
  for (const [upper, count] of sorted) {
    if (count > 0 && seen + count >= wanted) {
      // Nothing is known of what is longer than the last bound.
      return upper === Number.MAX_VALUE ? lower : lower + ((upper - lower) * (wanted - seen)) / count;
    }
    seen += count;
    lower = upper;
  }
  return Number.NaN;
}

/** Returns the rates of all stores, or of one; undefined without two samples of a store. */
export function ratesOf(before: LoadJson, now: LoadJson, only?: number): Rates | undefined {
  const seconds = (now.atMs - before.atMs) / 1000;
  const commands = new Map<string, number>();
  const buckets = new Map<number, number>();
  const [cpu, memory] = [new Map<number, number>(), new Map<number, number>()];
  const earlier = new Map<number, StoreLoad>(before.stores.map((store) => [store.id, store]));
  for (const store of now.stores) {
    const last = earlier.get(store.id);
    const isKnown = last !== undefined && last.problem === undefined && store.problem === undefined;
    if (!isKnown || seconds <= 0 || (only !== undefined && store.id !== only)) continue;
    cpu.set(store.id, growth(last.cpuSeconds, store.cpuSeconds) / seconds);
    memory.set(store.id, store.memoryBytes);
    for (const [kind, load] of Object.entries(store.commands)) {
      const known = last.commands[kind] ?? NONE;
      commands.set(kind, (commands.get(kind) ?? 0) + growth(known.count, load.count) / seconds);
      addBuckets(buckets, known, load);
    }
  }
  if (cpu.size === 0) return undefined;
  const [p50, p99] = [quantile(buckets, 0.5), quantile(buckets, 0.99)];
  return { atMs: now.atMs, commands, p50, p99, cpu, memory };
}
