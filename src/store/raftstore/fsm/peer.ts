/**
 * Peers as FSMs of the raft batch system. When it is polled, a peer handles its messages, then proposes
 * the commands among them and handles its Readies. Message dispatch only.
 * Source: tikv raftstore/store/fsm/peer.rs PeerFsm, handle_msgs.
 */
import { unreachable } from "../../../base/index.js";
import { raftLogKey } from "../../../format/codec/index.js";
import type { Fsm, Priority, Slot } from "../../batch/index.js";
import { maybeHibernate, wakeFor } from "../hibernate/agree.js";
import { onCatchUp, onOverlapped } from "../merge/source.js";
import type { PeerContext } from "../peer/context.js";
import { destroyWhenApplied, onApplyDestroyed, onMerged } from "../peer/destroy.js";
import type { Peer } from "../peer/peer.js";
import { answerReads, askReads } from "../peer/reads.js";
import { onRecoveryOrder } from "../recovery/orders.js";
import { RAFT_INIT_LOG_INDEX } from "../types/local_state.js";
import type { PeerMsg } from "../types/messages.js";
import { onApplied, onSnapshotApplied, registrationOf } from "./applied.js";
import { holdsWrites } from "./apply_ahead.js";
import { onNeighbourChanged } from "./failover.js";
import { handleReady, onPersisted, onSourceGone } from "./handle_ready.js";
import { onRaftMessage, retryHeldSnapshot } from "./message.js";
import { addWrite, proposeAdmin, proposeMark, proposeWrites } from "./propose.js";
import { onOrder, onSplitChecked, onSplitRequest } from "./split.js";
import { onTick } from "./tick.js";

/** One peer behind its mailbox. */
export class PeerFsm implements Fsm {
  readonly priority: Priority = "normal";
  stopped = false;

  constructor(readonly peer: Peer) {}
}

/** Polls one peer. */
export function handlePeer(slot: Slot<PeerFsm, PeerMsg>, ctx: PeerContext): void {
  const { peer } = slot.fsm;
  beginPoll(peer, ctx);
  for (let message = slot.receive(); message !== undefined; message = slot.receive()) {
    if (peer.isHibernating) wakeFor(peer, ctx, message);
    handleMessage(peer, ctx, message);
  }
  endPoll(peer, ctx);
}

export function beginPoll(peer: Peer, { clock }: PeerContext): void {
  peer.time.beginPoll(clock.monotonicMs(), clock.suspendedMs?.());
}

/** Proposes what has arrived, and handles the Readies. */
export function endPoll(peer: Peer, ctx: PeerContext): void {
  peer.pace?.observe(peer.rawNode, peer.time.pollMs);
  if (!peer.writes.isEmpty && !holdsWrites(peer)) proposeWrites(peer, ctx);
  askReads(peer, ctx);
  handleReady(peer, ctx);
  answerReads(peer);
  maybeHibernate(peer, ctx);
}

function handleMessage(peer: Peer, ctx: PeerContext, message: PeerMsg): void {
  const { rawNode, storage } = peer;
  switch (message.kind) {
    case "raftMessage":
      onRaftMessage(peer, ctx, message.message);
      return;
    case "write":
      addWrite(peer, ctx, message.command);
      return;
    case "read":
      peer.hibernation.onReadAsked();
      peer.reads.arrived.push(message.command);
      return;
    case "admin":
      proposeAdmin(peer, ctx, message.request);
      return;
    case "splitRegion":
      onSplitRequest(peer, ctx, message.request);
      return;
    case "order":
      onOrder(peer, ctx, message.order);
      return;
    case "recovery":
      onRecoveryOrder(peer, ctx, message.order);
      return;
    case "mark":
      proposeMark(peer, ctx, message.note);
      return;
    case "tick":
      onTick(peer, ctx);
      return;
    case "alarm":
      return;
    case "neighbour":
      onNeighbourChanged(peer, ctx, message.storeId);
      return;
    case "persisted":
      if (message.incarnation === peer.incarnation && peer.isActive)
        onPersisted(peer, ctx, message.ready, message.omittedTo);
      return;
    case "applyRes":
      onApplied(peer, ctx, message.result);
      retryHeldSnapshot(peer, ctx);
      return;
    case "unreachable":
      rawNode.reportUnreachable(message.toPeerId);
      return;
    case "snapshotSent":
      rawNode.reportSnapshot(message.toPeerId, message.failed);
      return;
    case "snapshotGenerated":
      if (!peer.isActive || !storage.onGenerated(message.result)) return;
      rawNode.onEntriesFetched({ kind: "append", to: message.result.toPeerId });
      return;
    case "entriesFetched":
      rawNode.onEntriesFetched(message.context);
      if (message.context.kind === "append") storage.fetches?.dropUnused(message.context.to);
      return;
    case "snapshotApplied":
      onSnapshotApplied(peer, ctx, message.result);
      return;
    case "start":
      onStart(peer, ctx, message.campaign);
      return;
    case "applyDestroyed":
      onApplyDestroyed(peer, ctx);
      return;
    case "splitCheckDone":
      onSplitChecked(peer, ctx, message.result);
      return;
    case "deleted":
      peer.split.onDeleted(message.deleted);
      return;
    case "splitLimits":
      peer.split.onLimitsChanged();
      return;
    case "catchUp":
      onCatchUp(peer, ctx);
      return;
    case "merged":
      onMerged(peer, ctx);
      return;
    case "overlapped":
      onOverlapped(peer, ctx, message.by);
      return;
    case "superseded":
      destroyWhenApplied(peer, ctx, undefined);
      return;
    case "sourceGone":
      onSourceGone(peer, ctx, message.sourceId);
      return;
    default:
      unreachable(message);
  }
}

/** A crash may have left entries of a compacted log, and an idle region compacts its log no more. */
function resumeLogGc({ region, regionId, storage }: Peer, ctx: PeerContext): void {
  const { truncatedIndex } = storage.applyState;
  if (truncatedIndex === RAFT_INIT_LOG_INDEX) return;
  // The last compacted entry is deleted last, but a sole replica may never have stored it.
  const last = raftLogKey(regionId, BigInt(truncatedIndex));
  const mayHaveRest = region.peers.length === 1 || ctx.port.engine.get("raft", last) !== undefined;
  if (mayHaveRest) ctx.logGc.gc(regionId, truncatedIndex + 1);
}

function onStart(peer: Peer, ctx: PeerContext, campaign: boolean): void {
  if (peer.storage.isInitialized) {
    const registration = registrationOf(peer);
    ctx.apply.send(peer.regionId, { kind: "registration", registration });
    onCatchUp(peer, ctx);
    resumeLogGc(peer, ctx);
  }
  if (campaign || peer.rawNode.isSingleVoter) peer.rawNode.campaign();
  ctx.peers.onViewChanged(peer);
}
