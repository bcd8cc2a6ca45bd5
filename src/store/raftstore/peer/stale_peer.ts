/**
 * Detects that a peer was removed while it was cut off: pure decisions for a peer's stale-state
 * tick. A peer that has had no leader for a long time asks the other members, and later PD. It
 * destroys itself only on proof: a newer epoch of its region that does not include it.
 * Source: tikv raftstore/store/peer.rs check_stale_state, store/worker/pd.rs handle_validate_peer.
 */
import type { PeerInfo, Region } from "../../../format/region/index.js";
import type { ReplicationOptions } from "../types/options.js";

export type StaleState =
  | "valid"
  /** Ask the members: MsgCheckStalePeer. */
  | "leaderMissing"
  /** Ask PD for the region. */
  | "toValidate";

/** The state of the peer at a tick. */
export interface StaleView {
  readonly isLeader: boolean;
  /** Whether the current leader sent a message since the last tick. */
  readonly hasLeader: boolean;
  readonly isInitialized: boolean;
  readonly isLearner: boolean;
}

export type StaleOptions = Pick<ReplicationOptions, "abnormalLeaderMissingDurationMs" | "maxLeaderMissingDurationMs">;

/** What one peer remembers between its ticks. */
export class StalePeerCheck {
  /** Monotonic ms of the first tick without a leader. */
  private missingSinceMs: number | undefined;
  /** The newest members named in a response, with their conf version. */
  private heardConfVer = 0;
  private heardPeers: readonly PeerInfo[] = [];

  constructor(private readonly options: StaleOptions) {}

  /** Returns what to do at a tick of peer-stale-state-check-interval. */
  onTick(nowMs: number, view: StaleView): StaleState {
    if (view.isLeader || view.hasLeader) {
      this.missingSinceMs = undefined;
      return "valid";
    }
    this.missingSinceMs ??= nowMs;
    const missingMs = nowMs - this.missingSinceMs;
    if (missingMs >= this.options.maxLeaderMissingDurationMs) {
      // Restart the time, so that PD is asked only once per interval.
      this.missingSinceMs = nowMs;
      return "toValidate";
    }
    // Peers without data and learners may have to wait long for a leader, which is normal.
    const naive = !view.isInitialized || view.isLearner;
    return !naive && missingMs >= this.options.abnormalLeaderMissingDurationMs ? "leaderMissing" : "valid";
  }

  /** Returns the peers to ask: the other members, and those named in a response. */
  recipients(members: readonly PeerInfo[], selfPeerId: number): PeerInfo[] {
    const asked = new Map<number, PeerInfo>();
    for (const peer of [...members, ...this.heardPeers]) {
      if (peer.id !== selfPeerId) asked.set(peer.id, peer);
    }
    return [...asked.values()];
  }

  /** Handles MsgCheckStalePeerResponse: `answer` is the region as another store last knew it. */
  onResponse(region: Region, answer: Region): void {
    if (answer.id !== region.id || answer.confVer <= region.confVer) return;
    if (answer.confVer <= this.heardConfVer) return;
    this.heardConfVer = answer.confVer;
    this.heardPeers = answer.peers;
  }
}
