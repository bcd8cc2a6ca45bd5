/**
 * Tells the range cache which entries of the write CF a scan at one timestamp can do without. A row
 * that is updated often has many of them: older versions, and newer ones that are still being written.
 * Hot path.
 */
import { compareParts } from "../../../base/index.js";
import { CF_PREFIX, type HidesOlder, hidesOlder, type Ignores } from "../../../engine/index.js";
import type { ReadPoint } from "../lock_check.js";
import { tsSuffix } from "../visible.js";

export class NeededVersions {
  /** Whether a version was ignored, so that a later reader may see other rows. */
  metNewer = false;
  /** Absent under rcCheckTs, where a newer version is a conflict. */
  readonly ignores: Ignores | undefined;
  private readonly suffix: Uint8Array;

  constructor({ isolation, ts }: ReadPoint) {
    this.suffix = tsSuffix(ts);
    if (isolation === "rcCheckTs") return;
    this.ignores = (bytes, keyEnd) => {
      const isNewer = this.isNewer(bytes, keyEnd);
      this.metNewer ||= isNewer;
      return isNewer;
    };
  }

  /** As in `settleVersion`, a Put or a Delete that is old enough decides what the reader sees. */
  readonly hidesOlder: HidesOlder = (bytes, valueAt, valueEnd) =>
    hidesOlder(CF_PREFIX.write, bytes, valueAt, valueEnd) && !this.isNewer(bytes, valueAt);

  private isNewer(bytes: Uint8Array, keyEnd: number): boolean {
    const { suffix } = this;
    // Newer timestamps sort first.
    return compareParts(bytes, keyEnd - suffix.length, keyEnd, suffix, 0, suffix.length, 0) < 0;
  }
}
