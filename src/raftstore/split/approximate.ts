/**
 * Estimates the size of a region without reading it all: bytes from the engine's estimate, keys
 * from the mean size of a sample. Pure.
 */
import { MIB } from "../../base/index.js";
import { dataRange } from "../../codec/index.js";
import type { Engine } from "../../engine/index.js";
import type { Region } from "../../region/index.js";

const SAMPLE_KEYS = 256;
const SAMPLE_BYTES = MIB;

/** Approximate bytes and keys; may not include what the engine has not flushed yet. */
export interface Approximate {
  readonly sizeBytes: number;
  readonly keys: number;
}

/** Returns the estimated size of a region in CFs default and write. Reads only a small sample. */
export function approximate(engine: Engine, region: Region): Approximate {
  const range = dataRange(region.startKey, region.endKey);
  const write = engine.approximateSize("write", range);
  const sizeBytes = engine.approximateSize("default", range) + write;
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate(write > 0 ? "write" : "default", {
    lower: range.start,
    upper: range.end,
    fillCache: false,
  });
  iter.seekToFirst();
  const sample = iter.take(SAMPLE_KEYS, SAMPLE_BYTES);
  const ended = !iter.valid;
  iter.close();
  snapshot.close();
  const count = sample.keys.length;
  if (ended || count === 0) return { sizeBytes, keys: count };
  let bytes = 0;
  for (let i = 0; i < count; i++) {
    bytes += (sample.keys[i] as Uint8Array).length + (sample.values[i] as Uint8Array).length;
  }
  return { sizeBytes, keys: Math.max(count, Math.round(sizeBytes / (bytes / count))) };
}
