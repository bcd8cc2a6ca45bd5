/**
 * Decides when a leader checks its region's size, and keeps what it knows of that size. Pure. Not
 * here: the scan (check.ts). Source: tikv raftstore/store/fsm/peer.rs on_split_region_check_tick,
 * on_approximate_region_size.
 *
 * Puts are added to the sizes at once. Deletes are not subtracted, because a delete does not say how
 * much it removes. They are summed up, and the region is counted again when they come to a quarter of
 * it. So the cost of counting stays in proportion to the deletes. A write that is being applied when a
 * check begins may count twice, until the next check.
 */
import { MIB } from "../../../base/index.js";
import type { ApplyRes, Deleted, SplitCheckResult } from "../types/messages.js";
import type { Approximate } from "./approximate.js";

export interface SplitControllerOptions {
  /** Growth after which a region is checked again, bytes. */
  readonly regionSplitCheckDiffBytes: number;
}

/**
 * What the sizes of a region rest on: a count of all its entries and the puts since; an estimate; or
 * nothing, because so much was deleted.
 */
export type SizeBasis = "counted" | "estimated" | "outdated";

const OUTDATED_SHARE = 1 / 4;
/** Each tombstone also hides a version, so with this share of them two thirds of the entries are dead. */
const TOMBSTONE_SHARE = 1 / 3;
/** What the deletion of a range is taken to remove, bytes. A guess. */
const RANGE_BYTES = 16 * MIB;
const NOTHING: Approximate = { sizeBytes: 0, keys: 0 };

/** One region's sizes, as its peer knows them. */
export class SplitController {
  private readonly options: SplitControllerOptions;
  /**
   * Bytes written since the last check. Starts at the threshold, so that a new peer checks at once.
   */
  private grown: number;
  private sizeBytes = 0;
  private keys = 0;
  /** Those among `keys` that this peer has applied since its start or the last split. */
  private tombstones = 0;
  /** Whether the sizes are based on a check or an estimate. */
  private known = false;
  private isCounted = false;
  /** Into how many parts of like size the last check wants to split the region. */
  private plannedParts = 1;
  /** What was deleted since the region was last counted. */
  private deletedBytes = 0;
  private deletedKeys = 0;
  /** Deletes since the last check: "recent" until the next tick, then "ended" unless more come. */
  private deletes: "none" | "recent" | "ended" = "none";
  /** The figures at the start of the check that is under way. */
  private checking: { readonly deleted: Approximate; put: Approximate } | undefined;

  constructor(options: SplitControllerOptions) {
    this.options = options;
    this.grown = options.regionSplitCheckDiffBytes;
  }

  /** Bytes and keys as of the last check, plus what was put since. */
  get counted(): Approximate {
    return { sizeBytes: this.sizeBytes, keys: this.keys };
  }

  get basis(): SizeBasis {
    const isOutdated =
      this.deletedKeys > this.keys * OUTDATED_SHARE || this.deletedBytes > this.sizeBytes * OUTDATED_SHARE;
    if (isOutdated) return "outdated";
    return this.isCounted ? "counted" : "estimated";
  }

  /** Whether GC is going to remove most of the region. */
  get isMostlyDead(): boolean {
    return this.tombstones > this.keys * TOMBSTONE_SHARE;
  }

  /** Takes the first estimate of the sizes, unless a check has come before it. */
  onEstimated({ keys, sizeBytes }: Approximate): void {
    if (this.known) return;
    this.raiseTo(sizeBytes);
    this.keys = Math.max(this.keys, keys);
    this.known = true;
  }

  /** Takes a size that stands in until the estimate comes. */
  raiseTo(sizeBytes: number): void {
    if (!this.known) this.sizeBytes = Math.max(this.sizeBytes, sizeBytes);
  }

  /** Whether the sizes need no estimate. */
  get isKnown(): boolean {
    return this.known;
  }

  /** Whether no check is due or under way. */
  get isChecked(): boolean {
    return this.checking === undefined && !this.hasGrown && this.deletes === "none";
  }

  private get hasGrown(): boolean {
    return this.grown >= this.options.regionSplitCheckDiffBytes;
  }

  /** Adds what was applied. */
  onApplied({ changes, writtenBytes }: Pick<ApplyRes, "changes" | "writtenBytes">): void {
    const { deletedKeys, deletedRanges, putBytes, putKeys } = changes;
    this.grown += writtenBytes;
    this.sizeBytes += putBytes;
    this.keys += putKeys;
    this.tombstones += changes.tombstones;
    if (this.checking !== undefined) {
      const { keys, sizeBytes } = this.checking.put;
      this.checking.put = { sizeBytes: sizeBytes + putBytes, keys: keys + putKeys };
    }
    if (deletedKeys + deletedRanges > 0) this.onDeleted({ keys: deletedKeys, ranges: deletedRanges });
  }

  /** Adds deleted data. Bytes alone make a check due only once the sizes are outdated. */
  onDeleted({ bytes = 0, keys = 0, ranges = 0 }: Deleted): void {
    this.deletedKeys += keys;
    this.deletedBytes += bytes + ranges * RANGE_BYTES;
    if (keys + ranges > 0 || this.basis === "outdated") this.deletes = "recent";
  }

  /**
   * Called at a leader's split-check tick; returns whether to check the region now: when it has
   * grown, or when deletes have ended. Only one check is under way at a time; `onChecked` ends it.
   */
  onTick(): boolean {
    const isDue = this.hasGrown || this.deletes === "ended";
    if (this.deletes === "recent") this.deletes = "ended";
    if (this.checking !== undefined || !isDue) return false;
    const deleted = { sizeBytes: this.deletedBytes, keys: this.deletedKeys };
    this.checking = { deleted, put: NOTHING };
    this.grown = 0;
    this.deletes = "none";
    return true;
  }

  /**
   * Takes the result of a check; `version` is the region's current version. Returns the split keys,
   * or none if the region has changed since; it is then checked again.
   */
  onChecked(result: SplitCheckResult, version: number): readonly Uint8Array[] {
    const { checking } = this;
    this.checking = undefined;
    if (checking === undefined || result.version !== version) {
      this.grown = this.options.regionSplitCheckDiffBytes;
      return [];
    }
    this.known = true;
    this.sizeBytes = result.sizeBytes + checking.put.sizeBytes;
    const keys = result.keys + checking.put.keys;
    // A check does not tell which entries GC has removed, so the share stays.
    if (keys < this.keys) this.tombstones *= keys / this.keys;
    this.keys = keys;
    if (result.isExact) {
      this.isCounted = true;
      this.deletedBytes -= checking.deleted.sizeBytes;
      this.deletedKeys -= checking.deleted.keys;
    }
    this.plannedParts = result.splitKeys.length + 1;
    return result.splitKeys;
  }

  /** Called when the sizes above which regions are split have changed: check at the next tick. */
  onLimitsChanged(): void {
    this.grown = Number.POSITIVE_INFINITY;
  }

  /** Called when a requested split failed: check again at the next tick. */
  onSplitFailed(): void {
    this.plannedParts = 1;
    this.grown = Math.max(this.grown, this.options.regionSplitCheckDiffBytes);
    this.isCounted = false;
  }

  /** Called when the region has taken over another one: the sum is checked at the next tick. */
  onMerged(source: SplitController): void {
    this.sizeBytes += source.sizeBytes;
    this.keys += source.keys;
    this.tombstones += source.tombstones;
    this.deletedBytes += source.deletedBytes;
    this.deletedKeys += source.deletedKeys;
    this.isCounted &&= source.isCounted;
    // A follower knows only the puts that it has applied. With so low a sum, PD would merge further Regions into this.
    this.known &&= source.known;
    this.grown = this.options.regionSplitCheckDiffBytes;
  }

  /** Called when the region was split into `parts`; the rest is checked at the next tick. */
  onSplit(parts: number, created: readonly SplitController[] = []): void {
    this.sizeBytes = Math.floor(this.sizeBytes / parts);
    this.keys = Math.floor(this.keys / parts);
    this.tombstones = 0;
    // The parts of a split at a client's keys may have any size.
    if (parts === this.plannedParts) for (const part of created) part.onEstimated(this.counted);
    this.plannedParts = 1;
    this.isCounted = false;
    this.grown = this.options.regionSplitCheckDiffBytes;
  }

  /** Called when a snapshot has replaced the region's data: nothing is known of it. */
  onReplaced(): void {
    this.sizeBytes = 0;
    this.keys = 0;
    this.tombstones = 0;
    this.deletedBytes = 0;
    this.deletedKeys = 0;
    this.known = false;
    this.isCounted = false;
    this.checking = undefined;
    this.grown = this.options.regionSplitCheckDiffBytes;
  }
}
