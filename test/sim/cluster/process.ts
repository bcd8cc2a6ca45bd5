/**
 * The interface between the simulated cluster and a store process: what the process gets from its
 * machine, and what it offers to checkers and clients. store.ts implements it with production code.
 */
import type { Logger, Prng, Timers } from "../../../src/base/index.js";
import type { Marks, StoreMemory } from "../../../src/format/region/index.js";
import type { Runner } from "../../../src/store/batch/index.js";
import type { RaftEvents, SnapshotManager, Transport } from "../../../src/store/raftstore/index.js";
import type { MemorySnapDisk } from "../../../src/store/raftstore/snapshot/files.js";
import type { BatchCounters } from "../../../src/store/server/metrics.js";
import type { CheckLeaderPort, LeaderInfo, OpenDeadlockTransport, Storage } from "../../../src/store/storage/index.js";
import type { Timestamps } from "../checkers/timestamps.js";
import type { SimDisk, SimEngine } from "../machine/disk.js";
import type { SimHost } from "../machine/host.js";
import type { SimOptions } from "../options.js";
import type { SimTrace } from "../trace.js";
import type { KvReply, KvRequest } from "../workload/kv.js";
import type { SimPdPort } from "./pd_port.js";
import type { FrameSink } from "./stream_port.js";
import type { AppliedState, PeerView } from "./view.js";

/** The environment of one incarnation of a store. */
export interface StoreEnv {
  /** The number of the machine, from 1 on; not the store id. */
  readonly number: number;
  readonly host: SimHost;
  readonly timers: Timers;
  readonly runner: Runner;
  readonly disk: SimDisk;
  readonly engine: SimEngine;
  readonly snapDisk: MemorySnapDisk;
  readonly pd: SimPdPort;
  readonly timestamps: Timestamps;
  readonly checkLeader: CheckLeaderPort;
  readonly transport: Transport;
  /** Without it, only timers end a deadlock across stores. */
  readonly deadlockTransport?: OpenDeadlockTransport | undefined;
  /** Returns counters that the report of the run includes. */
  readonly newBatchCounters: () => BatchCounters;
  readonly prng: Prng;
  readonly options: SimOptions;
  readonly trace: SimTrace;
  readonly logger: Logger;
  /** Whether the process still runs: its machine has not crashed since. */
  readonly isAlive: () => boolean;
  /** Ends the run, because production code has thrown unexpectedly. */
  readonly fail: (error: unknown) => void;
  /** Crashes the store's process. */
  readonly onFatal: (error: Error) => void;
}

/** A running store. */
export interface StoreProcess {
  /** 0 until the id is known. */
  readonly storeId: number;
  /** Undefined while the store starts. */
  readonly events: RaftEvents | undefined;
  readonly snapshots: SnapshotManager | undefined;
  /** For streams of the change feed; undefined while the store starts. */
  readonly storage?: Storage | undefined;
  serve(request: KvRequest, answer: (reply: KvReply) => void): void;
  /**
   * Serves a method of tikvpb.Tikv like the gRPC server; does not answer while the store starts.
   */
  serveRpc(method: string, request: Uint8Array, answer: (response: Uint8Array) => void): void;
  /** Takes a frame of BatchCommands or of the link; drops it while the store starts. */
  serveFrame(path: string, frame: Uint8Array, sink: FrameSink): void;
  /** Keeps PD's marks and answers with what it remembered; does not answer while it starts. */
  recall(told: Marks | undefined, answer: (memory: StoreMemory) => void): void;
  /** Takes the read states from leaders on other stores. */
  applyLeaderInfos(regions: readonly LeaderInfo[]): readonly number[];
  /** Undefined while the store starts. */
  viewStamp(): bigint | undefined;
  peers(): readonly PeerView[];
  appliedState(regionId: number): AppliedState | undefined;
  /** Returns one line per peer. */
  describe(): string[];
}
