/**
 * Large clusters for scheduling alone: PD's coordinator in a closed loop with stores that do at once what
 * it orders, on virtual time and from a seed. Counts the moves, beside the least that could do.
 */
import { Prng } from "../../../src/base/index.js";
import type { PeerInfo, RegionOrder } from "../../../src/format/region/index.js";
import { type RegionInfo, regionFromMeta } from "../../../src/pd/core/index.js";
import type { ScheduleConfig } from "../../../src/pd/schedule/index.js";
import { FakeRegion } from "./fake_region.js";
import { ScheduleFixture } from "./schedule.js";
import { scheduleStore } from "./stores.js";

const ZONES = 5;
const REPLICAS = 3;
const BUSY_STEP_MS = 200;
const IDLE_STEP_MS = 1000;
const MINUTE_MS = 60_000;
const LIMIT_MS = 600 * MINUTE_MS;
/** Longer than max-store-down-time: replicas are replaced at once. */
const LONG_DOWN_MS = 31 * MINUTE_MS;
const HOT_KIB = 256;

export interface BigOptions {
  readonly seed: number;
  readonly stores: number;
  readonly regions: number;
  /** Regions start on this many stores; the others are empty. */
  readonly filled?: number;
  readonly config?: Partial<ScheduleConfig>;
}

/** What it took until nothing was left to do. */
export interface Outcome {
  readonly moved: number;
  readonly leastMoved: number;
  readonly transfers: number;
  readonly leastTransfers: number;
  readonly minutes: number;
}

type Counts = ReadonlyMap<number, number>;

/** Returns how many must leave the stores that have more than their share. */
function excess(counts: Counts, stores: number): number {
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const share = Math.ceil(total / stores);
  return [...counts.values()].reduce((sum, count) => sum + Math.max(0, count - share), 0);
}

export class BigCluster {
  readonly fixture: ScheduleFixture;
  readonly regions = new Map<number, FakeRegion>();
  private readonly prng: Prng;
  /** Zones by store. */
  private readonly zones = new Map<number, number>();
  private readonly dead = new Map<number, number>();
  /** Reads per second of hot regions, KiB. */
  private readonly hot = new Map<number, number>();
  private moved = 0;
  private transfers = 0;

  constructor(options: BigOptions) {
    this.prng = new Prng(BigInt(options.seed));
    const config = {
      locationLabels: ["zone", "host"],
      storeLimitAddPerMinute: 60,
      storeLimitRemovePerMinute: 60,
      // These stores cannot merge, and after an hour PD would order the smallest regions to.
      mergeScheduleLimit: 0,
    };
    this.fixture = new ScheduleFixture({ ...config, ...options.config }, BigInt(options.seed));
    for (let at = 0; at < options.stores; at++) this.addStore();
    const filled = [...this.zones].slice(0, options.filled ?? options.stores);
    for (let at = 0; at < options.regions; at++) this.addRegion(at, options.regions, filled);
  }

  addStore(): number {
    const id = this.zones.size + 1;
    this.zones.set(id, this.zones.size % ZONES);
    this.see(id);
    return id;
  }

  /** Stores die; leaders are elected elsewhere. */
  kill(isHit: (zone: number, id: number) => boolean): void {
    const { now } = this.fixture;
    for (const [id, zone] of this.zones) if (isHit(zone, id)) this.dead.set(id, now - LONG_DOWN_MS);
    for (const region of this.regions.values()) {
      if (!region.meta.peers.some(({ storeId }) => this.dead.has(storeId))) continue;
      const alive = region.meta.peers.filter(({ storeId }) => !this.dead.has(storeId));
      if (this.dead.has(region.leader as number)) region.leader = this.prng.pick(alive).storeId;
      this.report(region);
    }
  }

  /** Makes regions hot, all of them led by few stores. */
  heat(count: number): void {
    const [first, second, third] = this.zones.keys();
    const few = [first, second, third];
    for (const [id, region] of this.regions) {
      if (this.hot.size >= count) break;
      if (few.includes(region.leader)) this.hot.set(id, HOT_KIB + this.prng.below(HOT_KIB));
    }
  }

  /** Runs until nothing was ordered for `quietMinutes`; throws if that takes too long. */
  settle(quietMinutes = 2): Outcome {
    const { fixture } = this;
    const [moved, transfers, startMs] = [this.moved, this.transfers, fixture.now];
    const alive = this.zones.size - this.dead.size;
    const least = {
      leastMoved: this.leastMoved(alive),
      leastTransfers: this.leastTransfers(alive),
    };
    let activeMs = startMs;
    let reportMs = startMs;
    while (fixture.now - activeMs < quietMinutes * MINUTE_MS) {
      if (fixture.now - startMs > LIMIT_MS) throw new Error(`no end: ${fixture.operators.all()}`);
      fixture.now += fixture.now === activeMs ? BUSY_STEP_MS : IDLE_STEP_MS;
      for (const id of this.zones.keys()) this.see(id);
      if (fixture.now >= reportMs) {
        reportMs += MINUTE_MS;
        for (const [id, kib] of this.hot) this.observe(this.regions.get(id) as FakeRegion, kib);
      }
      fixture.coordinator.tick();
      while (fixture.orders.length > 0) {
        activeMs = fixture.now;
        for (const order of fixture.orders.splice(0)) this.carryOut(order);
      }
    }
    return {
      moved: this.moved - moved,
      transfers: this.transfers - transfers,
      minutes: Math.round((activeMs - startMs) / MINUTE_MS),
      ...least,
    };
  }

  /** How many replicas, or leaders, each living store has. */
  counts(as: "peer" | "leader"): Counts {
    const counts = new Map([...this.zones.keys()].filter((id) => !this.dead.has(id)).map((id) => [id, 0]));
    for (const { leader, meta } of this.regions.values()) {
      const ids = as === "peer" ? meta.peers.map(({ storeId }) => storeId) : [leader as number];
      for (const id of ids) if (counts.has(id)) counts.set(id, (counts.get(id) as number) + 1);
    }
    return counts;
  }

  /** Returns whether each region has its replicas on living stores in different zones. */
  isApart(): boolean {
    return [...this.regions.values()].every(({ meta }) => {
      const zones = new Set(meta.peers.map(({ storeId }) => this.zones.get(storeId)));
      const lives = meta.peers.every(({ storeId }) => !this.dead.has(storeId));
      return lives && meta.peers.length === REPLICAS && zones.size === REPLICAS;
    });
  }

  /** Reads per second of what each living store leads, KiB. */
  hotLoads(): number[] {
    const loads = new Map([...this.counts("leader").keys()].map((id) => [id, 0]));
    for (const [id, kib] of this.hot) {
      const leader = this.regions.get(id)?.leader as number;
      loads.set(leader, (loads.get(leader) ?? 0) + kib);
    }
    return [...loads.values()];
  }

  private leastMoved(alive: number): number {
    const lost = [...this.regions.values()].flatMap(({ meta }) =>
      meta.peers.filter(({ storeId }) => this.dead.has(storeId)),
    ).length;
    return lost + (lost === 0 ? excess(this.counts("peer"), alive) : 0);
  }

  private leastTransfers(alive: number): number {
    return excess(this.counts("leader"), alive);
  }

  private see(id: number): void {
    const zone = this.zones.get(id) as number;
    const seenMs = this.dead.get(id) ?? this.fixture.now;
    this.fixture.basic.putStore(scheduleStore(id, { zone: `z${zone}`, host: `h${id}` }, seenMs));
  }

  private addRegion(at: number, count: number, stores: readonly (readonly [number, number])[]): void {
    const id = this.fixture.allocId() as number;
    const key = (n: number): Uint8Array =>
      n === 0 || n === count ? new Uint8Array(0) : Uint8Array.of(n >> 16, n >> 8, n);
    const peers: PeerInfo[] = [];
    const zones = new Set<number>();
    while (peers.length < REPLICAS) {
      const [storeId, zone] = this.prng.pick(stores);
      if (zones.has(zone)) continue;
      zones.add(zone);
      peers.push({ id: this.fixture.allocId() as number, storeId, role: 0 });
    }
    const meta = { id, startKey: key(at), endKey: key(at + 1), confVer: 1, version: 1, peers };
    const region = new FakeRegion(meta, peers[0]?.storeId as number, BigInt(50 + this.prng.below(50)));
    this.regions.set(id, region);
    this.report(region);
  }

  private infoOf({ leader, meta, sizeMiB }: FakeRegion): RegionInfo {
    const known = regionFromMeta(meta);
    const down = meta.peers.filter(({ storeId }) => this.dead.has(storeId));
    return {
      ...known,
      leader: meta.peers.find(({ storeId }) => storeId === leader),
      stats: { ...known.stats, approximateSizeMiB: sizeMiB },
      downPeers: down.map((peer) => ({ peer, seconds: 3600n })),
    };
  }

  private report(region: FakeRegion): void {
    const info = this.infoOf(region);
    const outcome = this.fixture.basic.putRegion(info);
    if (outcome.kind !== "ok") throw new Error(outcome.message);
    this.fixture.coordinator.heartbeat(info, outcome.changed);
  }

  private observe(region: FakeRegion, kib: number): void {
    const info = this.infoOf(region);
    const bytesRead = BigInt(kib * 1024 * 60);
    const { coordinator, now } = this.fixture;
    coordinator.hot.observe({ ...info, stats: { ...info.stats, bytesRead } }, 60, now);
  }

  private carryOut(order: RegionOrder): void {
    if (order.merge !== undefined) throw new Error("a merge was ordered");
    const region = this.regions.get(order.regionId) as FakeRegion;
    const isAlive = (id: number): boolean => !this.dead.has(id);
    if (order.changePeers !== undefined) {
      if (order.confVer !== region.meta.confVer) return;
      const before = region.meta.peers.length;
      if (!region.change(order.changePeers, isAlive)) return;
      if (region.meta.peers.length > before) this.moved++;
    }
    const to = order.transferLeader?.[0];
    if (to !== undefined) {
      region.leader = to.storeId;
      this.transfers++;
    }
    this.report(region);
  }
}
