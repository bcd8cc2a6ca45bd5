/**
 * Allows one log line per peer per interval, so that a hostile peer cannot fill the log. Pure: the
 * caller passes the time.
 */
import { RecentMap } from "../../base/index.js";

/** Remembers when each peer was last logged. Bounded: the peer logged longest ago is forgotten. */
export class PeerLogLimit {
  private readonly lastMs: RecentMap<string, number>;
  private readonly intervalMs: number;

  constructor(intervalMs: number, peersMax: number) {
    this.intervalMs = intervalMs;
    this.lastMs = new RecentMap(peersMax);
  }

  /** Returns whether `peer` may be logged at `nowMs` (monotonic), and if so notes that it was. */
  allow(peer: string, nowMs: number): boolean {
    const last = this.lastMs.get(peer);
    if (last !== undefined && nowMs - last < this.intervalMs) return false;
    this.lastMs.set(peer, nowMs);
    return true;
  }

  /** Number of peers remembered. */
  get size(): number {
    return this.lastMs.size;
  }
}
