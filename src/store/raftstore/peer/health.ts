/**
 * What a leader knows about its followers and reports to PD, and what a follower knows about its
 * leader. Pure.
 * Source: tikv raftstore/store/peer.rs collect_down_peers, collect_pending_peers.
 */

import type { PeerInfo, Region } from "../../../format/region/index.js";
import type { Message } from "../../raft/index.js";

/** Returns the followers that were silent for `maxDownMs` or longer, with the time in whole seconds. */
export function downPeers(
  region: Region,
  self: PeerInfo,
  silentMs: (peerId: number) => number,
  maxDownMs: number,
): readonly { readonly peer: PeerInfo; readonly downSeconds: number }[] {
  const down: { readonly peer: PeerInfo; readonly downSeconds: number }[] = [];
  for (const peer of region.peers) {
    if (peer.id === self.id) continue;
    const ms = silentMs(peer.id);
    if (ms >= maxDownMs) down.push({ peer, downSeconds: Math.floor(ms / 1000) });
  }
  return down;
}

/** Returns the followers that need a snapshot: their log ends before the first entry still kept here. */
export function pendingPeers(
  region: Region,
  self: PeerInfo,
  match: (peerId: number) => number,
  truncatedIndex: number,
): readonly PeerInfo[] {
  return region.peers.filter((peer) => peer.id !== self.id && match(peer.id) < truncatedIndex);
}

/** What a leader has heard from its followers. */
export class Followers {
  /** When each of them last sent a message, monotonic ms. */
  private heardMs: Map<number, number> | undefined;
  private listensSinceMs = 0;
  /** Those whose last answer said that they apply a snapshot. */
  private applying: Set<number> | undefined;
  /** Those that were reported to PD as pending. PD is notified when they have caught up. */
  private reportedPending: readonly number[] = [];
  private _ledFromIndex = 0;

  /** Last index of the log when this peer was elected. */
  get ledFromIndex(): number {
    return this._ledFromIndex;
  }

  onElected(lastIndex: number, nowMs: number): void {
    this.forgetSilence(nowMs);
    this.applying = undefined;
    this._ledFromIndex = lastIndex;
  }

  /** Counts their silence from `nowMs`, because nobody expected messages of them so far. */
  forgetSilence(nowMs: number): void {
    this.heardMs = undefined;
    this.listensSinceMs = nowMs;
  }

  noteHeard(peerId: number, nowMs: number): void {
    this.heardMs ??= new Map();
    this.heardMs.set(peerId, nowMs);
  }

  /** Returns since when a follower has been silent, monotonic ms. */
  silentSinceMs(peerId: number): number {
    return this.heardMs?.get(peerId) ?? this.listensSinceMs;
  }

  /** Notes whether a follower applies a snapshot (snapshot/applying.ts). */
  noteApplying(peerId: number, isApplying: boolean): void {
    if (isApplying) {
      this.applying ??= new Set();
      this.applying.add(peerId);
    } else {
      this.applying?.delete(peerId);
    }
  }

  isApplying(peerId: number): boolean {
    return this.applying?.has(peerId) === true;
  }

  onReported(pending: readonly PeerInfo[]): void {
    this.reportedPending = pending.map(({ id }) => id);
  }

  wasReported(peerId: number): boolean {
    return this.reportedPending.includes(peerId);
  }

  onCaughtUp(peerId: number): void {
    this.reportedPending = this.reportedPending.filter((id) => id !== peerId);
  }
}

/** What a follower has heard from its leader. */
export class LeaderContact {
  private isHeard = false;
  private _lastTick = 0;
  /** A TimeoutNow that waits until this peer has applied enough to campaign. */
  private takeover: { readonly message: Message; readonly untilTick: number } | undefined;

  /** The tick in which the leader last sent a message. */
  get lastTick(): number {
    return this._lastTick;
  }

  onHeard(tick: number): void {
    this.isHeard = true;
    this._lastTick = tick;
  }

  /**
   * Returns whether the leader has sent a message since the last call. It is not enough that a
   * leader is known: a learner never campaigns, so it remembers its last leader forever, and would
   * never find out that it was removed.
   */
  takeHeard(): boolean {
    const { isHeard } = this;
    this.isHeard = false;
    return isHeard;
  }

  holdTakeover(message: Message, untilTick: number): void {
    this.takeover = { message, untilTick };
  }

  /** Returns the held order to campaign, unless its term or its time is over. */
  takeoverAt(term: number, tick: number): Message | undefined {
    const held = this.takeover;
    if (held !== undefined && (held.message.term !== term || tick >= held.untilTick)) {
      this.takeover = undefined;
    }
    return this.takeover?.message;
  }
}
