/**
 * Memory that the entry caches of a store's peers may borrow. An entry is applied a round trip after
 * it was written, so a busy Region with far replicas needs much more than most Regions do. What the
 * reserve cannot lend is read from the engine again.
 */
import { assert, MIB } from "../../../base/index.js";

export const RESERVE_BYTES = 64 * MIB;
/** Enough for 160 MB/s over 100 ms. */
export const LOAN_MAX_BYTES = 16 * MIB;

/** Invariant: `freeBytes` and all loans add up to `sizeBytes`. */
export class CacheReserve {
  private readonly loans = new Map<number, number>();
  private freeBytes: number;

  constructor(private readonly sizeBytes = RESERVE_BYTES) {
    this.freeBytes = sizeBytes;
  }

  /** Replaces the loan of a Region by as much of `wantedBytes` as there is, and returns that. */
  lend(regionId: number, wantedBytes: number): number {
    const available = this.freeBytes + (this.loans.get(regionId) ?? 0);
    assert(wantedBytes >= 0 && available <= this.sizeBytes, "only what was lent comes back");
    const bytes = Math.min(wantedBytes, available, LOAN_MAX_BYTES);
    this.freeBytes = available - bytes;
    if (bytes === 0) this.loans.delete(regionId);
    else this.loans.set(regionId, bytes);
    return bytes;
  }
}
