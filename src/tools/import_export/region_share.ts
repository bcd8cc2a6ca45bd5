/** How much of a range lies before a key, counted in Regions. */
import { compareBytes, EMPTY_BYTES, lowerBound } from "../../base/index.js";
import type { PdClient } from "../../pd_client/index.js";

const PAGE = 1024;
/** With more Regions, only the first ones are counted. */
const REGIONS_MAX = 100_000;

export class RegionShare {
  /** `starts`: the first keys of the range's Regions, in order. */
  constructor(private readonly starts: readonly Uint8Array[]) {}

  /** Asks PD; keys are in the form of Region boundaries. */
  static async of(pd: PdClient, start: Uint8Array, end: Uint8Array): Promise<RegionShare> {
    const starts: Uint8Array[] = [];
    for (let from = start; starts.length < REGIONS_MAX;) {
      const page = await pd.scanRegions(from, end, PAGE);
      if (!page.ok) break;
      starts.push(...page.value.map(({ startKey }) => startKey));
      from = page.value.at(-1)?.endKey ?? EMPTY_BYTES;
      if (page.value.length < PAGE || from.length === 0) break;
    }
    return new RegionShare(starts);
  }

  get regions(): number {
    return this.starts.length;
  }

  /** Returns the share of Regions that end at or before `key`, 0 to 1. */
  before(key: Uint8Array): number {
    const begun = lowerBound(this.starts, (start) => compareBytes(start, key) <= 0);
    return this.starts.length === 0 ? 0 : Math.max(0, begun - 1) / this.starts.length;
  }
}
