/**
 * Cuts the deletion of a range into slices, so that a reader between two slices, or after a crash, finds each key
 * as it was or not at all. Newer versions sort first, so a slice that ended among the versions of a key would
 * uncover an older value. Pure.
 *
 * A slice therefore ends before the versions of the last key that was read. If one key has more versions than a
 * slice, its newest ones are deleted last, together with its oldest ones. That last slice covers the earlier ones
 * again. Raw keys of API V1 that merely look like versions may have been written since, so their caller says so.
 */
import { compareBytes, type KeyRange, nextKey } from "../../base/index.js";
import { beforeVersions, type CfName, cfKey, isVersion } from "../../engine/index.js";

/** A write record goes before the value to which it points, and before a lock whose loss would uncover it. */
export const DELETION_ORDER = ["write", "lock", "default"] as const satisfies readonly CfName[];

export class DeletionSlices {
  /** Everything before it has been in a slice. */
  private start: Uint8Array;
  private unread_: KeyRange;
  /** The newest version of a key whose older versions are being deleted. */
  private kept: Uint8Array | undefined;

  /** `range` and all other keys are engine keys without the prefix of the CF. */
  constructor(
    private readonly cf: CfName,
    range: KeyRange,
    private readonly hasVersions = true,
  ) {
    this.start = range.start;
    this.unread_ = range;
  }

  /** Where to read the keys for the next slice. */
  get unread(): KeyRange {
    return this.unread_;
  }

  /** Whether keys before `unread` are still to be deleted. */
  get keepsVersions(): boolean {
    return this.kept !== undefined;
  }

  /** The last slice: delete it once `unread` has no more keys than fit into one. */
  get rest(): KeyRange {
    return { start: this.start, end: this.unread_.end };
  }

  /**
   * Returns the range to delete, given the first and the last key that were read of `unread`, if more keys follow.
   * Undefined: read on first.
   */
  cut(first: Uint8Array, last: Uint8Array): KeyRange | undefined {
    const { kept, start, unread } = this;
    const prefixed = cfKey(this.cf, last);
    // Not at the key's newest version that was read: a newer one may be written before the slice is deleted.
    const isAmongVersions = this.hasVersions && isVersion(prefixed, 0, prefixed.length);
    const end = isAmongVersions ? beforeVersions(prefixed).subarray(1) : nextKey(last);
    if (compareBytes(kept ?? first, end) < 0) {
      this.kept = undefined;
      this.start = end;
      this.unread_ = { start: end, end: unread.end };
      return { start, end };
    }
    this.unread_ = { start: nextKey(last), end: unread.end };
    this.kept ??= new Uint8Array(first);
    return kept && { start: unread.start, end: this.unread_.start };
  }
}
