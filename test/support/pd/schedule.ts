/** A cluster for unit tests of scheduling: stores and regions set by hand, time set by hand. */
import { Prng } from "../../../src/base/index.js";
import type { PeerInfo, PeerRole, RegionOrder } from "../../../src/format/region/index.js";
import { BasicCluster, type RegionInfo, regionFromMeta, type StoreInfo } from "../../../src/pd/core/index.js";
import {
  type Built,
  Coordinator,
  NO_PLACEMENT,
  type Operator,
  type Placement,
  SCHEDULE_DEFAULTS,
  type ScheduleCluster,
  type ScheduleConfig,
  stepText,
} from "../../../src/pd/schedule/index.js";
import { scheduleStore } from "./stores.js";

const ROLES: Readonly<Record<string, PeerRole>> = { v: 0, l: 1, i: 2, d: 3 };

/** Describes a region: "1 2 3l" means voters on stores 1 and 2 and a learner on 3. */
export interface RegionSpec {
  readonly peers: string;
  /** Store id; the first peer's by default. */
  readonly leader?: number;
  readonly confVer?: number;
  readonly version?: number;
  readonly sizeMiB?: number;
  readonly keys?: number;
  /** Store ids. */
  readonly pending?: readonly number[];
  readonly down?: readonly number[];
}

/** Peer ids are 10 times the store id. */
function peersOf(text: string): PeerInfo[] {
  return text.split(" ").map((part) => {
    const storeId = Number.parseInt(part, 10);
    const role = ROLES[part.replace(/\d+/, "") || "v"] as PeerRole;
    return { id: storeId * 10, storeId, role };
  });
}

export class ScheduleFixture implements ScheduleCluster {
  readonly basic = new BasicCluster();
  readonly prng: Prng;
  readonly orders: RegionOrder[] = [];
  readonly coordinator: Coordinator;
  config: ScheduleConfig;
  placement: Placement = NO_PLACEMENT;
  now = 0;
  /** Number of ids that can still be allocated. */
  idsLeft = 1_000_000;
  private lastId = 1000;

  constructor(config: Partial<ScheduleConfig> = {}, seed = 1n) {
    this.prng = new Prng(seed);
    this.config = { ...SCHEDULE_DEFAULTS, ...config };
    this.coordinator = new Coordinator(this, (order) => this.orders.push(order));
  }

  get operators() {
    return this.coordinator.operators;
  }

  get context() {
    return this.coordinator.operators.context;
  }

  nowMs(): number {
    return this.now;
  }

  get hasMachinePerHost(): boolean {
    return false;
  }

  allocId(): number | undefined {
    if (this.idsLeft-- <= 0) return undefined;
    return ++this.lastId;
  }

  /** Adds stores 1 to `count`, or those given with labels. */
  stores(count: number, labels: (id: number) => Readonly<Record<string, string>> = () => ({})): this {
    for (let id = 1; id <= count; id++) {
      this.basic.putStore(scheduleStore(id, labels(id), this.now));
    }
    return this;
  }

  changeStore(id: number, change: (store: StoreInfo) => StoreInfo): void {
    this.basic.putStore(change(this.basic.getStore(id) as StoreInfo));
  }

  /** Puts region `id`, which covers the keys [id, id + 1). */
  region(id: number, spec: RegionSpec): RegionInfo {
    const peers = peersOf(spec.peers);
    const on = (ids: readonly number[] = []): PeerInfo[] => peers.filter(({ storeId }) => ids.includes(storeId));
    const leaderStore = spec.leader ?? peers[0]?.storeId;
    const known = regionFromMeta({
      id,
      startKey: Uint8Array.of(id >> 8, id),
      endKey: Uint8Array.of((id + 1) >> 8, id + 1),
      confVer: spec.confVer ?? 1,
      version: spec.version ?? 1,
      peers,
    });
    const region: RegionInfo = {
      ...known,
      leader: peers.find(({ storeId }) => storeId === leaderStore),
      stats: {
        ...known.stats,
        approximateSizeMiB: BigInt(spec.sizeMiB ?? 10),
        approximateKeys: BigInt(spec.keys ?? 0),
      },
      pendingPeers: on(spec.pending),
      downPeers: on(spec.down).map((peer) => ({ peer, seconds: 3600n })),
    };
    const outcome = this.basic.putRegion(region);
    if (outcome.kind !== "ok") throw new Error(outcome.message);
    return region;
  }

  /** As `region`, and tells the coordinator. */
  report(id: number, spec: RegionSpec): RegionInfo {
    const region = this.region(id, spec);
    this.coordinator.heartbeat(region, true);
    return region;
  }
}

/** Returns the steps of an operator as text, or why there is none. */
export function stepsOf(built: Built | Operator | undefined): string[] {
  if (built === undefined) return [];
  if ("ok" in built) return built.ok ? built.value.steps.map(stepText) : [built.error];
  return built.steps.map(stepText);
}
