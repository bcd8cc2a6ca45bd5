/**
 * Estimates the size of a region without reading it all: bytes from the engine's estimate, keys
 * from the bytes per key of a sample. Pure. Keys are counted as in check.ts.
 */
import { type KeyRange, MIB, nextKey, TikvError } from "../../base/index.js";
import { dataRange } from "../../codec/index.js";
import type { CfName, Engine, Snapshot } from "../../engine/index.js";
import { readPage } from "../../pace/index.js";
import type { Region } from "../../region/index.js";

export const SAMPLE = { items: 2048, bytes: MIB };
/** The engine measures ranges in blocks of 4 KiB, so a smaller figure says little. */
const MEASURED_BYTES_MIN = 12 * 1024;

/** Approximate bytes and keys; may not include what the engine has not flushed yet. */
export interface Approximate {
  readonly sizeBytes: number;
  readonly keys: number;
}

export interface Estimate extends Approximate {
  /** Whether the sample was all there is. */
  readonly isExact: boolean;
}

/** Returns the estimated size of a region in CFs default and write. Reads only a small sample. */
export function approximateIn(engine: Engine, snapshot: Snapshot, region: Region): Estimate {
  const range = dataRange(region.startKey, region.endKey);
  const values = estimateCf(engine, snapshot, "default", range);
  const versions = estimateCf(engine, snapshot, "write", range);
  return {
    sizeBytes: values.sizeBytes + versions.sizeBytes,
    keys: versions.keys > 0 ? versions.keys : values.keys,
    isExact: values.isExact && versions.isExact,
  };
}

/** The same for a heartbeat, which goes out even if the sample cannot be read. The split check reports that. */
export function reportedSize(engine: Engine, snapshot: Snapshot, region: Region): Approximate {
  try {
    return approximateIn(engine, snapshot, region);
  } catch (error) {
    if (!(error instanceof TikvError)) throw error;
    return { sizeBytes: sizeInFiles(engine, region), keys: 0 };
  }
}

/** Returns the engine's estimate of a region's bytes, which needs no sample. */
export function sizeInFiles(engine: Engine, region: Region): number {
  const range = dataRange(region.startKey, region.endKey);
  return engine.approximateSize("default", range) + engine.approximateSize("write", range);
}

function estimateCf(engine: Engine, snapshot: Snapshot, cf: CfName, range: KeyRange): Estimate {
  const { keys, last, sizeBytes } = sampleOf(snapshot, cf, range);
  if (last === undefined) return { sizeBytes, keys, isExact: true };
  const storedBytes = engine.approximateSize(cf, range);
  // Files are compressed, so the sample is measured as the whole range is.
  const measured = engine.approximateSize(cf, { start: range.start, end: nextKey(last) });
  const bytesPerKey = (measured < MEASURED_BYTES_MIN ? sizeBytes : measured) / keys;
  return {
    sizeBytes: Math.max(sizeBytes, storedBytes),
    keys: Math.max(keys, Math.round(storedBytes / bytesPerKey)),
    isExact: false,
  };
}

/** Measures the first entries of a range. `last` is the last of them, if more follow. */
function sampleOf(
  snapshot: Snapshot,
  cf: CfName,
  range: KeyRange,
): Approximate & { readonly last: Uint8Array | undefined } {
  const { keys, rest, values } = readPage(snapshot, cf, range, SAMPLE);
  const sizeBytes = [...keys, ...values].reduce((sum, { length }) => sum + length, 0);
  return { sizeBytes, keys: keys.length, last: rest && keys.at(-1) };
}
