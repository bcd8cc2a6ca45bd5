/** The samples from which the size of a region is estimated. Pure. Keys are counted as in check.ts. */
import { type KeyRange, MIB } from "../../../base/index.js";
import type { CfName, Snapshot } from "../../../engine/index.js";
import { dataRange } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import { readPage } from "../../jobs/index.js";

export const SIZE_CFS = ["default", "write"] as const;
export const SAMPLE = { items: 2048, bytes: MIB };

/** Approximate bytes and keys; may not include what the engine has not flushed yet. */
export interface Approximate {
  readonly sizeBytes: number;
  readonly keys: number;
}

export interface Estimate extends Approximate {
  /** Whether the sample was all there is. */
  readonly isExact: boolean;
}

export interface CfRange {
  readonly cf: CfName;
  readonly range: KeyRange;
}

/** The first entries of a range. */
export interface Sample extends Approximate, CfRange {
  /** The last of them, if more follow. */
  readonly last: Uint8Array | undefined;
}

/** Reads the samples of a region, one for each of SIZE_CFS. */
export function samplesOf(snapshot: Snapshot, region: Region): Sample[] {
  const range = dataRange(region.startKey, region.endKey);
  return SIZE_CFS.map((cf) => {
    const { keys, rest, values } = readPage(snapshot, cf, range, SAMPLE);
    const sizeBytes = [...keys, ...values].reduce((sum, { length }) => sum + length, 0);
    return { cf, range, sizeBytes, keys: keys.length, last: rest && keys.at(-1) };
  });
}
