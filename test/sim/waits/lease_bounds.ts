/** Bounds for the leases of one transaction's retries, from the manual's figures and what a program can see. */
import { type Lease, ROUNDING_US } from "./history.js";

const LEASE_LEAST_US = 1_000_000;
const LEASE_PER_RUN = 4;

/** The first locks of a retry that waits for a further key have a lease too. It begins anew with each holder there. */
export function leaseOfFirstLocks(fromUs: number): Lease {
  return { earliestUs: fromUs + LEASE_LEAST_US - ROUNDING_US, latestUs: Infinity };
}

/** One bound. Runs count for the lease until one is complete or has outlasted its lease. */
class Bound {
  runUs = 0;
  private isMeasured = false;
  private expiries = 0;

  get us(): number {
    return Math.max(LEASE_LEAST_US, LEASE_PER_RUN * this.runUs) * 2 ** this.expiries;
  }

  add(runUs: number, isFinal: boolean, isExpiry: boolean): void {
    if (!this.isMeasured) this.runUs = Math.max(this.runUs, runUs);
    this.isMeasured ||= isFinal;
    if (isExpiry) this.expiries++;
  }
}

export class LeaseBounds {
  private readonly least = new Bound();
  private readonly most = new Bound();
  private fromUs = 0;
  private lease: Lease | undefined;
  private firstUs: number | undefined;

  /** `endUs`: the longest time from the end of a function until its commit or rollback has ended. */
  constructor(private readonly endUs: number) {}

  /** The longest lease of the latest run, or of the next one if the latest function has ended. */
  get mostUs(): number {
    return this.most.us;
  }

  /** Returns the lease of a run that begins; undefined for the first. */
  begin(fromUs: number, mayLockReads: boolean): Lease | undefined {
    this.fromUs = fromUs;
    if (this.firstUs === undefined) {
      this.firstUs = fromUs;
      return undefined;
    }
    this.most.runUs = Math.min(this.most.runUs, fromUs - this.firstUs);
    const leastUs = mayLockReads ? LEASE_LEAST_US : this.least.us;
    this.lease = { earliestUs: fromUs + leastUs - ROUNDING_US, latestUs: fromUs + this.most.us };
    return this.lease;
  }

  /** Notes the end of a function. `hasLocks`: whether it has certainly begun with locks, if it is a retry. */
  end(toUs: number, { hasLocks, isComplete }: { hasLocks: boolean; isComplete: boolean }): void {
    const { fromUs, lease } = this;
    const mayExpire = toUs >= (lease?.earliestUs ?? Infinity);
    const mustExpire = hasLocks && toUs >= (lease?.latestUs ?? Infinity) + ROUNDING_US;
    this.least.add(toUs - fromUs, isComplete || mayExpire, mustExpire);
    this.most.add(toUs - fromUs + this.endUs, isComplete || mustExpire, mayExpire);
  }
}
