/**
 * The lease of a leader: the time (base/clock.ts) until which no other leader can be elected, so that this one may
 * serve reads without asking a quorum.
 *
 * A follower that answers a heartbeat neither votes nor campaigns for an election timeout, also across a restart, and
 * a leader gives its lease up before it votes. Once a quorum has answered a round of heartbeats, every election needs
 * the vote of one of its members. The lease starts before that round was sent and is shorter than the timeout, so it
 * ends before any of them votes.
 *
 * Quorums overlap across one change of membership, but not across two. A leader proposes a change only after it has
 * applied the last one, and applying it ends the lease. So no peer is more than one change ahead of a valid lease.
 * One that is two changes behind cannot win. Either it lacks the second change, which one of each of its quorums has,
 * or it has learned with that entry that the first is committed, and applies the first before it campaigns.
 *
 * Followers count that timeout in ticks, which never come in a burst. The first may come at once, so the lease is a
 * tick shorter. The readings of the clocks need not agree. Their rates must, within what is left of that tick and the
 * delay of the heartbeat.
 *
 * A follower may vote earlier once its store considers the leader's store dead. Stores promise each other not to do so
 * for a time, which is called support. The leader's store counts nine tenths of that time on its own clock, from before
 * the promise was made. The lease ends with that support. A restarted store remembers no support, so its peers refuse
 * votes for as long as a lease that it has granted may run (liveness/granted_lease.ts).
 *
 * Pure: time is an argument. It must not stand still while the machine is suspended, and a read takes it after its
 * request has arrived.
 * Source: tikv raftstore/store/util.rs Lease; raft dissertation §6.4.1.
 *
 * The caller (peer.ts) must not use even a valid lease:
 * - before it has applied an entry of its own term, because it may lack writes that its predecessor acknowledged;
 * - after a TimeoutNow in this term, because followers vote for the target of a transfer at once;
 * - from the commit of a split until it is applied, and from that of a PrepareMerge until it is rolled back, because
 *   the leader of another region may already accept writes to these keys.
 */
import { assert } from "../../../base/index.js";
import type { Neighbour } from "../liveness/neighbour.js";

/**
 * Most heartbeat rounds whose start is remembered; further rounds count from the newest of them.
 */
const STARTS_MAX = 64;

/** The store of a peer whose answer has renewed the lease. */
type Backer = Pick<Neighbour, "backsUntilMs" | "leaseMaxMs">;
const NO_BACKERS: readonly Backer[] = [];

interface Start {
  readonly round: number;
  readonly ms: number;
}

/** Invariant: `starts` ascends by round and by time. */
export class PeerLease {
  private readonly maxMs: number;
  private starts: Start[] = [];
  private newestRound = 0;
  private confirmed = 0;
  private isRoundWanted = true;
  private untilMs_ = Number.NEGATIVE_INFINITY;
  private startMs = 0;
  private backers = NO_BACKERS;

  /** `maxMs`: raft-store-max-leader-lease, below the election timeout by a tick or more. */
  constructor(maxMs: number) {
    this.maxMs = maxMs;
  }

  /**
   * Notes that the heartbeat rounds up to `round` were sent, none of the new ones before
   * `beforeMs`.
   */
  onRound(round: number, beforeMs: number): void {
    // The caller reports the same round again and again. Only the first report has a time from before the round left.
    if (round <= this.newestRound) return;
    this.newestRound = round;
    const newest = this.starts.at(-1);
    assert(newest === undefined || newest.ms <= beforeMs, "rounds start one after the other");
    // Dropping a start is safe: the round then counts from an earlier start, or renews nothing.
    if (this.starts.length < STARTS_MAX) this.starts.push({ round, ms: beforeMs });
  }

  /**
   * Notes the newest round of this term that a quorum answered. With `renews` the lease is extended from its start;
   * not renewing is always safe. `backers` must then be the stores of all followers in that quorum.
   */
  onConfirmed(round: number, renews: boolean, backers = NO_BACKERS): void {
    if (round <= this.confirmed) return;
    this.confirmed = round;
    // Count from the sending of the round, not from now. A follower's timeout runs from when it got the heartbeat: if
    // its answer was delayed for that long, it may have voted already.
    let startMs: number | undefined;
    while (this.starts.length > 0 && (this.starts[0] as Start).round <= round) {
      startMs = (this.starts.shift() as Start).ms;
    }
    // An emptied array keeps its room, in each of many idle regions.
    if (this.starts.length === 0) this.starts = [];
    if (startMs === undefined || !renews) return;
    // A follower may have a shorter election timeout than this store. So each answer says how long a lease it allows.
    this.untilMs_ = startMs + Math.min(this.maxMs, ...backers.map(({ leaseMaxMs }) => leaseMaxMs));
    this.startMs = startMs;
    this.backers = backers;
  }

  get confirmedRound(): number {
    return this.confirmed;
  }

  /** Returns true once after the lease was ended: the leader then starts a round, and need not wait for a tick. */
  takeRoundWanted(): boolean {
    const { isRoundWanted } = this;
    this.isRoundWanted = false;
    return isRoundWanted;
  }

  /** Ends the lease. The rounds up to `round`, which is the newest that has begun, do not renew it. */
  revoke(round: number): void {
    this.starts = [];
    this.newestRound = round;
    this.untilMs_ = Number.NEGATIVE_INFINITY;
    this.isRoundWanted = true;
  }

  /**
   * Ends the lease and forgets all rounds; called at each change of role. Each term numbers its own rounds, so those of
   * an old term must not be compared with them.
   */
  expire(): void {
    this.revoke(0);
    this.confirmed = 0;
  }

  get untilMs(): number {
    let untilMs = this.untilMs_;
    // Computed at each use, because support is extended or lapses independently of this region's heartbeats. Support
    // that resumes after a gap does not revive a lease from before it: the follower may have voted in the gap.
    for (const backer of this.backers) untilMs = Math.min(untilMs, backer.backsUntilMs(this.startMs));
    return untilMs;
  }

  /** Returns whether the lease holds at `nowMs`. */
  isValid(nowMs: number): boolean {
    return nowMs < this.untilMs;
  }
}
