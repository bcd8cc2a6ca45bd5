/**
 * Loads the pages on both sides of a range before a write deletes it. An iterator of the npm binding
 * knows no bounds: one that reads next to a deleted range runs through all its deleted entries, which
 * can take seconds. With these pages no iterator comes near them.
 */

import { raiseAssertion } from "../../base/timers/index.js";
import type { BatchRecords } from "../batch_records.js";
import { cfOfPrefix, wholeCf } from "../cf.js";
import { readThrough } from "../cold/attempt.js";
import type { Snapshot } from "../types.js";
import { CacheReader, type ReaderHost } from "./reader.js";

/** Most ranges of one write whose flanks are loaded. */
const RANGES_MAX = 8;

/**
 * Must be called between writes; `state` is the number of the last one. Returns a promise if the pages
 * come from the disk, and the write must wait for it.
 */
export function loadFlanks(
  host: ReaderHost,
  state: number,
  takeSnapshot: () => Snapshot,
  records: BatchRecords,
): Promise<void> | undefined {
  if (!records.index.hasRanges) return undefined;
  const representation = records.bytes;
  const loads: ((reader: CacheReader) => void)[] = [];
  const deleteRange = (startAt: number, startEnd: number, endAt: number, endEnd: number): void => {
    const prefix = representation[startAt];
    const cf = cfOfPrefix(prefix);
    // Locks are found by their keys in memory, and the log is never read through the cache.
    if ((cf !== "default" && cf !== "write") || loads.length >= RANGES_MAX) return;
    loads.push((reader) => {
      host.credit.earn(prefix as number, 2 * host.limits.missesPerLoad);
      const start = new Uint8Array(representation.subarray(startAt, startEnd));
      if (start.length > 1) reader.below(start, "onward", wholeCf(cf));
      if (representation[endAt] === prefix) reader.holding(representation, endAt, endEnd, "onward");
    });
  };
  let source: Snapshot | undefined;
  const close = (): void => source?.close();
  try {
    records.visit({ put: ignore, delete: ignore, deleteRange });
    if (loads.length === 0) return undefined;
    source = takeSnapshot();
    const loading = readThrough(source, () => {
      for (const load of loads) {
        const reader = new CacheReader(host, state, source);
        load(reader);
        reader.close();
      }
    });
    if (loading instanceof Promise) return loading.catch(raiseAssertion).then(close);
  } catch (error) {
    raiseAssertion(error);
    // No snapshot is free. The write does not depend on these pages.
  }
  close();
  return undefined;
}

function ignore(): void {}
