/**
 * What a read cost, per CF, as ScanDetailV2 and tikv_storage_* metrics report it.
 * Source: tikv components/tikv_kv/src/stats.rs CfStatistics.
 */
import type { MvccCf } from "./snapshot.js";

export interface CfStatistics {
  /** Entries that contributed to the result. */
  processedKeys: number;
  get: number;
  next: number;
  prev: number;
  seek: number;
  seekForPrev: number;
}

const zero = (): CfStatistics => ({
  processedKeys: 0,
  get: 0,
  next: 0,
  prev: 0,
  seek: 0,
  seekForPrev: 0,
});

function addTo(sum: CfStatistics, part: CfStatistics): void {
  sum.processedKeys += part.processedKeys;
  sum.get += part.get;
  sum.next += part.next;
  sum.prev += part.prev;
  sum.seek += part.seek;
  sum.seekForPrev += part.seekForPrev;
}

export class Statistics {
  readonly lock = zero();
  readonly write = zero();
  readonly default = zero();
  /** Bytes of keys and values that were processed. */
  processedSize = 0;

  of(cf: MvccCf): CfStatistics {
    return this[cf];
  }

  /** Versions that were scanned, as ScanDetailV2.total_versions. */
  get totalVersions(): number {
    const { get, next, prev, seek, seekForPrev } = this.write;
    return get + next + prev + seek + seekForPrev;
  }

  copy(): Statistics {
    const copy = new Statistics();
    copy.add(this);
    return copy;
  }

  /** Forgets what was counted since `earlier` was copied. */
  resetTo(earlier: Statistics): void {
    Object.assign(this.lock, earlier.lock);
    Object.assign(this.write, earlier.write);
    Object.assign(this.default, earlier.default);
    this.processedSize = earlier.processedSize;
  }

  add(other: Pick<Statistics, MvccCf | "processedSize">): void {
    addTo(this.lock, other.lock);
    addTo(this.write, other.write);
    addTo(this.default, other.default);
    this.processedSize += other.processedSize;
  }
}
