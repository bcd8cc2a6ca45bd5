/**
 * Decides when a leader checks its region's size, and keeps what it knows of that size. Pure. Not
 * here: the scan (check.ts). Source: tikv raftstore/store/fsm/peer.rs on_split_region_check_tick,
 * on_approximate_region_size.
 */
import type { ApplyRes, SplitCheckResult } from "../fsm/messages.js";
import type { Approximate } from "./approximate.js";

export interface SplitControllerOptions {
  /** Growth after which a region is checked again, bytes. */
  readonly regionSplitCheckDiffBytes: number;
}

/** One region's sizes, as its peer knows them. */
export class SplitController {
  private readonly options: SplitControllerOptions;
  /**
   * Bytes written since the last check. Starts at the threshold, so that a new peer checks at once.
   */
  private grown: number;
  private sizeBytes = 0;
  private keys = 0;
  /** Whether the sizes are based on a check or an estimate. */
  private known = false;
  private checking = false;

  constructor(options: SplitControllerOptions) {
    this.options = options;
    this.grown = options.regionSplitCheckDiffBytes;
  }

  /** Bytes and keys as of the last check, plus what was written since. */
  get counted(): Approximate {
    return { sizeBytes: this.sizeBytes, keys: this.keys };
  }

  /**
   * Returns the region's sizes for heartbeats. Before the first check they are based on `estimate`,
   * which is called only once because it costs more than the rest of a heartbeat.
   */
  sizes(estimate: () => Approximate): Approximate {
    if (!this.known) {
      const { sizeBytes, keys } = estimate();
      this.known = true;
      this.sizeBytes = Math.max(this.sizeBytes, sizeBytes);
      this.keys = Math.max(this.keys, keys);
    }
    return this.counted;
  }

  /** Whether no check is due or under way. */
  get isChecked(): boolean {
    return !this.checking && this.grown < this.options.regionSplitCheckDiffBytes;
  }

  /** Adds what was applied. Deletes count as growth until the next check. */
  onApplied({ writtenBytes, writtenKeys }: ApplyRes): void {
    this.grown += writtenBytes;
    this.sizeBytes += writtenBytes;
    this.keys += writtenKeys;
  }

  /**
   * Called at a leader's split-check tick; returns whether to check the region now. Only one check
   * is under way at a time; `onChecked` ends it.
   */
  onTick(): boolean {
    if (this.checking || this.grown < this.options.regionSplitCheckDiffBytes) return false;
    this.checking = true;
    this.grown = 0;
    return true;
  }

  /**
   * Takes the result of a check; `version` is the region's current version. Returns the split keys,
   * or none if the region has changed since; it is then checked again.
   */
  onChecked(result: SplitCheckResult, version: number): readonly Uint8Array[] {
    this.checking = false;
    if (result.version !== version) {
      this.grown = this.options.regionSplitCheckDiffBytes;
      return [];
    }
    this.known = true;
    this.sizeBytes = result.sizeBytes + this.grown;
    this.keys = result.keys;
    return result.splitKeys;
  }

  /** Called when a requested split failed: check again at the next tick. */
  onSplitFailed(): void {
    this.grown = Math.max(this.grown, this.options.regionSplitCheckDiffBytes);
  }

  /** Called when the region has taken over another one: the sum is checked at the next tick. */
  onMerged({ sizeBytes, keys }: Approximate): void {
    this.sizeBytes += sizeBytes;
    this.keys += keys;
    this.grown = this.options.regionSplitCheckDiffBytes;
  }

  /** Called when the region was split into `parts`; the rest is checked at the next tick. */
  onSplit(parts: number): void {
    this.sizeBytes = Math.floor(this.sizeBytes / parts);
    this.keys = Math.floor(this.keys / parts);
    this.grown = this.options.regionSplitCheckDiffBytes;
  }
}
