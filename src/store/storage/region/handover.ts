/**
 * What a store does before it stops, so that no region misses it. It serves all the while, and needs no PD.
 *
 * 1. Its replicas say in each answer that they cannot take over (Store.leave), so leaders refuse to transfer
 *    here. A leadership that was on its way already is accepted and passed on, because a leader whose order to
 *    campaign is ignored takes no writes for an election timeout.
 * 2. Each region gets a roll call: a read for which its leader, here or elsewhere, sends a round of heartbeats.
 *    That wakes the region, carries the answer of step 1, and lets a store that has just come back catch up.
 * 3. Each leadership goes to a voter that keeps up (successors.ts).
 * 4. A region is settled when another store leads it, and a majority keeps up without this store. It is given
 *    up as soon as too few of its voters stay.
 */
import type { Timers } from "../../../base/index.js";
import { hasMajority, type PeerInfo } from "../../../format/region/index.js";
import { ProgressState } from "../../raft/index.js";
import type { Peer, Store } from "../../raftstore/index.js";
import { ownHeader } from "./own_reads.js";
import { Successor, type SuccessorDeps } from "./successors.js";

/** The pause between rounds. Each looks at all regions, so it grows by 1 ms for each so many of them. */
const ROUND_MS = 10;
const REGIONS_PER_MS = 250;
/**
 * Regions that are worked on together. A region takes no writes during its transfer, and more of them would
 * only make each take longer.
 */
const WINDOW = 128;
/** Over slow links the window would be too narrow: it widens so that all have begun in this share of the time. */
const ADMISSION_SHARE = 0.4;
/** After this time a region leaves its place in the window, and does with the voters that keep up by then. */
const PATIENCE_MS = 500;
/** A roll call or a transfer without effect is repeated after this time. */
const REPEAT_MS = 1000;
const REFUSED_PAUSE_MS = 50;

export interface HandoverDeps extends SuccessorDeps {
  readonly store: Pick<Store, "delegates" | "leave" | "liveness" | "send">;
  readonly timers: Timers;
}

export interface HandoverOutcome {
  /** Regions that the store led at the beginning, and at the end. */
  readonly ledBefore: number;
  readonly ledAfter: number;
  /** Regions that it was still waiting for when the time was up. */
  readonly unsettled: number;
}

/** The work on one region under one leader. */
interface RegionHandover {
  readonly term: bigint;
  readonly leaderId: number | undefined;
  readonly beganMs: number;
  isAnswered: boolean;
  nextCallMs: number;
  nextTransferMs: number;
}

function countLeaders(peers: readonly Peer[]): number {
  return peers.filter(({ isLeader }) => isLeader).length;
}

export class Handover {
  private readonly successors = new Map<number, Successor>();
  private readonly handovers = new Map<Peer, RegionHandover>();
  private nowMs = 0;

  constructor(private readonly deps: HandoverDeps) {}

  /** Resolves when no region has anything to gain from waiting, or after `limitMs`. */
  async run(limitMs: number): Promise<HandoverOutcome> {
    const { clock, store, timers } = this.deps;
    const beganMs = clock.monotonicMs();
    const ledBefore = countLeaders(store.delegates());
    store.leave();
    for (;;) {
      this.nowMs = clock.monotonicMs();
      const open = store.delegates().filter((peer) => this.needsWaiting(peer));
      if (open.length === 0 || this.nowMs >= beganMs + limitMs) {
        return { ledBefore, ledAfter: countLeaders(store.delegates()), unsettled: open.length };
      }
      const { length } = store.delegates();
      const due = Math.floor((length * (this.nowMs - beganMs)) / (limitMs * ADMISSION_SHARE));
      const active = this.admit(open, due - this.handovers.size);
      for (const peer of active) this.advance(peer);
      for (const successor of this.successors.values()) void successor.inquire(active);
      const pauseMs = ROUND_MS + Math.floor(length / REGIONS_PER_MS);
      await new Promise<void>((resolve) => timers.after(pauseMs, resolve));
    }
  }

  /** Whether the other stores that count have a majority of the region without this one. */
  private areMajority({ region, self }: Peer, counts: (other: Successor) => boolean): boolean {
    const has = (storeId: number): boolean => storeId !== self.storeId && counts(this.successorAt({ storeId }));
    return hasMajority(region, { has });
  }

  private successorAt({ storeId }: Pick<PeerInfo, "storeId">): Successor {
    const successor = this.successors.get(storeId) ?? new Successor(storeId, this.deps);
    this.successors.set(storeId, successor);
    return successor;
  }

  private errandOf(peer: Peer): RegionHandover | undefined {
    const handover = this.handovers.get(peer);
    return handover?.term === peer.term && handover.leaderId === peer.leader?.id ? handover : undefined;
  }

  private isFresh(handover: RegionHandover | undefined): boolean {
    return handover === undefined || this.nowMs < handover.beganMs + PATIENCE_MS;
  }

  private needsWaiting(peer: Peer): boolean {
    // A flashback forbids transfers, and its region serves nobody anyway.
    if (peer.region.isInFlashback === true) return false;
    // Without a leader, only an election that has just begun is worth waiting for.
    if (peer.leader === undefined && !this.handovers.has(peer) && !peer.isAboutToLead) return false;
    if (!this.areMajority(peer, (other) => other.stays)) return false;
    const handover = this.errandOf(peer);
    if (peer.isLeader || (handover?.isAnswered !== true && this.isFresh(handover))) return true;
    return !this.areMajority(peer, (other) => other.keepsUp(peer));
  }

  /** Returns the regions that are next. Leaders go first, in case the time is too short for all. */
  private admit(open: readonly Peer[], overdue: number): Peer[] {
    const begun = open.filter((peer) => this.handovers.has(peer));
    const room = WINDOW - begun.filter((peer) => this.isFresh(this.errandOf(peer))).length;
    const waiting = open.filter((peer) => !this.handovers.has(peer));
    waiting.sort((a, b) => Number(b.isLeader) - Number(a.isLeader));
    return [...begun, ...waiting.slice(0, Math.max(0, room, overdue))];
  }

  private advance(peer: Peer): void {
    const handover = this.errandOf(peer) ?? {
      ...{ term: peer.term, leaderId: peer.leader?.id, beganMs: this.nowMs },
      ...{ isAnswered: false, nextCallMs: 0, nextTransferMs: 0 },
    };
    this.handovers.set(peer, handover);
    if (peer.leader !== undefined && this.nowMs >= handover.nextCallMs) this.callRoll(peer, handover);
    if (peer.isLeader && this.nowMs >= handover.nextTransferMs) this.transfer(peer, handover);
  }

  private callRoll(peer: Peer, handover: RegionHandover): void {
    handover.nextCallMs = this.nowMs + REPEAT_MS;
    const done = (): void => {
      handover.isAnswered = true;
    };
    const command = { header: ownHeader(peer), replicaRead: true, skipsLease: true, done };
    this.deps.store.send(peer.regionId, { kind: "read", command });
  }

  private transfer(peer: Peer, handover: RegionHandover): void {
    const target = this.targetOf(peer, handover);
    if (target === undefined) return;
    // A transfer that fails counts too, so the next one tries another store sooner or later.
    this.successorAt(target).given++;
    handover.nextTransferMs = this.nowMs + REPEAT_MS;
    const command = { kind: "transferLeader", peer: target } as const;
    const done = ({ ok }: { readonly ok: boolean }): void => {
      if (!ok) handover.nextTransferMs = this.nowMs + REFUSED_PAUSE_MS;
    };
    const request = { header: ownHeader(peer), command, done };
    this.deps.store.send(peer.regionId, { kind: "admin", request });
  }

  /** Returns the voter that can take over and has got the fewest leaderships. */
  private targetOf(peer: Peer, handover: RegionHandover): PeerInfo | undefined {
    const { config, progress } = peer.rawNode.status();
    const voters = peer.region.peers
      .filter(({ id }) => id !== peer.peerId && config.voters.includes(id))
      .filter((voter) => this.successorAt(voter).stays)
      .sort((a, b) => this.successorAt(a).given - this.successorAt(b).given);
    const able = voters.filter(
      (voter) =>
        this.successorAt(voter).keepsUp(peer) &&
        progress.some(({ id, state }) => id === voter.id && state === ProgressState.Replicate),
    );
    // Otherwise the store that answers first would get everything. But one that has let a region wait in
    // vain is not waited for again.
    const [wanted] = voters;
    if (wanted === undefined || wanted === able[0]) return wanted;
    const successor = this.successorAt(wanted);
    successor.isLate ||= !this.isFresh(handover);
    return successor.isLate ? able[0] : undefined;
  }
}
