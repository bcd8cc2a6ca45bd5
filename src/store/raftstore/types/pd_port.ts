/**
 * What a store needs from PD. In node/ it is pd_client; tests pass a fake. Outcomes that a store
 * must handle are returned; a rejected promise is a bug in the port.
 */
import type {
  FeedQuestion,
  FeedTerms,
  KnownRegion,
  MarksAnswer,
  MarksReport,
  PdReply,
  RecoveryPlan,
  RecoveryReport,
  Region,
  RegionOrder,
  RegionReport,
  SplitIds,
  StoreAddress,
  StoreInfo,
  StoreStats,
} from "../../../format/region/index.js";

/** What a store needs from PD for the scheduling of regions. */
export interface SchedulePort {
  /** Allocates ids for `count` new regions; refused when PD knows a newer epoch of the region. */
  askBatchSplit(region: Region, count: number): Promise<PdReply<readonly SplitIds[]>>;
  reportBatchSplit(regions: readonly Region[]): Promise<PdReply<void>>;
  getRegionById(id: number): Promise<PdReply<KnownRegion | undefined>>;
  getStoreAddress(id: number): Promise<PdReply<StoreAddress>>;
  /** Sets the receiver of PD's orders, which can arrive at any time. */
  onOrder(take: (order: RegionOrder) => void): void;
  /**
   * Sets a callback for a lost connection to PD: region reports may be lost, or the new PD leader
   * may never have received them. Absent where that cannot happen.
   */
  onReportsLost?(again: () => void): void;
  /** Resolves with undefined under a PD that keeps no such record. Absent in some simulators. */
  agreeOnFeeds?(question: FeedQuestion): Promise<PdReply<FeedTerms | undefined>>;
  /** Absent: this PD has no unsafe recovery. */
  readonly recovery?: RecoveryPort;
}

export interface RecoveryPort {
  /** Sets a callback for each answer to a store heartbeat that says that a recovery runs. */
  onRunning(join: () => void): void;
  /** Returns the store's plan; undefined when the recovery is over. */
  report(report: RecoveryReport): Promise<PdReply<RecoveryPlan | undefined>>;
}

export interface PdPort {
  /** The cluster's id, learned from PD (GetMembers). */
  clusterId(): Promise<PdReply<bigint>>;
  allocId(): Promise<PdReply<number>>;
  isBootstrapped(): Promise<PdReply<boolean>>;
  bootstrap(store: StoreInfo, region: Region): Promise<PdReply<void>>;
  /**
   * Returns the region that holds `key` (encoded as in region boundaries); undefined when PD has
   * none.
   */
  getRegion(key: Uint8Array): Promise<PdReply<Region | undefined>>;
  putStore(store: StoreInfo): Promise<PdReply<void>>;
  /** Reports what the store remembers, and returns PD's marks. Absent: this PD keeps none. */
  exchangeMarks?(report: MarksReport): Promise<PdReply<MarksAnswer>>;
  storeHeartbeat(stats: StoreStats): Promise<PdReply<void>>;
  /**
   * Resolves when the heartbeat stream has accepted the report, which takes a while if PD reads
   * slowly. Orders come back through SchedulePort.onOrder.
   */
  regionHeartbeat(report: RegionReport): Promise<PdReply<void>>;
  /** Allocates `count` consecutive timestamps and returns the largest. */
  getTimestamps(count: number): Promise<PdReply<bigint>>;
  /**
   * Returns the timestamp up to which GC may delete versions that no reader at it sees; 0n = none.
   * Absent: no GC.
   */
  getGcSafePoint?(): Promise<PdReply<bigint>>;
}
