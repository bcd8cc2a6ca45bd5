/** What reads cost, under TiKV's tags (GcKeysDetail), for every metric that is split by them. */
import type { Values } from "../../base/index.js";
import { Statistics } from "../mvcc/index.js";

type Figures = Readonly<Record<string, number>>;

/** Returns the figures by column family and tag. */
export function scanDetails(statistics: Statistics): Record<"lock" | "write" | "default", Figures> {
  const of = (cf: Parameters<Statistics["of"]>[0]): Figures => {
    const { get, next, prev, processedKeys, seek, seekForPrev } = statistics.of(cf);
    return { processedKeys, get, next, prev, seek, seekForPrev };
  };
  return { lock: of("lock"), write: of("write"), default: of("default") };
}

/** Adds what a request has scanned to the sum of its kind. */
export function addScanned(sums: Map<string, Statistics>, kind: string, more: Statistics): void {
  if (!sums.has(kind)) sums.set(kind, new Statistics());
  sums.get(kind)?.add(more);
}

export function scanDetailsBy(sums: ReadonlyMap<string, Statistics>): Values {
  return new Map([...sums].map(([kind, sum]) => [kind, scanDetails(sum)]));
}
