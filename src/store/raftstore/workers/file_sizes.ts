/**
 * Estimates the size of a region without reading it all: bytes from the engine's estimate, keys from the
 * bytes per key of a sample. The event loop does not wait for an engine that answers from another thread.
 */
import { fallbackTo, type KeyRange, nextKey } from "../../../base/index.js";
import type { Engine } from "../../../engine/index.js";
import { type CfRange, type Estimate, type Sample, SIZE_CFS } from "../split/approximate.js";

/** The engine measures ranges in blocks of 4 KiB, so a smaller figure says little. */
const MEASURED_BYTES_MIN = 12 * 1024;

export type FileSizes = Pick<Engine, "approximateSize" | "approximateSizeLater">;

/** Calls back with the estimated size of the samples' region, inside this call or later. */
export function estimateBy(files: FileSizes, samples: readonly Sample[], done: (estimate: Estimate) => void): void {
  estimateCf(files, samples[0] as Sample, (values) =>
    estimateCf(files, samples[1] as Sample, (versions) =>
      done({
        sizeBytes: values.sizeBytes + versions.sizeBytes,
        keys: versions.keys > 0 ? versions.keys : values.keys,
        isExact: values.isExact && versions.isExact,
      }),
    ),
  );
}

/** Calls back with the engine's estimate of the bytes in a range, inside this call or later. */
export function sizeInFiles(files: FileSizes, range: KeyRange, done: (bytes: number) => void): void {
  const ranges = SIZE_CFS.map((cf) => ({ cf, range }));
  measure(files, ranges, ([values = 0, versions = 0]) => done(values + versions));
}

function estimateCf(files: FileSizes, sample: Sample, done: (estimate: Estimate) => void): void {
  const { cf, keys, last, range, sizeBytes } = sample;
  if (last === undefined) {
    done({ sizeBytes, keys, isExact: true });
    return;
  }
  // Files are compressed, so the sample is measured as the whole range is.
  const sampled = { cf, range: { start: range.start, end: nextKey(last) } };
  measure(files, [sample, sampled], ([storedBytes = 0, measured = 0]) => {
    const bytesPerKey = (measured < MEASURED_BYTES_MIN ? sizeBytes : measured) / keys;
    done({
      sizeBytes: Math.max(sizeBytes, storedBytes),
      keys: Math.max(keys, Math.round(storedBytes / bytesPerKey)),
      isExact: false,
    });
  });
}

function measure(files: FileSizes, ranges: readonly CfRange[], done: (sizes: number[]) => void): void {
  const later = files.approximateSizeLater?.bind(files);
  if (later === undefined) done(ranges.map(({ cf, range }) => files.approximateSize(cf, range)));
  // Only an engine that has closed or failed refuses, and it reports its failure itself.
  else void Promise.all(ranges.map(({ cf, range }) => later(cf, range).catch(fallbackTo(0)))).then(done);
}
