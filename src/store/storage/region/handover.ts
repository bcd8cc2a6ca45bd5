/**
 * Moves the leaderships off a store that is about to stop, and waits until each of its regions has a working majority
 * without it. The store keeps serving meanwhile, and needs no PD. Only availability depends on this file: transfers go
 * through Raft, so stale information or a timeout costs no more than a crash of this store would.
 *
 * 1. Its replicas mark their Raft responses as unable to take over (Store.leave), so leaders refuse to transfer here. A
 *    transfer that is already under way is accepted and the leadership passed on, because a leader whose TimeoutNow is
 *    ignored takes no writes for an election timeout.
 * 2. Each region gets a roll call: a read that bypasses the lease, so that its leader, here or elsewhere, sends
 *    heartbeats. That wakes a hibernating region, delivers the mark of step 1, and lets a restarted store catch up.
 * 3. Each leadership goes to a voter that keeps up: it knows a leader, has reached this replica's term, and has applied
 *    nearly as far (successors.ts).
 * 4. A region is settled when another store leads it, and a majority keeps up without this store. It is not waited for
 *    if the stores that stay (those not down or stopping too) are no majority.
 */
import type { Timers } from "../../../base/index.js";
import { hasMajority, type PeerInfo } from "../../../format/region/index.js";
import { ProgressState } from "../../raft/index.js";
import type { Peer, Store } from "../../raftstore/index.js";
import { ownHeader } from "./own_reads.js";
import { Successor, type SuccessorDeps } from "./successors.js";

/** The pause between rounds. A round visits all regions, so the pause grows by 1 ms per REGIONS_PER_MS regions. */
const ROUND_MS = 10;
const REGIONS_PER_MS = 250;
/**
 * Regions that are worked on together. A region takes no writes during its transfer, and more of them would
 * only make each take longer.
 */
const WINDOW = 128;
/**
 * Over slow links, WINDOW regions at a time would not finish within the time limit. So regions also start at a minimum
 * rate, by which all have started after this share of the limit.
 */
const ADMISSION_SHARE = 0.4;
/**
 * After this time under one leader, a region no longer counts against WINDOW, so that stuck regions do not block the
 * rest. It also stops waiting for its roll call and its preferred successor: any voter that keeps up will do.
 */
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
    // Before any transfer or roll call: otherwise a new leader could transfer its region straight back.
    store.leave();
    for (;;) {
      this.nowMs = clock.monotonicMs();
      // Settled regions are checked again, because an election or the stop of another store can unsettle them.
      const open = store.delegates().filter((peer) => this.needsWaiting(peer));
      if (open.length === 0 || this.nowMs >= beganMs + limitMs) {
        return { ledBefore, ledAfter: countLeaders(store.delegates()), unsettled: open.length };
      }
      const { length } = store.delegates();
      const due = Math.floor((length * (this.nowMs - beganMs)) / (limitMs * ADMISSION_SHARE));
      const active = this.admit(open, due - this.handovers.size);
      for (const peer of active) this.advance(peer);
      // Not awaited: a store that does not answer must not delay the transfers to the others.
      for (const successor of this.successors.values()) void successor.inquire(active);
      const pauseMs = ROUND_MS + Math.floor(length / REGIONS_PER_MS);
      await new Promise<void>((resolve) => timers.after(pauseMs, resolve));
    }
  }

  /** Whether the other stores for which `counts` holds are a majority of the region. */
  private areMajority({ region, self }: Peer, counts: (other: Successor) => boolean): boolean {
    const has = (storeId: number): boolean => storeId !== self.storeId && counts(this.successorAt({ storeId }));
    return hasMajority(region, { has });
  }

  private successorAt({ storeId }: Pick<PeerInfo, "storeId">): Successor {
    const successor = this.successors.get(storeId) ?? new Successor(storeId, this.deps);
    this.successors.set(storeId, successor);
    return successor;
  }

  /** Returns the region's state, unless term or leader have changed: a new leader needs its own roll call. */
  private handoverOf(peer: Peer): RegionHandover | undefined {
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
    const handover = this.handoverOf(peer);
    // A follower waits for its roll call, by which its leader learns not to transfer here.
    if (peer.isLeader || (handover?.isAnswered !== true && this.isFresh(handover))) return true;
    // A follower matters too. In a rolling restart of three stores, the one that restarted last may still be catching
    // up. If this one stopped now, the leader could commit nothing until it has.
    return !this.areMajority(peer, (other) => other.keepsUp(peer));
  }

  /**
   * Returns the regions to work on: those already started, and new ones to fill the window, or `overdue` new ones if
   * that is more. Leaders go first, in case the time is too short for all.
   */
  private admit(open: readonly Peer[], overdue: number): Peer[] {
    const begun = open.filter((peer) => this.handovers.has(peer));
    const room = WINDOW - begun.filter((peer) => this.isFresh(this.handoverOf(peer))).length;
    const waiting = open.filter((peer) => !this.handovers.has(peer));
    waiting.sort((a, b) => Number(b.isLeader) - Number(a.isLeader));
    return [...begun, ...waiting.slice(0, Math.max(0, room, overdue))];
  }

  private advance(peer: Peer): void {
    const handover = this.handoverOf(peer) ?? {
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
    // Count attempts, not successes, so that a store whose transfers keep failing does not stay the preferred one.
    this.successorAt(target).given++;
    handover.nextTransferMs = this.nowMs + REPEAT_MS;
    const command = { kind: "transferLeader", peer: target } as const;
    const done = ({ ok }: { readonly ok: boolean }): void => {
      if (!ok) handover.nextTransferMs = this.nowMs + REFUSED_PAUSE_MS;
    };
    const request = { header: ownHeader(peer), command, done };
    this.deps.store.send(peer.regionId, { kind: "admin", request });
  }

  /** Returns the voter that can take over and has got the fewest leaderships. Those on sick stores come last. */
  private targetOf(peer: Peer, handover: RegionHandover): PeerInfo | undefined {
    const { config, progress } = peer.rawNode.status();
    const sickness = ({ storeId }: PeerInfo): number => Number(this.deps.store.liveness.isSicker(storeId));
    const voters = peer.region.peers
      .filter(({ id }) => id !== peer.peerId && config.voters.includes(id))
      .filter((voter) => this.successorAt(voter).stays)
      .sort((a, b) => sickness(a) - sickness(b) || this.successorAt(a).given - this.successorAt(b).given);
    const able = voters.filter(
      (voter) =>
        this.successorAt(voter).keepsUp(peer) &&
        progress.some(({ id, state }) => id === voter.id && state === ProgressState.Replicate),
    );
    // Wait for the voter with the fewest leaderships even if another is ready, or the store that answers first would
    // get them all. Once a store has kept one region waiting for PATIENCE_MS, no other region waits for it.
    const [wanted] = voters;
    if (wanted === undefined || wanted === able[0]) return wanted;
    const successor = this.successorAt(wanted);
    successor.isLate ||= !this.isFresh(handover);
    return successor.isLate ? able[0] : undefined;
  }
}
