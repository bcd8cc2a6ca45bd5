/**
 * The raft batch system of a store: peers are its FSMs, the store is its control FSM. After all
 * peers of a round have been polled, its messages are sent and its write is submitted.
 * Source: tikv raftstore/store/fsm/store.rs RaftPoller.
 */

import { err } from "../../../base/index.js";
import { CLOSING, regionNotFound } from "../../../format/region/index.js";
import {
  type BatchMetrics,
  BatchSystem,
  type HandleResult,
  KEEP_PROCESSING,
  type PollHandler,
  type Runner,
  type Slot,
  stopAt,
} from "../../batch/index.js";
import { answerAll, answerMessage } from "../peer/answer.js";
import type { PeerContext } from "../peer/context.js";
import type { PeerMsg, StoreMsg } from "../types/messages.js";
import { handlePeer, type PeerFsm } from "./peer.js";
import { handleStore, StoreFsm } from "./store.js";

export type RaftSystem = BatchSystem<number, PeerFsm, PeerMsg, StoreFsm, StoreMsg>;

/** One lane's rounds. */
class RaftPoller implements PollHandler<PeerFsm, PeerMsg, StoreFsm, StoreMsg> {
  constructor(private readonly ctx: PeerContext) {}

  handleControl(slot: Slot<StoreFsm, StoreMsg>): HandleResult {
    handleStore(slot, this.ctx);
    return slot.pending === 0 ? stopAt(0) : KEEP_PROCESSING;
  }

  handleNormal(slot: Slot<PeerFsm, PeerMsg>): HandleResult {
    handlePeer(slot, this.ctx);
    return slot.pending === 0 ? stopAt(0) : KEEP_PROCESSING;
  }

  lightEnd(): void {
    this.ctx.transport.flush();
  }

  end(): void {
    const { apply, roundBatch, writer } = this.ctx;
    if (writer.isEmpty || !apply.hasWork) {
      writer.submit();
      return;
    }
    // The engine runs one write at a time, so the delegates' own would only wait for this one. The
    // effects of entries that are applied ahead take the place of these entries.
    roundBatch.join(() => {
      // Delegates write the same kinds of states as a snapshot does, and the later decision must win.
      if (writer.hasSnapshot) writer.submit();
      writer.submit(apply.pollAhead());
    });
  }
}

/** Returns the batch system of the peers that share `ctx`. */
export function newRaftSystem(
  ctx: PeerContext,
  { runner, batchMetrics }: { readonly runner: Runner; readonly batchMetrics: BatchMetrics },
): RaftSystem {
  return new BatchSystem(ctx.options.storeBatch, {
    control: new StoreFsm(),
    normal: new RaftPoller(ctx),
    low: new RaftPoller(ctx),
    drops: {
      onDrop: ({ peer }, undelivered) => {
        const error = ctx.peers.isStopped ? CLOSING : regionNotFound(peer.regionId);
        answerAll(peer, error);
        for (const message of undelivered) answerMessage(message, error);
      },
      onDropControl: (_fsm, undelivered) => {
        const lists = undelivered.flatMap((it) => (it.kind === "jointWrites" ? it.lists : []));
        for (const { done } of lists.flat()) done(err(CLOSING));
      },
    },
    clock: ctx.clock,
    runner,
    metrics: batchMetrics,
  });
}
