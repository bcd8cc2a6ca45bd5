/**
 * Fake stores that carry out what PD orders, on virtual time and from a seed: a PD without gRPC
 * (RaftCluster on a kv in memory) in a closed loop. Orders are late, some are lost; regions report
 * when they change and every minute; stores die, leave and come back.
 */
import { compareBytes, Prng } from "../../../src/base/index.js";
import type { PeerInfo, Region } from "../../../src/format/region/index.js";
import { type RegionInfo, regionFromMeta, type StoreDescriptor, type StoreStatus } from "../../../src/pd/core/index.js";
import type { AddressedOrder, ScheduleConfig } from "../../../src/pd/schedule/index.js";
import { SCHEDULE_DEFAULTS } from "../../../src/pd/schedule/index.js";
import { RaftCluster } from "../../../src/pd/server/cluster.js";
import { IdService } from "../../../src/pd/server/id.js";
import type { Kv } from "../../../src/pd/storage/index.js";
import { LogLines } from "../log_lines.js";
import { FakeRegion } from "./fake_region.js";
import { scheduleStats, scheduleStore } from "./stores.js";

const TICK_MS = 100;
const STORE_HEARTBEAT_MS = 10_000;
const REGION_HEARTBEAT_MS = 60_000;
const ELECTION_MS = 10_000;
const PEER_DOWN_MS = 600_000;
const START_MS = 1_700_000_000_000;

interface FakeStore {
  readonly id: number;
  aliveSinceMs: number;
  deadSinceMs: number | undefined;
  nextHeartbeatMs: number;
}

export interface FakeOptions {
  readonly seed: bigint;
  readonly config?: Partial<ScheduleConfig>;
  /** Share of orders that are lost, percent. */
  readonly lossPercent?: number;
  /** Where PD keeps its data; by default a new kv. */
  readonly kv?: Kv;
  /** Called once for each store. By default each has a host of its own. */
  readonly addressOf?: (storeId: number) => string;
  /** As in a cluster of `rutile start`. */
  readonly hasMachinePerHost?: () => boolean;
}

/** Returns a kv in memory. */
export function memoryKv(): Kv {
  const values = new Map<string, Uint8Array>();
  return {
    load: (key) => values.get(key),
    loadPrefix: (prefix, visit) => {
      for (const key of [...values.keys()].sort()) {
        if (key.startsWith(prefix)) visit(key, values.get(key) as Uint8Array);
      }
    },
    save: async (changes) => {
      for (const { key, value } of changes) {
        if (value === undefined) values.delete(key);
        else values.set(key, value);
      }
    },
  };
}

export class PdFakeCluster {
  pd: RaftCluster;
  readonly prng: Prng;
  readonly regions = new Map<number, FakeRegion>();
  readonly stores = new Map<number, FakeStore>();
  readonly orders: AddressedOrder[] = [];
  nowMs = 0;
  /** The least time that a peer needs to catch up. */
  copyMs = 500;
  /** By how much a load varies between reports. */
  noisePercent = 5;
  /** Called after each change of a region's peers, with the region as it was. */
  onChange: (region: FakeRegion, before: Region) => void = () => {};
  private readonly lossPercent: number;
  private readonly ids: IdService;
  private readonly newPd: () => RaftCluster;
  private readonly late: { atMs: number; run: () => void }[] = [];
  private readonly nextReportMs = new Map<number, number>();
  private readonly lastReports = new Map<number, { readonly term: bigint; readonly second: number }>();

  constructor(private readonly options: FakeOptions) {
    this.prng = new Prng(options.seed);
    this.lossPercent = options.lossPercent ?? 5;
    const { kv = memoryKv() } = options;
    const clock = {
      nowMs: () => START_MS + this.nowMs,
      monotonicMs: () => this.nowMs,
      turnMs: () => this.nowMs,
    };
    this.ids = new IdService(kv, 7n);
    // Small regions stay, unless a test is about merges.
    const schedule = { ...SCHEDULE_DEFAULTS, mergeScheduleLimit: 0, ...options.config };
    const throwIt = (error: Error): never => {
      throw error;
    };
    this.newPd = () =>
      new RaftCluster(
        7n,
        { schedule, probeTimeoutMs: 1 },
        {
          kv,
          clock,
          logger: new LogLines(),
          ids: this.ids,
          prng: new Prng(options.seed ^ 0x5eedn),
          probe: async (_address, storeId) => (this.isAlive(storeId) ? "same" : "gone"),
          onFatal: throwIt,
          hasMachinePerHost: options.hasMachinePerHost,
          sendOrder: (order) => this.takeOrder(order),
        },
      );
    this.pd = this.newPd();
  }

  /** Lets a new PD lead, which knows only what was saved. */
  restartPd(): void {
    this.pd = this.newPd();
  }

  /** Starts the cluster with one store and one region over all keys. */
  async bootstrap(labels: Readonly<Record<string, string>> = {}): Promise<number> {
    const storeId = await this.id();
    const [regionId, peerId] = [await this.id(), await this.id()];
    const empty = new Uint8Array(0);
    const peers: PeerInfo[] = [{ id: peerId, storeId, role: 0 }];
    const meta: Region = {
      id: regionId,
      startKey: empty,
      endKey: empty,
      confVer: 1,
      version: 1,
      peers,
    };
    await this.pd.bootstrap(this.descriptorOf(storeId, labels), meta);
    this.stores.set(storeId, newStore(storeId, this.nowMs));
    this.regions.set(regionId, new FakeRegion(meta, storeId, 0n));
    return storeId;
  }

  /** Adds a store. */
  async join(labels: Readonly<Record<string, string>> = {}): Promise<number> {
    const id = await this.id();
    const refused = await this.pd.putStore(this.descriptorOf(id, labels));
    if (refused !== undefined) throw new Error(refused.message);
    this.stores.set(id, newStore(id, this.nowMs));
    return id;
  }

  /** Splits into `count` regions of `sizeMiB` at one-byte keys, as load would. */
  async splitInto(count: number, sizeMiB = 20n): Promise<void> {
    const [region] = [...this.regions.values()];
    const keys = Array.from({ length: count - 1 }, (_, i) => Uint8Array.of((i + 1) >> 8, i + 1));
    await this.split(region as FakeRegion, keys);
    for (const known of this.regions.values()) known.sizeMiB = sizeMiB;
    this.reportAll();
  }

  /** Splits a region that has a leader in the middle of its range. */
  async splitOne(): Promise<void> {
    const led = [...this.regions.values()].filter(({ leader }) => leader && this.isAlive(leader));
    if (led.length === 0) return;
    const region = this.prng.pick(led);
    const key = Uint8Array.of(...region.meta.startKey, 1 + this.prng.below(200));
    const { endKey } = region.meta;
    if (endKey.length > 0 && compareBytes(key, endKey) >= 0) return;
    await this.split(region, [key]);
    this.reportAll();
  }

  elect(region: FakeRegion, storeId: number): void {
    region.leader = storeId;
    region.term++;
    this.report(region);
  }

  kill(storeId: number): void {
    (this.stores.get(storeId) as FakeStore).deadSinceMs = this.nowMs;
  }

  revive(storeId: number): void {
    const store = this.stores.get(storeId) as FakeStore;
    store.deadSinceMs = undefined;
    store.aliveSinceMs = this.nowMs;
    store.nextHeartbeatMs = this.nowMs;
    for (const region of this.regions.values()) {
      const peer = region.peerOn(storeId);
      if (peer !== undefined) this.catchUp(region, peer.id);
    }
  }

  /** Lets virtual time pass; promises of PD settle meanwhile. */
  async run(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    for (let ticks = 0; this.nowMs < endMs; ticks++) {
      this.step();
      if (ticks % 10 === 0) await Promise.resolve();
    }
    await Promise.resolve();
  }

  /** Lets time pass until `isSo`; returns how long that took, or throws after `limitMs`. */
  async until(limitMs: number, what: string, isSo: () => boolean): Promise<number> {
    const startMs = this.nowMs;
    while (!isSo()) {
      if (this.nowMs - startMs > limitMs) throw new Error(`not within ${limitMs} ms: ${what}`);
      await this.run(1000);
    }
    return this.nowMs - startMs;
  }

  leaderCounts(): Map<number, number> {
    const counts = new Map<number, number>([...this.stores.keys()].map((id) => [id, 0]));
    for (const { leader } of this.regions.values()) {
      if (leader !== undefined) counts.set(leader, (counts.get(leader) ?? 0) + 1);
    }
    return counts;
  }

  peerCounts(): Map<number, number> {
    const counts = new Map<number, number>([...this.stores.keys()].map((id) => [id, 0]));
    for (const { meta } of this.regions.values()) {
      for (const { storeId } of meta.peers) counts.set(storeId, (counts.get(storeId) ?? 0) + 1);
    }
    return counts;
  }

  /** Returns whether every region has `count` voters on living stores and nothing else. */
  isReplicated(count: number): boolean {
    return [...this.regions.values()].every(
      ({ meta }) =>
        meta.peers.length === count && meta.peers.every(({ role, storeId }) => role === 0 && this.isAlive(storeId)),
    );
  }

  /** Returns how many operators have finished or run, by description. */
  operatorDescs(): Map<string, number> {
    const counts = new Map<string, number>();
    const { operators } = this.pd.coordinator;
    for (const { desc } of [...operators.records.since(0), ...operators.all()]) {
      counts.set(desc, (counts.get(desc) ?? 0) + 1);
    }
    return counts;
  }

  isAlive(storeId: number): boolean {
    const store = this.stores.get(storeId);
    return store !== undefined && store.deadSinceMs === undefined;
  }

  /** Returns what a store reports beyond its space. */
  protected beforeHeartbeat(_storeId: number): Partial<StoreStatus> {
    return {};
  }

  /** Returns the keys at which a store splits a region when PD names none. */
  protected halve(_region: FakeRegion): Uint8Array[] {
    return [];
  }

  /** Gives the parts of a split their sizes and loads. */
  protected afterSplit(): void {}

  private descriptorOf(id: number, labels: Readonly<Record<string, string>>): StoreDescriptor {
    const { meta } = scheduleStore(id, labels);
    return { ...meta, address: this.options.addressOf?.(id) ?? meta.address };
  }

  private async id(): Promise<number> {
    return (await this.ids.alloc(1)) as number;
  }

  private step(): void {
    this.nowMs += TICK_MS;
    for (const store of this.stores.values()) this.storeHeartbeat(store);
    for (const region of this.regions.values()) this.tickRegion(region);
    const due = this.late.filter(({ atMs }) => atMs <= this.nowMs);
    for (const delayed of due) {
      this.late.splice(this.late.indexOf(delayed), 1);
      delayed.run();
    }
    this.pd.tick();
  }

  private storeHeartbeat(store: FakeStore): void {
    if (store.deadSinceMs !== undefined || this.nowMs < store.nextHeartbeatMs) return;
    store.nextHeartbeatMs = this.nowMs + STORE_HEARTBEAT_MS;
    const startTime = Math.floor(store.aliveSinceMs / 1000);
    const stats = { ...scheduleStats(1000, 900), startTime, ...this.beforeHeartbeat(store.id) };
    this.pd.storeHeartbeat(store.id, stats).catch(() => {});
  }

  private tickRegion(region: FakeRegion): void {
    if (region.leader !== undefined && this.isAlive(region.leader)) {
      const isQuorate = region.hasQuorum((id) => this.isAlive(id));
      const dueMs = this.nextReportMs.get(region.meta.id) ?? 0;
      if (isQuorate && this.nowMs >= dueMs) this.report(region);
      return;
    }
    const deadMs = this.stores.get(region.leader ?? 0)?.deadSinceMs ?? this.nowMs;
    if (this.nowMs - deadMs < ELECTION_MS || !region.hasQuorum((id) => this.isAlive(id))) return;
    const electable = region.meta.peers.filter(
      (peer) =>
        (peer.role === 0 || peer.role === 2) && this.isAlive(peer.storeId) && !region.isPending(peer, this.nowMs),
    );
    if (electable.length === 0) return;
    this.elect(region, this.prng.pick(electable).storeId);
  }

  private reportAll(): void {
    for (const region of this.regions.values()) this.report(region);
  }

  private report(region: FakeRegion): void {
    this.nextReportMs.set(region.meta.id, this.nowMs + REGION_HEARTBEAT_MS);
    const leader = region.meta.peers.find(({ storeId }) => storeId === region.leader);
    if (leader === undefined) return;
    const known = regionFromMeta(region.meta);
    const silentMs = (storeId: number): number => this.nowMs - (this.stores.get(storeId)?.deadSinceMs ?? this.nowMs);
    const { seconds, ...flow } = this.takeFlow(region);
    const info: RegionInfo = {
      ...known,
      leader,
      stats: { ...known.stats, ...flow, term: region.term, approximateSizeMiB: region.sizeMiB },
      downPeers: region.meta.peers
        .filter(({ storeId }) => silentMs(storeId) >= PEER_DOWN_MS)
        .map((peer) => ({ peer, seconds: BigInt(Math.floor(silentMs(peer.storeId) / 1000)) })),
      pendingPeers: region.meta.peers.filter((peer) => region.isPending(peer, this.nowMs)),
    };
    if (this.pd.regionHeartbeat(info).kind === "ok") this.pd.coordinator.hot.observe(info, seconds, this.nowMs);
  }

  /** As a store does, a new leader reports that it has served nothing since the store began. */
  private takeFlow({ load, meta, term }: FakeRegion): { seconds: number; keysRead: bigint; keysWritten: bigint } {
    const [last, second] = [this.lastReports.get(meta.id), Math.floor(this.nowMs / 1000)];
    this.lastReports.set(meta.id, { term, second });
    if (last?.term !== term) return { seconds: second, keysRead: 0n, keysWritten: 0n };
    const seconds = second - last.second;
    const keys = (rate: number): bigint => {
      const percent = rate === 0 ? 0 : 100 - this.noisePercent + this.prng.below(2 * this.noisePercent + 1);
      return BigInt(Math.round((rate * seconds * percent) / 100));
    };
    return { seconds, keysRead: keys(load.read), keysWritten: keys(load.write) };
  }

  private takeOrder(order: AddressedOrder): void {
    this.orders.push(order);
    if (this.prng.ratio(this.lossPercent, 100)) return;
    const atMs = this.nowMs + 5 + this.prng.below(200);
    this.late.push({ atMs, run: () => this.carryOut(order) });
  }

  private carryOut(order: AddressedOrder): void {
    const region = this.regions.get(order.regionId);
    if (region === undefined || region.leader !== order.targetPeer.storeId) return;
    if (region.isMerging) return;
    const isAlive = (id: number): boolean => this.isAlive(id);
    if (!isAlive(region.leader) || !region.hasQuorum(isAlive)) return;
    if (order.changePeers !== undefined && order.confVer === region.meta.confVer) {
      const { meta } = region;
      const before = new Set(meta.peers.map(({ id }) => id));
      if (region.promotesLagging(order.changePeers, this.nowMs) || !region.change(order.changePeers, isAlive)) return;
      this.onChange(region, meta);
      for (const { id } of region.meta.peers) if (!before.has(id)) this.catchUp(region, id);
    }
    const to = order.transferLeader?.[0];
    if (to !== undefined) {
      const peer = region.peerOn(to.storeId);
      const fit = peer !== undefined && (peer.role === 0 || peer.role === 2);
      if (!fit || !isAlive(peer.storeId) || region.isPending(peer, this.nowMs)) return;
      region.leader = to.storeId;
      region.term++;
    }
    const keys = order.splitRegion?.keys;
    if (keys !== undefined && order.version === region.meta.version) {
      void this.split(region, keys.length > 0 ? [...keys] : this.halve(region)).then(() => this.reportAll());
    }
    if (order.merge !== undefined && order.version === region.meta.version) {
      this.merge(region, order.merge.target);
      return;
    }
    this.report(region);
  }

  /** Merges in two steps; what changes at the target between them takes the first one back. */
  private merge(source: FakeRegion, expected: Region): void {
    const target = this.regions.get(expected.id);
    const isAsExpected = (): boolean =>
      target?.meta.version === expected.version && target.meta.confVer === expected.confVer;
    if (target === undefined || !isAsExpected()) return;
    source.prepareMerge(target);
    const commit = (): void => {
      if (isAsExpected()) {
        target.takeOver(source);
        this.regions.delete(source.meta.id);
        this.report(target);
      } else {
        source.rollBackMerge();
        this.report(source);
      }
    };
    this.late.push({ atMs: this.nowMs + 50 + this.prng.below(1000), run: commit });
  }

  /** A new or returned peer has its data a while later; the leader reports it then. */
  private catchUp(region: FakeRegion, peerId: number): void {
    const atMs = this.nowMs + this.copyMs + this.prng.below(3000);
    region.caughtUpMs.set(peerId, atMs);
    this.late.push({ atMs, run: () => this.whenAlive(region, peerId) });
  }

  private whenAlive(region: FakeRegion, peerId: number): void {
    const peer = region.meta.peers.find(({ id }) => id === peerId);
    if (peer === undefined) return;
    if (!this.isAlive(peer.storeId)) region.caughtUpMs.set(peerId, Number.POSITIVE_INFINITY);
    else if (region.leader !== undefined && this.isAlive(region.leader)) this.report(region);
  }

  protected async split(region: FakeRegion, keys: Uint8Array[]): Promise<void> {
    const asked = region.meta;
    const ids = await this.pd.askSplit(asked, keys.length);
    // PD may know a newer epoch already, by a report of what changed meanwhile. Or it has repeated its order.
    if (!ids.ok || region.meta.version !== asked.version) return;
    const version = region.meta.version + keys.length;
    const bounds = [...keys].sort(compareBytes);
    let { startKey } = region.meta;
    for (const [at, endKey] of bounds.entries()) {
      const { newPeerIds, newRegionId } = ids.value[at] as (typeof ids.value)[number];
      const peers = region.meta.peers.map((peer, i) => ({ ...peer, id: newPeerIds[i] as number }));
      const meta = { ...region.meta, id: newRegionId, startKey, endKey, version, peers };
      this.regions.set(newRegionId, new FakeRegion(meta, region.leader as number, region.sizeMiB));
      startKey = endKey;
    }
    region.meta = { ...region.meta, startKey, version };
    this.afterSplit();
  }
}

function newStore(id: number, nowMs: number): FakeStore {
  return { id, aliveSinceMs: nowMs, deadSinceMs: undefined, nextHeartbeatMs: nowMs };
}
