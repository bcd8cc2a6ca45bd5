/** How fast a store sends, or receives, all its snapshots together. */
import { type Clock, MIB, type Timers } from "../../../base/index.js";
import { type JobScheduler, RateLimiter } from "../../jobs/index.js";

/** The rate while requests need the disk and the network too, unless one is configured. Source: TiKV's default. */
const BUSY_BYTES_PER_SECOND = 100 * MIB;
/** Far longer than a request takes, so that clients whom the copy slows down are not taken for absent. */
const IDLE_AFTER_MS = 1000;

export class SnapshotPace {
  private readonly limit: RateLimiter;

  /** A configured rate may protect a link that others share, so it always holds. 0 = none is configured. */
  constructor(
    private readonly bytesPerSecond: number,
    private readonly deps: { readonly clock: Clock; readonly timers: Timers; readonly scheduler: JobScheduler },
  ) {
    this.limit = new RateLimiter(bytesPerSecond || BUSY_BYTES_PER_SECOND, deps);
  }

  /** How long the next chunk must wait. */
  get waitMs(): number {
    return this.limit.waitMs;
  }

  /** Counts bytes that have passed. */
  spend(bytes: number): void {
    if (this.bytesPerSecond > 0 || !this.deps.scheduler.isIdleFor(IDLE_AFTER_MS)) this.limit.spend(bytes);
  }
}
