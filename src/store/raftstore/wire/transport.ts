/**
 * The transport that raftstore needs for messages to other stores. server/raft/client.ts implements
 * it, and so does the simulator's network.
 */
import type { RaftMessage } from "./message.js";

/**
 * "full": the queue to that store is full and the message is dropped; the caller must report this
 * to Raft.
 */
export type TransportResult = "queued" | "full";

export interface Transport {
  /**
   * Queues a message to the store of its `toPeer`; only `flush` sends. Messages lost later are
   * reported through RaftEvents. A MsgSnapshot is sent on a separate stream, with the data from
   * SnapshotManager.open.
   */
  send(message: RaftMessage): TransportResult;
  /** Sends the queued messages; called once at the end of each poll round. */
  flush(): void;
  /** Ends the wait of the failed connections to a store, which has given a sign of life. */
  reconnect?(storeId: number): void;
}

/** Events that a transport reports to the store; raftstore/store/router.ts implements it. */
export interface RaftEvents {
  /** A message arrived. It is dropped and counted if its region's mailbox is full. */
  onRaftMessage(message: RaftMessage): void;
  /** A message to a peer was lost. */
  onUnreachable(regionId: number, toPeerId: number): void;
  /** The store cannot be reached at the moment. */
  onStoreUnreachable(storeId: number): void;
  /** A snapshot was sent or failed. Called exactly once for each MsgSnapshot that `send` queued. */
  onSnapshotSent(regionId: number, toPeerId: number, failed: boolean): void;
}
