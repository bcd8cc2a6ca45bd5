/**
 * Routes messages from other stores, and from this store's writes and workers, to peers and to the
 * store FSM. Client requests go to the mailboxes directly (raftstore/store.ts).
 * Source: tikv raftstore/router.rs.
 *
 * When a mailbox is full, a request is refused (ServerIsBusy) and a Raft message is dropped and
 * counted, because Raft sends it again. Notices are always accepted: each sender has at most one of
 * a kind under way.
 */
import { assert } from "../../../base/index.js";
import type { Router } from "../../batch/index.js";
import type { PeerFsm } from "../fsm/peer.js";
import type { StoreFsm } from "../fsm/store.js";
import type { RaftMetrics } from "../peer/metrics.js";
import type { TxnGuard } from "../shared/txn_guard.js";
import type { TxnOnly } from "../shared/txn_only.js";
import type { Notify, PeerMsg, StoreMsg } from "../types/messages.js";
import { EXTRA_MESSAGE, type RaftMessage } from "../wire/message.js";
import type { RaftEvents } from "../wire/transport.js";

export type RaftMailboxes = Router<number, PeerFsm, PeerMsg, StoreFsm, StoreMsg>;

export class RaftRouter implements RaftEvents {
  private attached: RaftMailboxes | undefined;

  constructor(
    private readonly metrics: RaftMetrics,
    private readonly txnOnly: TxnOnly,
    private readonly txnGuard: TxnGuard,
  ) {}

  /**
   * Sets the mailboxes. Separate from the constructor because peers need this router before their
   * batch system exists.
   */
  attach(mailboxes: RaftMailboxes): void {
    this.attached = mailboxes;
  }

  get mailboxes(): RaftMailboxes {
    assert(this.attached !== undefined, "a router is attached before it is used");
    return this.attached;
  }

  /** A property, so that it can be passed without binding. */
  readonly notify: Notify = (regionId, message) => {
    this.mailboxes.forceSend(regionId, message);
  };

  notifyStore(message: StoreMsg): void {
    this.mailboxes.forceSendControl(message);
  }

  onRaftMessage(message: RaftMessage): void {
    this.txnOnly.revoke();
    this.txnGuard.onReceived(message.message);
    if (message.extra === EXTRA_MESSAGE.Beat) {
      this.mailboxes.sendControl({ kind: "beat", message });
      return;
    }
    const envelope = { kind: "raftMessage", message } as const;
    let result = this.mailboxes.send(message.regionId, envelope);
    // The region has no peer here: the store FSM decides.
    if (result !== "sent" && result !== "full") result = this.mailboxes.sendControl(envelope);
    if (result === "full") this.metrics.dropped.full++;
  }

  onUnreachable(regionId: number, toPeerId: number): void {
    this.mailboxes.send(regionId, { kind: "unreachable", toPeerId });
  }

  onStoreUnreachable(storeId: number): void {
    this.mailboxes.sendControl({ kind: "storeUnreachable", storeId });
  }

  onSnapshotSent(regionId: number, toPeerId: number, failed: boolean): void {
    this.notify(regionId, { kind: "snapshotSent", toPeerId, failed });
  }
}
