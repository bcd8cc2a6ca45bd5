/**
 * Chooses which peer of a region to ask next, for requests that only the leader serves: first the
 * cached leader, then the leader that stores name, then the other peers, each once. A peer that a
 * store names as leader may be asked again, a bounded number of times.
 */
import type { PeerInfo } from "../../format/region/index.js";
import type { CachedRegion } from "./cache.js";

/** The maximum number of leader hints that one request follows, because stores may name each other in a cycle. */
const HINTS_MAX = 8;

export class ReplicaSelector {
  readonly #region: CachedRegion;
  readonly #tried = new Set<number>();
  #hints = 0;

  constructor(region: CachedRegion) {
    this.#region = region;
  }

  /** Returns the peer to ask, undefined when every peer has failed. */
  pick(): PeerInfo | undefined {
    const { leader, peers } = this.#region;
    if (leader !== undefined && !this.#tried.has(leader.id)) return leader;
    return peers.find((peer) => !this.#tried.has(peer.id));
  }

  /**
   * Records that `peer` cannot serve the request. The next request asks the following peer first:
   * requests that time out at their first attempt would otherwise ask a dead peer forever.
   */
  giveUp(peer: PeerInfo): void {
    this.#tried.add(peer.id);
    const { leader, peers } = this.#region;
    if (leader !== undefined && leader.id !== peer.id) return;
    const at = peers.findIndex(({ id }) => id === peer.id);
    this.#region.leader = peers[(at + 1) % peers.length];
  }

  /**
   * Records that `peer` is not the leader and names `leaderId` as the leader. Returns false if that
   * is not another peer of the region, or after too many hints: the region must be reloaded.
   */
  follow(peer: PeerInfo, leaderId: number | undefined): boolean {
    this.#tried.add(peer.id);
    const leader = this.#region.peers.find((candidate) => candidate.id === leaderId);
    if (leader === undefined || leader.id === peer.id || ++this.#hints > HINTS_MAX) return false;
    this.#tried.delete(leader.id);
    this.#region.leader = leader;
    return true;
  }

  /** Records that a search has found the leader, which may have failed before. */
  restart(): void {
    this.#tried.clear();
  }

  /** Records that `peer` served the request: the next request asks it first. */
  served(peer: PeerInfo): void {
    this.#region.leader = peer;
    this.#region.failingSinceMs = undefined;
  }
}
