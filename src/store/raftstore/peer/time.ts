/** A peer's two measures of time: its ticks, and the start of its current poll. Pure. */
export class PeerTime {
  private _ticks = 0;
  private _pollMs = 0;
  private suspendedMs = 0;
  private isTickInMailbox = false;
  private _skippedGcTicks = 0;

  /** Ticks since the start, without those of hibernation. */
  get ticks(): number {
    return this._ticks;
  }

  /** Monotonic time at the start of this poll, ms. */
  get pollMs(): number {
    return this._pollMs;
  }

  /** The same moment in lease time; heartbeat rounds of this poll started later. */
  get pollLeaseTimeMs(): number {
    return this._pollMs + this.suspendedMs;
  }

  /** Consecutive log gc ticks without a compaction. */
  get skippedGcTicks(): number {
    return this._skippedGcTicks;
  }

  beginPoll(nowMs: number, suspendedMs = 0): void {
    this._pollMs = nowMs;
    this.suspendedMs = suspendedMs;
  }

  /** Returns whether a tick may be sent to the peer. Its mailbox holds at most one. */
  reserveTick(): boolean {
    if (this.isTickInMailbox) return false;
    this.isTickInMailbox = true;
    return true;
  }

  onTickReceived(): void {
    this.isTickInMailbox = false;
  }

  advance(): void {
    this._ticks++;
  }

  onGcTick(compacts: boolean): void {
    this._skippedGcTicks = compacts ? 0 : this._skippedGcTicks + 1;
  }
}
