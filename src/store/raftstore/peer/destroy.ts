/**
 * Destroys a peer of this store: answers its commands, stops its delegate, replaces log and states
 * by a tombstone in one synced batch, then deletes the data in slices. The apply state is deleted
 * last: when a store starts and finds it beside a tombstone, it deletes the data again.
 * Source: tikv raftstore/store/fsm/peer.rs destroy_peer.
 */
import { assert } from "../../../base/index.js";
import type { WriteBatch } from "../../../engine/index.js";
import {
  applyStateKey,
  raftLogRange,
  raftStateKey,
  regionStateKey,
  snapshotRaftStateKey,
} from "../../../format/codec/index.js";
import type { KeySpan } from "../../../format/region/index.js";
import { type Region, regionNotFound } from "../../../format/region/index.js";
import { encodeRegionLocalState, PEER_STATE, putInitialStates, takenOverBy } from "../types/local_state.js";
import type { RaftMessage } from "../wire/message.js";
import { answerAll } from "./answer.js";
import type { PeerContext } from "./context.js";
import type { Peer } from "./peer.js";

const MAX_INDEX = 2n ** 63n;

/**
 * Starts to destroy a peer. While it applies a snapshot this is only noted, and done afterwards.
 */
export function startDestroy(peer: Peer, ctx: PeerContext): void {
  if (!peer.isActive) return;
  peer.lifecycle.markForRemoval();
  if (peer.snapshot.incoming !== undefined) return;
  // The peer of a split will soon replace this one; a tombstone would overwrite its state.
  if (ctx.meta.creates.isSplitting(peer.regionId)) return;
  stopServing(peer, ctx);
}

/**
 * Destroys the peer once its delegate has applied everything handed to it: clients may wait for those
 * entries, and another region's peer for a merge among them. `redeliver` is delivered afterwards.
 */
export function destroyWhenApplied(peer: Peer, ctx: PeerContext, redeliver: RaftMessage | undefined): void {
  peer.lifecycle.markForRemoval(redeliver);
  if (peer.isCaughtUp) startDestroy(peer, ctx);
}

/** Answers what waits and stops the delegate; `onApplyDestroyed` follows. */
export function stopServing(peer: Peer, ctx: PeerContext): void {
  assert(peer.isActive, "a peer stops serving once");
  assert(peer.snapshot.incoming === undefined, "a peer is not destroyed while it applies a snapshot");
  peer.lifecycle.stop();
  peer.publish();
  answerAll(peer, regionNotFound(peer.regionId));
  ctx.peers.onViewChanged(peer);
  if (peer.storage.isInitialized) ctx.apply.send(peer.regionId, { kind: "destroy" });
  else onApplyDestroyed(peer, ctx);
}

/** Continues after the delegate has stopped, when nothing writes the region's data any more. */
export function onApplyDestroyed(peer: Peer, ctx: PeerContext): void {
  assert(!peer.isActive, "a peer stops serving before its tombstone is written");
  const { merge, region, regionId } = peer;
  const { heirs = [] } = peer.recovery;
  const { redeliver } = peer.lifecycle;
  const { meta, peers, port, router } = ctx;
  if (merge.isEnding) {
    // The data goes to the merge's target, which also writes the tombstone: "merged" follows.
    const request = meta.catchUps.get(regionId);
    meta.catchUps.delete(regionId);
    request?.done();
    return;
  }
  const batch = port.engine.newWriteBatch();
  const state = { state: PEER_STATE.Tombstone, region: tombstoneOf(peer) };
  const { takenBy: target } = merge;
  const taken = target === undefined ? state : { ...state, merge: takenOverBy(target) };
  if (target !== undefined) meta.noteTaken(target);
  batch.put("raft", regionStateKey(region.id), encodeRegionLocalState(taken));
  deleteLog(batch, region.id);
  for (const heir of heirs) putInitialStates(batch, heir);
  meta.cleaning.add(regionId);
  ctx.logGc.forget(regionId);
  port.write(batch.bytes(), true, () => {
    if (meta.creates.isSplitting(regionId)) {
      // A split was applied after the tombstone was submitted, and its region state has replaced
      // it.
      meta.cleaning.delete(regionId);
      return;
    }
    meta.removeSpans(regionId);
    meta.creates.releaseMessage(regionId, peer.peerId);
    peers.close(peer);
    for (const heir of heirs) peers.createRecovered(ctx, heir);
    // An heir, or a snapshot that replaces this region, owns its keys already.
    const spans = peer.storage.isInitialized ? meta.unowned(region) : [];
    notifyReplacement(ctx, regionId);
    deleteData(ctx, region.id, spans, () => {
      meta.cleaning.delete(regionId);
      if (redeliver !== undefined) router.onRaftMessage(redeliver);
    });
  });
}

/** Notifies the region whose snapshot replaces this one that its keys are free. */
function notifyReplacement({ meta, router }: PeerContext, sourceId: number): void {
  const by = meta.replacedBy.get(sourceId);
  meta.replacedBy.delete(sourceId);
  if (by !== undefined) router.notify(by, { kind: "sourceGone", sourceId });
}

/** Deletes the log of a peer whose region was merged; the target has written its tombstone. */
export function onMerged(peer: Peer, ctx: PeerContext): void {
  const { regionId } = peer;
  const { logGc, peers, port } = ctx;
  assert(peer.merge.isEnding, "a peer stops before its region is merged");
  const batch = port.engine.newWriteBatch();
  deleteLog(batch, regionId);
  batch.delete("raft", applyStateKey(regionId));
  logGc.forget(regionId);
  port.write(batch.bytes(), true, () => peers.close(peer));
}

/**
 * Returns the region as a tombstone keeps it: its epoch, with this peer as the last one on this
 * store. If the peer has only been told of its removal, the conf version is one higher: so the members that ask
 * for its vote learn that they have missed a commit. With more, a member that joined later would pass for removed.
 */
function tombstoneOf(peer: Peer): Region {
  const { region, self } = peer;
  const others = region.peers.filter(({ storeId }) => storeId !== self.storeId);
  const isTold = peer.storage.isInitialized && peer.newerPeers.existFor(region);
  return { ...region, confVer: region.confVer + (isTold ? 1 : 0), peers: [...others, self] };
}

/** Deletes log, raft state and snapshot raft state. */
function deleteLog(batch: WriteBatch, regionId: number): void {
  const log = raftLogRange(regionId, 0n, MAX_INDEX);
  batch.deleteRange("raft", log.start, log.end);
  batch.delete("raft", raftStateKey(regionId));
  batch.delete("raft", snapshotRaftStateKey(regionId));
}

type DataContext = Pick<PeerContext, "port" | "snapshots">;

/** Deletes the data of a destroyed region, then its apply state, which marks that data is left. */
function deleteData(ctx: DataContext, regionId: number, spans: readonly KeySpan[], done: () => void): void {
  let left = spans.length + 1;
  const onDeleted = (): void => {
    if (--left > 0) return;
    const batch = ctx.port.engine.newWriteBatch();
    batch.delete("raft", applyStateKey(regionId));
    ctx.port.write(batch.bytes(), false, done);
  };
  // All are asked for now, while nobody owns them: a snapshot that comes later waits for them.
  for (const { endKey, startKey } of spans) ctx.snapshots.destroyRange(startKey, endKey, onDeleted);
  onDeleted();
}

/**
 * Finishes the destruction of a peer whose tombstone is on disk, after a crash: deletes log and
 * states, then the data in `spans`, which no other region may own.
 */
export function finishDestroy(ctx: DataContext, regionId: number, spans: readonly KeySpan[], done: () => void): void {
  const batch = ctx.port.engine.newWriteBatch();
  deleteLog(batch, regionId);
  ctx.port.write(batch.bytes(), false, () => deleteData(ctx, regionId, spans, done));
}
