/**
 * The lease of a leader: the time (base/clock.ts) until which no other leader can
 * exist. Peers that answer a heartbeat refuse votes for an election timeout from then on. The lease
 * is shorter than that, and starts before the heartbeat was sent.
 * It ends sooner when the store of such a peer stops supporting this one (src/store/raftstore/liveness/README.md).
 * Pure: time is an argument.
 * Source: tikv raftstore/store/util.rs Lease; raft dissertation §6.4.1.
 *
 * Not here: when a leader must not use it (peer.ts): after a TimeoutNow in this term, while a
 * split is committed but not applied, and while a merge is prepared.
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
  private servedTerm = 0;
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
    if (round <= this.newestRound) return;
    this.newestRound = round;
    const newest = this.starts.at(-1);
    assert(newest === undefined || newest.ms <= beforeMs, "rounds start one after the other");
    if (this.starts.length < STARTS_MAX) this.starts.push({ round, ms: beforeMs });
  }

  /**
   * Notes the newest round that a quorum answered; with `renews` the lease is extended from its
   * start.
   */
  onConfirmed(round: number, renews: boolean, backers = NO_BACKERS): void {
    if (round <= this.confirmed) return;
    this.confirmed = round;
    let startMs: number | undefined;
    while (this.starts.length > 0 && (this.starts[0] as Start).round <= round) {
      startMs = (this.starts.shift() as Start).ms;
    }
    // An emptied array keeps its room, in each of many idle regions.
    if (this.starts.length === 0) this.starts = [];
    if (startMs === undefined || !renews) return;
    this.untilMs_ = startMs + Math.min(this.maxMs, ...backers.map(({ leaseMaxMs }) => leaseMaxMs));
    this.startMs = startMs;
    this.backers = backers;
  }

  get confirmedRound(): number {
    return this.confirmed;
  }

  /** Returns true once in each term: the leader then starts the round that gives it its first lease. */
  beginsTerm(term: number): boolean {
    if (this.servedTerm === term) return false;
    this.servedTerm = term;
    return true;
  }

  /** Ends the lease immediately and forgets all rounds; a new term numbers its own. */
  expire(): void {
    this.starts = [];
    this.newestRound = 0;
    this.confirmed = 0;
    this.untilMs_ = Number.NEGATIVE_INFINITY;
  }

  get untilMs(): number {
    let untilMs = this.untilMs_;
    for (const backer of this.backers) untilMs = Math.min(untilMs, backer.backsUntilMs(this.startMs));
    return untilMs;
  }

  /** Returns whether the lease holds at `nowMs`. */
  isValid(nowMs: number): boolean {
    return nowMs < this.untilMs;
  }
}
