/** The resolved timestamp of one subscription, or of all subscriptions of a watch, and the locks that hold it. */
import { assert } from "../../base/index.js";
import type { EventOwner, FeedChannel } from "./channel.js";
import type { FeedRequest } from "./types.js";

export class Resolution implements EventOwner {
  private ts_ = 0n;
  /** How many locks each transaction has, by start_ts. */
  private readonly lockCounts = new Map<bigint, number>();
  private queued = 0;

  /** Region 0 stands for all regions of a watch. That one is the `whole` of the others, and has their locks. */
  constructor(
    private readonly of: Pick<FeedRequest, "regionId" | "requestId">,
    private readonly channel: FeedChannel,
    private readonly whole?: Resolution,
  ) {
    // What was said of all subscriptions does not hold for a new one.
    if (whole !== undefined) whole.ts_ = 0n;
  }

  /** Every commit at or below it has been queued; 0n before the first. */
  get ts(): bigint {
    const wholeTs = this.whole?.ts_ ?? 0n;
    return wholeTs > this.ts_ ? wholeTs : this.ts_;
  }

  /** The least start_ts of its locks. */
  get oldestLockTs(): bigint | undefined {
    let oldest: bigint | undefined;
    for (const ts of this.lockCounts.keys()) if (oldest === undefined || ts < oldest) oldest = ts;
    return oldest;
  }

  /** Whether the client has yet to take the last resolved timestamp. */
  get isQueued(): boolean {
    return this.queued > 0;
  }

  /** Returns whether it is short of `wantedTs`, and no lock is the reason. */
  lags(wantedTs: bigint): boolean {
    return this.ts < wantedTs && (this.oldestLockTs ?? wantedTs) > this.ts;
  }

  countLocks(startTs: bigint, change: number): void {
    const count = (this.lockCounts.get(startTs) ?? 0) + change;
    assert(count >= 0, "a lock is released once");
    if (count === 0) this.lockCounts.delete(startTs);
    else this.lockCounts.set(startTs, count);
    this.whole?.countLocks(startTs, change);
  }

  /**
   * Raises the resolved timestamp to `ts`, or as far as its locks allow, and queues it if it has moved
   * or `isRepeated`. The caller promises that whatever commits at or below `ts` has been queued or
   * has a lock that is counted here.
   */
  resolve(ts: bigint, isRepeated: boolean): void {
    const lockTs = this.oldestLockTs;
    const isHeldByLock = lockTs !== undefined && lockTs < ts;
    const reached = isHeldByLock ? lockTs : ts;
    if (reached > this.ts_) this.ts_ = reached;
    else if (!isRepeated) return;
    const { regionId, requestId } = this.of;
    this.queued++;
    this.channel.push({ type: "resolved", requestId, regionId, ts: this.ts_, isHeldByLock }, this);
  }

  /** Gives up its locks, so that they no longer hold the whole. */
  close(): void {
    for (const [startTs, count] of this.lockCounts) this.countLocks(startTs, -count);
  }

  onTaken(): void {
    this.queued--;
  }
}
