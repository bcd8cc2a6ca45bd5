/** Whether a peer hibernates, and how long it has been idle. Pure. */

export class HibernateState {
  /** The applied index at the last report to PD, if that showed the region asleep and unused; else 0. */
  reportedIndex = 0;
  /** Ticks without a read or a new log entry. */
  idleTicks = 0;
  /** Defined while the peer hibernates: the tick of the store at which it wakes by itself. */
  alarmTick: number | undefined;
  /** The followers that have not answered this leader's request; undefined without a request. */
  undecided: Set<number> | undefined;
  /** The log index of a request that this follower got in this poll. */
  askedIndex: number | undefined;
  private lastIndex = 0;

  onTick(lastIndex: number): void {
    if (lastIndex === this.lastIndex) this.idleTicks++;
    else this.onUsed();
    this.lastIndex = lastIndex;
  }

  /**
   * A read's heartbeats wake the followers that have agreed. But only a read of data counts as a use: a store
   * asks a leader without a lease at intervals, which would keep it awake for the rest of its term.
   */
  onReadAsked(): void {
    this.undecided = undefined;
  }

  onUsed(): void {
    this.idleTicks = 0;
    this.undecided = undefined;
  }
}
