/**
 * Regions whose peer is being created on this store, by a message or by a split being applied. The
 * two race: whichever claims the region first limits what the other may do. One table per store.
 * Source: tikv raftstore/store/fsm/store.rs StoreMeta, apply.rs pending_create_peers.
 *
 *   message   claimForMessage → uninitialised peer → release, when it has a snapshot, or when the
 *             tombstone that its destruction left is written (until then the engine does not
 *             show that it existed)
 *   split     claimForSplit at apply → release, when the peer of the applied split is registered
 */
import { assert } from "../../../base/index.js";

interface Claim {
  readonly peerId: number;
  readonly fromSplit: boolean;
}

export class PendingCreates {
  private readonly claims = new Map<number, Claim>();

  /** Claims a region for a peer that a message creates; false if the region is already claimed. */
  claimForMessage(regionId: number, peerId: number): boolean {
    if (this.claims.has(regionId)) return false;
    this.claims.set(regionId, { peerId, fromSplit: false });
    return true;
  }

  /**
   * Claims a region that a split creates. "replaces": the split's peer replaces an uninitialised
   * one with the same id, created by a message. "taken": another peer exists, and the split must
   * not create the region here.
   */
  claimForSplit(regionId: number, peerId: number): "free" | "replaces" | "taken" {
    const claim = this.claims.get(regionId);
    if (claim !== undefined && (claim.fromSplit || claim.peerId !== peerId)) return "taken";
    this.claims.set(regionId, { peerId, fromSplit: true });
    return claim === undefined ? "free" : "replaces";
  }

  /** Whether a split has claimed the region; its peer then replaces one created by a message. */
  isSplitting(regionId: number): boolean {
    return this.claims.get(regionId)?.fromSplit ?? false;
  }

  /** Releases the claim of `peerId`; no effect if it has none or a split has taken it over. */
  releaseMessage(regionId: number, peerId: number): void {
    const claim = this.claims.get(regionId);
    if (claim?.peerId === peerId && !claim.fromSplit) this.claims.delete(regionId);
  }

  /** Releases the claim of a split. */
  releaseSplit(regionId: number, peerId: number): void {
    const claim = this.claims.get(regionId);
    assert(claim?.fromSplit === true && claim.peerId === peerId, "a split ends its own claim");
    this.claims.delete(regionId);
  }
}
