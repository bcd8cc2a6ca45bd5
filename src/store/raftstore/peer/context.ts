/**
 * What the peers of a store share: its tables, routes to other peers, and the workers. Peers call
 * workers directly; a worker answers with a message to the peer. Built by raftstore/store.ts.
 */

import type { Clock, Logger, Prng } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import type { DiskReads } from "../../../engine/index.js";
import type { Region } from "../../../format/region/index.js";
import type { ApplySystem } from "../apply/fsm.js";
import type { GrantedLease } from "../liveness/granted_lease.js";
import type { StoreLiveness } from "../liveness/store_liveness.js";
import type { RoundBatch } from "../log/round_batch.js";
import type { RoundWriter } from "../log/write_task.js";
import type { StoreMeta } from "../shared/meta.js";
import type { TxnGuard } from "../shared/txn_guard.js";
import type { WriteMemory } from "../shared/write_memory.js";
import type { RegionSnapshots } from "../snapshot/manager.js";
import type { WriteCommand } from "../types/commands.js";
import type { EnginePort } from "../types/engine_port.js";
import type { Notify, StoreMsg } from "../types/messages.js";
import type { ReplicationOptions } from "../types/options.js";
import type { RaftMessage } from "../wire/message.js";
import type { RaftEvents, Transport } from "../wire/transport.js";
import type { DiskMonitor } from "../workers/disk.js";
import type { Heartbeats } from "../workers/heartbeats.js";
import type { PdTasks } from "../workers/pd_tasks.js";
import type { RaftLogGc } from "../workers/raftlog_gc.js";
import type { SplitCheckWorker } from "../workers/split_check.js";
import type { RaftMetrics } from "./metrics.js";
import type { Peer } from "./peer.js";
import type { ReadDelegate } from "./read_delegate.js";

/** Callbacks of storage that peers call in their poll rounds; set through RegionRouter. */
export interface StorageHooks {
  /** Returns a write that a leader must propose before it gives up leadership or keys. */
  beforeHandover: (peer: ReadDelegate) => WriteCommand | undefined;
  /** Called when a peer was created or destroyed, or changed what requests see of it. */
  onViewChanged: (peer: ReadDelegate) => void;
  /** Returns the leader's verdict on the check of a read. */
  judgeRead: (check: Uint8Array) => Uint8Array;
}

/** The peers of this store; store/peers.ts implements it. */
export interface PeerTable {
  /** Whether the store is stopping and refuses commands. */
  readonly isStopped: boolean;
  /** Whether the store is about to stop, and wants no leaders. */
  readonly isLeaving: boolean;
  get(regionId: number): Peer | undefined;
  all(): Iterable<Peer>;
  onViewChanged(peer: Peer): void;
  onAwake(peer: Peer): void;
  onStoreUnreachable(storeId: number): void;
  createSplitPeers(ctx: PeerContext, regions: readonly Region[], campaign: boolean): Peer[];
  createRecovered(ctx: PeerContext, region: Region): void;
  createByMessage(ctx: PeerContext, message: RaftMessage): void;
  close(peer: Peer): void;
}

/** The peers of this store that hibernate; hibernate/hibernated_peers.ts implements it. */
export interface HibernatedTable {
  add(peer: Peer, ticks: number): void;
  remove(peer: Peer): void;
  tick(): void;
}

export interface PeerContext {
  readonly storeId: number;
  readonly options: ReplicationOptions;
  readonly port: EnginePort;
  readonly kernels: Kernels;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly prng: Prng;
  readonly metrics: RaftMetrics;
  readonly disk: Pick<DiskMonitor, "refuses"> & Partial<Pick<DiskMonitor, "reason">>;
  readonly meta: StoreMeta;
  readonly writeMemory: WriteMemory;
  readonly peers: PeerTable;
  readonly hibernated: HibernatedTable;
  readonly liveness: StoreLiveness;
  /** The regions whose peers have yet to hear of a change of liveness. */
  readonly notices: { has(regionId: number): boolean };
  readonly grantedLease: GrantedLease;
  readonly txnGuard: Pick<TxnGuard, "onSend">;
  /** Routes to other peers of this store. */
  readonly router: Pick<RaftEvents, "onRaftMessage"> & {
    readonly notify: Notify;
    notifyStore(message: StoreMsg): void;
  };
  /** Routes to peers on other stores. */
  readonly transport: Transport;
  /** Writes what the peers of a round persist. */
  readonly writer: RoundWriter;
  /** The batch to which `writer` and the delegates append. */
  readonly roundBatch: RoundBatch;
  /** The delegates, which apply committed entries. */
  readonly apply: Pick<ApplySystem, "send" | "hasWork" | "pollAhead">;
  readonly snapshots: RegionSnapshots;
  readonly logGc: Pick<RaftLogGc, "gc" | "skip" | "forget">;
  readonly diskReads: Pick<DiskReads, "run">;
  readonly splitCheck: Pick<SplitCheckWorker, "check" | "halve">;
  readonly pdTasks: Pick<PdTasks, "askSplit" | "reportSplit" | "validatePeer">;
  readonly heartbeats: Pick<Heartbeats, "regionChanged">;
  readonly storage: StorageHooks;
  /** Ends the store, whose directory has proved to be an old copy; `proof` says how. */
  readonly onOldCopy: (proof: string) => void;
}
