/** A PD for unit tests: the rules a store meets, in memory. Several stores may share one. */
import { err, ok } from "../../../src/base/index.js";
import {
  equalRegions,
  type KnownRegion,
  type PdFailure,
  type PdReply,
  type Region,
  type RegionOrder,
  type RegionReport,
  type SplitIds,
  type StoreAddress,
  type StoreInfo,
  type StoreStats,
} from "../../../src/format/region/index.js";
import type { PdPort, SchedulePort } from "../../../src/store/raftstore/index.js";

export class FakePd implements PdPort, SchedulePort {
  readonly calls: string[] = [];
  readonly stores = new Map<number, StoreInfo>();
  readonly storeHeartbeats: StoreStats[] = [];
  readonly regionHeartbeats: RegionReport[] = [];
  /** The first region, once a store has bootstrapped the cluster. */
  region: Region | undefined;
  /** The regions of accepted bootstraps; more than one means that PD is broken. */
  readonly accepted: Region[] = [];
  /** Answer of every call while set. */
  failure: PdFailure | undefined;
  /** Answers by call name, taken before the rules. */
  readonly answers = new Map<string, PdFailure>();
  /** Regions that splits made, as they were reported, in order. */
  readonly splits: Region[] = [];
  /** Gives an order to the store that opened last. */
  order: (order: RegionOrder) => void = () => {};
  /** Makes PD lose the reports of regions. */
  loseReports = (): void => {};
  private nextId = 1;
  /** The timestamp that was given last. */
  nextTs = 1000n;

  constructor(readonly cluster: bigint = 7_000_000_000_000_000_001n) {}

  clusterId(): Promise<PdReply<bigint>> {
    return this.answer("clusterId", () => ok(this.cluster));
  }

  allocId(): Promise<PdReply<number>> {
    return this.answer("allocId", () => ok(this.nextId++));
  }

  isBootstrapped(): Promise<PdReply<boolean>> {
    return this.answer("isBootstrapped", () => ok(this.region !== undefined));
  }

  bootstrap(store: StoreInfo, region: Region): Promise<PdReply<void>> {
    return this.answer("bootstrap", () => {
      if (this.region !== undefined) {
        return err({ kind: "alreadyBootstrapped", message: "cluster is already bootstrapped" });
      }
      this.region = region;
      this.accepted.push(region);
      this.stores.set(store.id, store);
      return ok(undefined);
    });
  }

  getRegion(): Promise<PdReply<Region | undefined>> {
    return this.answer("getRegion", () => ok(this.region));
  }

  putStore(store: StoreInfo): Promise<PdReply<void>> {
    return this.answer("putStore", () => {
      for (const other of this.stores.values()) {
        if (other.id !== store.id && other.address === store.address) {
          return err({
            kind: "refused",
            message: `duplicated store address: id:${store.id}, already registered by id:${other.id}`,
          });
        }
      }
      this.stores.set(store.id, store);
      return ok(undefined);
    });
  }

  storeHeartbeat(stats: StoreStats): Promise<PdReply<void>> {
    return this.answer("storeHeartbeat", () => {
      this.storeHeartbeats.push(stats);
      return ok(undefined);
    });
  }

  regionHeartbeat(report: RegionReport): Promise<PdReply<void>> {
    return this.answer("regionHeartbeat", () => {
      this.regionHeartbeats.push(report);
      return ok(undefined);
    });
  }

  /** It stands for a PD in another process, unless a test replaces this. */
  ownTimestamp(): bigint | undefined {
    return undefined;
  }

  getTimestamps(count: number): Promise<PdReply<bigint>> {
    return this.answer("getTimestamps", () => {
      this.nextTs += BigInt(count);
      return ok(this.nextTs);
    });
  }

  askBatchSplit(region: Region, count: number): Promise<PdReply<readonly SplitIds[]>> {
    return this.answer("askBatchSplit", () =>
      ok(
        Array.from({ length: count }, () => ({
          newRegionId: this.nextId++,
          newPeerIds: region.peers.map(() => this.nextId++),
        })),
      ),
    );
  }

  reportBatchSplit(regions: readonly Region[]): Promise<PdReply<void>> {
    return this.answer("reportBatchSplit", () => {
      this.splits.push(...regions);
      return ok(undefined);
    });
  }

  /** Returns a region as its last heartbeat reported it. */
  getRegionById(id: number): Promise<PdReply<KnownRegion | undefined>> {
    return this.answer("getRegionById", () => {
      const report = this.regionHeartbeats.findLast(({ region }) => region.id === id);
      if (report === undefined) return ok(undefined);
      const { region, leaderPeerId } = report;
      return ok({ region, leader: region.peers.find((peer) => peer.id === leaderPeerId) });
    });
  }

  getStoreAddress(id: number): Promise<PdReply<StoreAddress>> {
    return this.answer("getStoreAddress", () => {
      const store = this.stores.get(id);
      if (store !== undefined) return ok({ address: store.address, removed: false });
      return err({ kind: "refused", message: `invalid store ID ${id}, not found` });
    });
  }

  onOrder(take: (order: RegionOrder) => void): void {
    this.order = take;
  }

  onReportsLost(again: () => void): void {
    this.loseReports = again;
  }

  /** Whether PD's first region is `region`. */
  holds(region: Region): boolean {
    return this.region !== undefined && equalRegions(this.region, region);
  }

  private async answer<T>(call: string, rule: () => PdReply<T>): Promise<PdReply<T>> {
    this.calls.push(call);
    await Promise.resolve();
    const failure = this.failure ?? this.answers.get(call);
    return failure === undefined ? rule() : err(failure);
  }
}
