/**
 * The store as the control FSM of the raft batch system: handles messages for regions without a
 * peer here, and events that concern all peers. Message dispatch only; the rules are in
 * raftstore/fsm/create.ts.
 * Source: tikv raftstore/store/fsm/store.rs StoreFsmDelegate.
 */

import { unreachable } from "../../../base/index.js";
import { LATER } from "../../../engine/index.js";
import { applyStateKey, raftStateKey, regionStateKey } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import type { Fsm, Priority, Slot } from "../../batch/index.js";
import type { PeerContext } from "../peer/context.js";
import { readRegionLocalState } from "../types/local_state.js";
import type { StoreMsg } from "../types/messages.js";
import { EXTRA_MESSAGE, emptyMessage, type RaftMessage } from "../wire/message.js";
import { claimCreate, judgeUnknown } from "./create.js";
import { proposeJointly } from "./joint_write.js";
import { asksVote } from "./message.js";

/** Most messages that wait for the records of their regions. Further ones are dropped, and Raft sends them again. */
const HELD_MAX = 4096;

/** The one control FSM. */
export class StoreFsm implements Fsm {
  readonly priority: Priority = "normal";
  readonly stopped = false;
  /** By region, in the order of their arrival. */
  readonly held = new Map<number, RaftMessage[]>();
  heldCount = 0;
}

/** Polls the store. */
export function handleStore(slot: Slot<StoreFsm, StoreMsg>, ctx: PeerContext): void {
  for (let message = slot.receive(); message !== undefined; message = slot.receive()) {
    switch (message.kind) {
      case "raftMessage":
        fetchRecords(slot.fsm, message.message, ctx);
        break;
      case "recordsFetched":
        onRecordsFetched(slot.fsm, message.regionId, ctx);
        break;
      case "jointWrites":
        proposeJointly(message.lists, ctx);
        break;
      case "beat":
        ctx.liveness.onBeat(message.message);
        break;
      case "storeUnreachable":
        ctx.peers.onStoreUnreachable(message.storeId);
        break;
      default:
        unreachable(message);
    }
  }
}

/**
 * Holds a message until the engine's caches have its region's records. They are then read again, because a
 * write may change them meanwhile.
 */
function fetchRecords(fsm: StoreFsm, message: RaftMessage, ctx: PeerContext): void {
  const { regionId } = message;
  if (fsm.heldCount >= HELD_MAX) {
    ctx.metrics.dropped.full++;
    releaseData(message, ctx);
    return;
  }
  fsm.heldCount++;
  const held = fsm.held.get(regionId) ?? [];
  if (held.push(message) > 1) return;
  fsm.held.set(regionId, held);
  const found = ctx.diskReads.run({
    read: (snapshot) =>
      [regionStateKey, raftStateKey, applyStateKey].map((keyOf) => snapshot.get("raft", keyOf(regionId))),
    later: () => ctx.router.notifyStore({ kind: "recordsFetched", regionId }),
  });
  if (found !== LATER) onRecordsFetched(fsm, regionId, ctx);
}

function onRecordsFetched(fsm: StoreFsm, regionId: number, ctx: PeerContext): void {
  const held = fsm.held.get(regionId) ?? [];
  fsm.held.delete(regionId);
  fsm.heldCount -= held.length;
  for (const message of held) onUnknown(message, ctx);
}

function onUnknown(message: RaftMessage, ctx: PeerContext): void {
  const { regionId } = message;
  // The peer may have been created after the message was routed here.
  if (ctx.peers.get(regionId) !== undefined) {
    ctx.router.onRaftMessage(message);
    return;
  }
  const state = readRegionLocalState(ctx.port.engine, regionId);
  const verdict = judgeUnknown(message, ctx.storeId, state);
  switch (verdict.kind) {
    case "drop":
      ctx.metrics.dropped[verdict.reason]++;
      releaseData(message, ctx);
      break;
    case "keep":
      ctx.meta.keepVote(message);
      break;
    case "tombstone":
      ctx.transport.send({ ...answerTo(message, verdict.region), isTombstone: true });
      break;
    case "merged":
      ctx.transport.send({ ...answerTo(message, verdict.region), mergeTarget: verdict.target });
      break;
    case "sendRegion":
      ctx.transport.send({
        ...answerTo(message, verdict.region),
        extra: EXTRA_MESSAGE.CheckStalePeerResponse,
        checkRegion: verdict.region,
      });
      break;
    case "create":
      onCreate(message, ctx);
      break;
    default:
      unreachable(verdict);
  }
}

/** Deletes the received data of a snapshot that no peer will apply. */
function releaseData({ message, regionId }: RaftMessage, ctx: PeerContext): void {
  const metadata = message?.snapshot?.metadata;
  if (metadata === undefined || ctx.snapshots.isApplying(regionId)) return;
  ctx.snapshots.release({ regionId, term: metadata.term, index: metadata.index });
}

function onCreate(message: RaftMessage, ctx: PeerContext): void {
  const obstacle = claimCreate(ctx.meta, message);
  if (obstacle === undefined) {
    ctx.peers.createByMessage(ctx, message);
  } else if (obstacle === "overlap") {
    ctx.metrics.dropped.region_overlap++;
    const { endKey, epoch, regionId, startKey } = message;
    for (const id of ctx.meta.overlapping({ startKey, endKey }, regionId)) {
      ctx.router.notify(id, { kind: "overlapped", by: { id: regionId, version: epoch.version } });
    }
    // The split that creates the region may arrive soon. Keep the vote request: the next one would
    // come only after an election timeout.
    if (asksVote(message.message)) ctx.meta.keepVote(message);
  } else {
    ctx.metrics.dropped.region_nonexistent++;
  }
}

function answerTo(message: RaftMessage, region: Region): RaftMessage {
  const { regionId, toPeer: fromPeer, fromPeer: toPeer } = message;
  return emptyMessage({ regionId, fromPeer, toPeer, epoch: region });
}
