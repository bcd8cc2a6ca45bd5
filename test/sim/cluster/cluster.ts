/**
 * The machines, network, PD and stores of one run, as faults, clients and checkers see them. The
 * process on a store's machine is a StoreProcess.
 */

import { errorMessage, type LogFields, type Logger, NULL_LOGGER, type Prng, toHex } from "../../../src/base/index.js";
import { PEER_ROLE, type Region } from "../../../src/format/region/index.js";
import type { RegionInfo as PdRegion } from "../../../src/pd/core/index.js";
import { saveClusterId } from "../../../src/pd/storage/index.js";
import type { RaftEvents, RaftMessage } from "../../../src/store/raftstore/index.js";
import { MemorySnapDisk } from "../../../src/store/raftstore/snapshot/files.js";
import type { MessageCodec } from "../../../src/store/raftstore/wire/codec.js";
import { type BatchCounters, newBatchCounters } from "../../../src/store/server/metrics.js";
import { TxnCall } from "../../../src/store/server/txn/rpc.js";
import type { LeaderInfo } from "../../../src/store/storage/index.js";
import { Timestamps } from "../checkers/timestamps.js";
import { SimDisk, SimEngine } from "../machine/disk.js";
import { SimHost } from "../machine/host.js";
import type { SimLoop } from "../machine/loop.js";
import { SimNetwork } from "../machine/network.js";
import { callOver } from "../machine/rpc.js";
import type { FaultStore, FaultTarget } from "../nemesis/target.js";
import { type SimOptions, type SimStreams, SUSPENDS_FROM } from "../options.js";
import { dataOnDisk, kvOver, type PdData, type PdRecords } from "../pd/data.js";
import { SimEtcd } from "../pd/etcd.js";
import { CLUSTER_ID } from "../pd/process.js";
import { recallOver } from "../pd/recall.js";
import { TimestampGate } from "../pd/timestamp_gate.js";
import type { SimTrace } from "../trace.js";
import type { RpcTarget } from "../txn/ports.js";
import type { KvAccess, KvReply, KvRequest, Route } from "../workload/kv.js";
import { DeadlockStream } from "./deadlock_stream.js";
import { SimPd } from "./pd.js";
import { SimPdPort } from "./pd_port.js";
import type { StoreEnv, StoreProcess } from "./process.js";
import { type SnapshotEnd, SnapshotStream } from "./snapshot_stream.js";
import { splitKeysOf } from "./split_keys.js";
import { livenessTimeoutMs } from "./store_options.js";
import { SimTransport } from "./transport.js";
import {
  type AppliedState,
  CheckFailed,
  type ClusterView,
  type PeerRole,
  type PeerView,
  type RegionView,
  type StoreView,
} from "./view.js";

const ROLES: readonly PeerRole[] = ["voter", "learner", "incomingVoter", "demotingVoter"];
/** Virtual duration of a batch system's round. */
const ROUND_US = 10;
/** The errors of machine/disk.ts. Nothing else may end a store that is a member of its cluster. */
const DISK_FAULT = /no space left|input\/output error/;

/** Returns a region in the form that checkers use. */
export function regionView(region: Region): RegionView {
  return {
    regionId: Number(region.id),
    start: toHex(region.startKey),
    end: toHex(region.endKey),
    version: Number(region.version),
    confVer: Number(region.confVer),
    members: region.peers.map(({ id, storeId, role }) => ({
      peerId: Number(id),
      storeId: Number(storeId),
      role: ROLES[role] as PeerRole,
    })),
  };
}

/**
 * Returns a logger for a machine. It prints log lines of production code if SIM_LOG=1, and
 * otherwise nothing. They are not a part of the trace.
 */
function machineLogger(name: string, loop: SimLoop): Logger {
  if (process.env.SIM_LOG === undefined) return NULL_LOGGER;
  const write =
    (level: string) =>
    (message: string, fields?: LogFields, error?: unknown): void => {
      const at = (loop.nowUs / 1e6).toFixed(6);
      const cause = error === undefined ? "" : errorMessage(error);
      const show = (_key: string, value: unknown): unknown => (typeof value === "bigint" ? `${value}` : value);
      console.log(`${at} ${name} ${level} ${message} ${JSON.stringify(fields ?? {}, show)}${cause}`);
    };
  const logger: Logger = {
    debug: write("D"),
    info: write("I"),
    warn: write("W"),
    error: write("E"),
    child: () => logger,
  };
  return logger;
}

/** Creates store processes; tests supply their own. */
export interface StoreKind {
  readonly start: (env: StoreEnv) => StoreProcess;
  readonly codec: MessageCodec;
}

export interface ClusterDeps {
  readonly loop: SimLoop;
  readonly trace: SimTrace;
  readonly options: SimOptions;
  readonly streams: SimStreams;
  readonly kind: StoreKind;
}

/** A machine with a disk and, most of the time, a store process. */
export class SimStore implements FaultStore, StoreView {
  readonly host: SimHost;
  readonly disk = new SimDisk();
  readonly snapDisk = new MemorySnapDisk();
  readonly number: number;
  incarnation = 0;
  /** Whether an operator has ordered its removal. */
  isLeaving = false;
  /** The engine of its process. */
  engine: SimEngine | undefined;
  private isLost = false;
  process: StoreProcess | undefined;
  pdPort: SimPdPort | undefined;
  private seen: readonly PeerView[] = [];
  private seenAt = -1;
  private readonly cluster: SimCluster;
  private readonly prng: Prng;

  constructor(cluster: SimCluster, number: number) {
    this.cluster = cluster;
    this.number = number;
    this.prng = cluster.deps.streams.disk;
    this.host = new SimHost(`s${number}`, cluster.deps.loop, cluster.deps.streams.nemesis);
  }

  get storeId(): number {
    return this.process?.storeId ?? 0;
  }

  get isUp(): boolean {
    return this.process !== undefined;
  }

  get peers(): readonly PeerView[] {
    // Nothing changes between two events.
    const { fired } = this.cluster.deps.loop;
    if (this.seenAt !== fired) this.seen = this.process?.peers() ?? [];
    this.seenAt = fired;
    return this.seen;
  }

  appliedState(regionId: number): AppliedState | undefined {
    return this.process?.appliedState(regionId);
  }

  get events(): RaftEvents | undefined {
    return this.process?.events;
  }

  /** Sends the read states of this store's leaders to another store. */
  private tell(storeId: number, regions: readonly LeaderInfo[]): void {
    const target = this.cluster.byId(storeId);
    if (target === undefined) return;
    const { host } = this;
    const bytes = regions.map(({ regionId, readState }) => `${regionId} ${readState.safeTs}`).join();
    this.cluster.network.send(
      { from: host.name, to: target.host.name, kind: "checkLeader", bytes, atUs: host.localUs },
      () => target.host.turn(() => target.process?.applyLeaderInfos(regions)),
    );
  }

  /** Asks another store about the leaders that it follows; undefined without an answer. */
  private ask<T>(storeId: number, text: string, question: (process: StoreProcess) => T): Promise<T | undefined> {
    const target = this.cluster.byId(storeId);
    if (target === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      callOver<T | undefined>(this.cluster.network, {
        from: this.host,
        to: target.host,
        kind: "confirmLeader",
        text,
        timeoutUs: this.cluster.deps.options.requestTimeoutUs,
        work: (answer) => answer(target.process && question(target.process)),
        done: resolve,
      });
    });
  }

  snapshotEnd(): SnapshotEnd | undefined {
    const { process, host } = this;
    if (process?.events === undefined || process.snapshots === undefined) return undefined;
    return { host, snapshots: process.snapshots, events: process.events };
  }

  crash(): void {
    if (this.process === undefined) return;
    this.cluster.deps.trace.line(this.cluster.deps.loop.nowUs, this.host.name, "down");
    this.process = undefined;
    this.engine = undefined;
    this.seenAt = -1;
    this.host.crash();
    this.disk.crash(this.prng.below(this.disk.unsyncedCount + 1));
    this.snapDisk.crash(this.prng.ratio(1, 2));
  }

  /** Ends the machine for good. */
  destroy(): void {
    this.crash();
    this.isLost = true;
  }

  restart(): void {
    if (this.process !== undefined || this.isLost) return;
    const incarnation = ++this.incarnation;
    // A process that stops itself runs to the end of its turn, and may plan more events meanwhile.
    if (this.cluster.network.endsCallsInCrash) this.host.crash();
    this.host.start();
    this.cluster.deps.trace.line(this.cluster.deps.loop.nowUs, this.host.name, "up");
    const { host, disk, prng, number } = this;
    const { options, streams, trace, kind } = this.cluster.deps;
    const onFatal = (error: Error): void => {
      trace.line(this.cluster.deps.loop.nowUs, host.name, `fatal: ${error.message}`);
      const isExpected = options.drawn === undefined || this.isLeaving || DISK_FAULT.test(error.message);
      if (!isExpected) this.cluster.deps.loop.fail(new CheckFailed("store ends", error.stack ?? ""));
      this.crash();
    };
    this.pdPort = new SimPdPort(this.cluster.network, this.cluster.pds, host, options.drawn !== undefined);
    const { cold, disk: weights, rangeCache } = options;
    const aheadMax = options.drawn?.settings["raftstore.max-apply-unpersisted-log-limit"] ?? 0;
    const syncsFirst = aheadMax > 0;
    const engine = new SimEngine(disk, {
      host,
      prng,
      weights,
      cold,
      rangeCache,
      syncsFirst,
      onFatal,
    });
    this.engine = engine;
    this.process = kind.start({
      number,
      host,
      timers: host,
      runner: { defer: (callback) => void host.afterUs(ROUND_US, callback) },
      disk,
      engine,
      snapDisk: this.snapDisk,
      pd: this.pdPort,
      timestamps: this.cluster.timestamps,
      checkLeader: {
        send: (storeId, regions) => this.tell(storeId, regions),
        ask: async (storeId, regions) => {
          const text = regions.map(({ regionId }) => regionId).join();
          return (await this.ask(storeId, text, (it) => it.applyLeaderInfos(regions))) ?? [];
        },
        viewStampOf: (storeId) => this.ask(storeId, "stamp", (it) => it.viewStamp()),
      },
      transport: this.cluster.transport(this),
      // Other runs lack it, because it would change the events of their seeds.
      deadlockTransport: options.waits && ((hooks) => new DeadlockStream(this.cluster, this, hooks)),
      newBatchCounters: () => this.cluster.newBatchCounters(),
      prng: streams.stores,
      options,
      trace,
      logger: machineLogger(host.name, this.cluster.deps.loop),
      isAlive: () => this.process !== undefined && this.incarnation === incarnation,
      fail: (error) => this.cluster.deps.loop.fail(error),
      onFatal,
    });
  }
}

export class SimCluster implements FaultTarget, KvAccess {
  /** See SimReport. */
  lateRequests = 0;
  readonly directCalls: Record<string, number> = {};
  readonly network: SimNetwork;
  readonly pds: readonly SimPd[];
  /** Undefined for a PD that is alone. */
  readonly etcd: SimEtcd | undefined;
  readonly pdData: PdData;
  readonly timestamps: Timestamps;
  readonly timestampGate = new TimestampGate(this);
  readonly stores: SimStore[];
  readonly clientHosts: readonly SimHost[];
  readonly splitKeys: readonly Uint8Array[];
  snapshotCutsPerMille = 0;
  /** Number of snapshots that arrived completely. */
  snapshots = 0;
  /** Regions that were ordered to merge into a neighbour. */
  private readonly mergeSources = new Set<number>();
  readonly deps: ClusterDeps;
  private readonly log: Logger;
  private readonly lastIds = new Map<SimStore, number>();
  private readonly batchCounters: BatchCounters[] = [];
  private lastLeader: SimPd;
  /** Machines of stores so far, lost ones included. */
  private machines: number;

  constructor(deps: ClusterDeps) {
    this.deps = deps;
    this.log = machineLogger("kv", deps.loop);
    const { loop, trace, options, streams } = deps;
    this.splitKeys = splitKeysOf(options);
    this.network = new SimNetwork(loop, streams.net, options.network, trace);
    const machine = (name: string): SimHost => new SimHost(name, loop, streams.nemesis);
    const { drawn } = options;
    // The plain cluster lacks this, because it would change the events of its seeds.
    this.network.endsCallsInCrash = drawn !== undefined;
    this.timestamps = new Timestamps((error) => loop.fail(error));
    const count = drawn?.pds ?? 1;
    this.etcd = count > 1 ? new SimEtcd(machine("etcd")) : undefined;
    this.pds = Array.from({ length: count }, (_, i) => this.newPd(machine(count > 1 ? `pd${i + 1}` : "pd")));
    this.lastLeader = this.pds[0] as SimPd;
    this.pdData = this.etcd ?? dataOnDisk(this.lastLeader.disk);
    this.machines = options.stores;
    this.stores = [...Array(options.stores).keys()].map((i) => new SimStore(this, i + 1));
    this.clientHosts = [...Array(options.clients).keys()].map((i) => machine(`c${i}`));
  }

  private newPd(host: SimHost): SimPd {
    const { loop, options, streams, trace } = this.deps;
    return new SimPd({
      host,
      prng: streams.disk,
      trace,
      logger: machineLogger(host.name, loop),
      replicas: options.replicas,
      reshaping: options.reshaping,
      sendOrder: (order) => this.byId(Number(order.targetPeer.storeId))?.pdPort?.push(host, order),
      drawn: options.drawn && {
        settings: options.drawn.settings,
        network: this.network,
        etcd: this.etcd,
        timestamps: this.timestampGate,
        probe: async (_address, storeId) => (this.byId(storeId)?.isUp ? "same" : "gone"),
        callStore: (from) => recallOver(this, from),
        fail: (error) => loop.fail(error),
      },
    });
  }

  /** The PD that leads, or that has led last. */
  get pd(): SimPd {
    if (this.pds.length === 1) return this.lastLeader;
    const [leader, other] = this.pds.filter((pd) => pd.running !== undefined);
    if (other !== undefined) {
      throw new CheckFailed("one PD leads", `${leader?.host.name} and ${other.host.name} serve`);
    }
    this.lastLeader = leader ?? this.lastLeader;
    return this.lastLeader;
  }

  get hosts(): readonly SimHost[] {
    const servers = [...this.stores, ...this.pds, ...(this.etcd === undefined ? [] : [this.etcd])];
    return [...servers.map(({ host }) => host), ...this.clientHosts];
  }

  get suspends(): boolean {
    return this.deps.options.seed >= SUSPENDS_FROM;
  }

  get clockHosts(): readonly SimHost[] {
    const hasClock = this.deps.options.drawn === undefined ? [] : this.pds;
    return [...this.stores, ...hasClock].map(({ host }) => host);
  }

  async boot(): Promise<void> {
    for (const host of this.clientHosts) host.start();
    this.etcd?.host.start();
    if (this.deps.options.drawn !== undefined) {
      const records: PdRecords = new Map();
      await saveClusterId(kvOver(records), CLUSTER_ID);
      this.pdData.replace(records);
    }
    this.startPds();
    for (const store of this.stores) store.restart();
  }

  startPds(): void {
    for (const pd of this.pds) pd.start();
  }

  /** Starts a store on a new machine. */
  addStore(): SimStore {
    const store = new SimStore(this, ++this.machines);
    this.stores.push(store);
    store.restart();
    return store;
  }

  /** Switches off the machine of a store that PD has removed. */
  retire(store: SimStore): void {
    this.deps.trace.line(this.deps.loop.nowUs, store.host.name, "removed");
    store.destroy();
    this.stores.splice(this.stores.indexOf(store), 1);
  }

  /** Ends a machine for good and puts a new one in its place; returns the id of the lost store. */
  replace(store: SimStore): number {
    const storeId = this.idOf(store);
    store.destroy();
    this.stores[this.stores.indexOf(store)] = new SimStore(this, ++this.machines);
    return storeId;
  }

  get livenessTimeoutMs(): number {
    return livenessTimeoutMs(this.deps.options);
  }

  get skewMaxMs(): number {
    return this.deps.options.skewMaxMs;
  }

  /** Returns the machine of a store as a target of RPCs. */
  rpcTarget(storeId: number): RpcTarget | undefined {
    const store = this.byId(storeId);
    if (store === undefined) return undefined;
    return {
      host: store.host,
      serveRpc: (...call) => store.process?.serveRpc(...call),
      serveFrame: (...frame) => store.process?.serveFrame(...frame),
    };
  }

  leaderStores(): readonly number[] {
    return this.stores.flatMap((store) => (store.peers.some((peer) => peer.isLeader) ? [store.storeId] : []));
  }

  merge({ leader, meta }: PdRegion, target: PdRegion, afterUs: number): void {
    if (leader === undefined) return;
    this.mergeSources.add(meta.id);
    const { id: regionId, confVer, version } = meta;
    const order = {
      regionId,
      confVer,
      version,
      targetPeer: leader,
      merge: { target: target.meta },
    };
    this.deps.loop.after(afterUs, () => this.byId(leader.storeId)?.pdPort?.push(this.pd.host, order));
  }

  newBatchCounters(): BatchCounters {
    const counters = newBatchCounters();
    this.batchCounters.push(counters);
    return counters;
  }

  counts(): { splits: number; merges: number; snapshots: number; fastRequests: number } {
    const versions = this.pd.regions.map(({ meta }) => Number(meta.version));
    const alive = new Set(this.pd.regions.map(({ meta }) => meta.id));
    return {
      merges: [...this.mergeSources].filter((id) => !alive.has(id)).length,
      splits: Math.max(0, ...versions.map((version) => version - 1)),
      snapshots: this.snapshots,
      fastRequests: this.batchCounters.reduce((sum, { gets, writes }) => sum + gets + writes, 0),
    };
  }

  view(): ClusterView {
    const { pd } = this;
    const pdRegions = pd.regions.map(({ meta }) => regionView(meta));
    return { nowUs: this.deps.loop.nowUs, stores: this.stores, pdRegions, pdTerm: pd.term };
  }

  /** Returns the store in whose turn the current event ran, if any. */
  touchedStore(): SimStore | undefined {
    const { touched } = this.deps.loop;
    if (touched === undefined) return undefined;
    return this.stores.find((store) => store.host === touched && store.isUp);
  }

  /** Returns why PD is not at rest after the heal; empty if it is. The checkers cover the rest. */
  restReasons(): string[] {
    const { regions } = this.pd;
    if (regions.length === 0) return ["PD knows no region"];
    const leaving = this.stores.find((store) => store.isLeaving);
    if (leaving !== undefined) return [`store ${this.idOf(leaving)} is not removed yet`];
    if (this.stores.length < this.deps.options.replicas && this.deps.options.resizes)
      return ["the cluster has not grown back yet"];
    if (this.pd.operatorCount > 0) return ["PD's operators are under way"];
    return regions.flatMap(({ meta: { id, peers } }) => {
      const voters = peers.filter(({ role }) => role === PEER_ROLE.voter).length;
      if (voters === this.deps.options.replicas && voters === peers.length) return [];
      return [`region ${id} has ${voters} voters of ${peers.length} peers`];
    });
  }

  describe(): string[] {
    return this.stores.flatMap((store) => {
      if (store.process === undefined) return [`${store.host.name} down`];
      return store.process.describe().map((line) => `${store.host.name} ${line}`);
    });
  }

  transport(store: SimStore): SimTransport {
    const { kind, streams } = this.deps;
    return new SimTransport({
      network: this.network,
      host: store.host,
      prng: streams.net,
      codec: kind.codec,
      targetOf: (storeId) => this.byId(storeId),
      events: () => store.process?.events,
      sendSnapshot: (message) => this.sendSnapshot(store, message),
    });
  }

  private sendSnapshot(store: SimStore, message: RaftMessage): void {
    const from = store.snapshotEnd();
    const target = this.byId(message.toPeer.storeId);
    if (from === undefined) return;
    const stream = new SnapshotStream(
      {
        network: this.network,
        prng: this.deps.streams.net,
        from,
        isSenderUp: () => store.snapshotEnd()?.events === from.events,
        to: () => target?.snapshotEnd(),
        cutsPerMille: this.snapshotCutsPerMille,
        onArrived: () => {
          this.snapshots++;
        },
      },
      message,
    );
    // Not inside the round that sends it.
    store.host.afterUs(0, () => stream.start());
  }

  byId(storeId: number): SimStore | undefined {
    return this.stores.find((store) => this.idOf(store) === storeId);
  }

  /** Returns the id of a machine's store, also while its process is down; 0 if it has none yet. */
  idOf(store: SimStore): number {
    if (store.storeId !== 0) this.lastIds.set(store, store.storeId);
    return this.lastIds.get(store) ?? 0;
  }

  request(client: number, request: KvRequest, done: (reply: KvReply | undefined) => void): void {
    const from = this.clientHosts[client] as SimHost;
    const store = this.byId(Number(request.route.storeId));
    if (store === undefined) {
      from.afterUs(1_000, () => done(undefined));
      return;
    }
    const { route, key, operation } = request;
    callOver<KvReply>(this.network, {
      from,
      to: store.host,
      kind: "kv",
      text: `${route.region.id} ${key} ${operation.kind}`,
      timeoutUs: this.deps.options.requestTimeoutUs,
      work: (answer) =>
        store.process?.serve(request, (reply) => {
          const { isReplicaRead } = route;
          const at = { region: Number(route.region.id), store: store.storeId, isReplicaRead };
          this.log.debug("kv", { client, key, operation, ...at, reply });
          answer(reply);
        }),
      done,
    });
  }

  locate(client: number, key: string, done: (route: Route | undefined) => void): void {
    callOver<Route | undefined>(this.network, {
      from: this.clientHosts[client] as SimHost,
      to: this.pd.host,
      kind: "locate",
      text: key,
      timeoutUs: this.deps.options.requestTimeoutUs,
      work: (answer) => {
        const found = this.pd.find(new TextEncoder().encode(key));
        if (found?.leader === undefined) return answer(undefined);
        const { id, storeId } = found.leader;
        return answer({ region: found.meta, peerId: id, storeId, isReplicaRead: false });
      },
      done,
    });
  }
}

// The trace hashes answers. A prewrite by the kernels reads fewer versions than one by their twins, and reports that.
const { writeDetails } = TxnCall.prototype;
TxnCall.prototype.writeDetails = function () {
  const details = writeDetails.call(this);
  return { ...details, scanDetailV2: { ...details.scanDetailV2, totalVersions: 0 } };
};
