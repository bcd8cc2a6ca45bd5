/**
 * The client of a placement driver, for stores and for clients alike. Outcomes are returned
 * (PdReply); a rejected promise is a bug. A PdClient satisfies raftstore's PdPort and SchedulePort.
 *
 * Nothing here waits for PD to start: a call that finds no leader says "unavailable" and the caller
 * decides how long to retry. Not here: region caches, the store's heartbeat schedule.
 */
import { err, ok, whyTooOld } from "../base/index.js";
import { methodInfo, toBigInt } from "../format/pb/index.js";
import {
  type FeedQuestion,
  type FeedTerms,
  idFromPb,
  type KnownRegion,
  type MarksAnswer,
  type MarksReport,
  NO_MARKS,
  type PdReply,
  type Region,
  type RegionReport,
  regionToPb,
  type SplitIds,
  type StoreAddress,
  type StoreInfo,
  type StoreStats,
} from "../format/region/index.js";
import type { ClientTls } from "../rpc/tls/index.js";
import { PdCaller } from "./caller.js";
import { converted, keyspaceInfo, storeMessage } from "./convert.js";
import { isUnimplemented, unavailable } from "./failure.js";
import { agreeOnFeeds } from "./feed_terms.js";
import * as gc from "./gc.js";
import { type OnRegionOrder, RegionHeartbeats, reportMinResolvedTs, storeHeartbeat } from "./heartbeat.js";
import { exchangeMarks } from "./marks.js";
import { PdMembers } from "./members.js";
import { PD_CLIENT_DEFAULTS, type PdClientOptions } from "./options.js";
import { checkPdVersion } from "./pd_version.js";
import { RecoveryCalls } from "./recovery.js";
import * as region from "./region.js";
import { askBatchSplit, reportBatchSplit } from "./split.js";
import { TsoClient } from "./timestamps/tso.js";
import type { CallOptions, KeyspaceInfo, LocatedRegion, MemberInfo, StoreRecord } from "./types.js";

const BOOTSTRAP = methodInfo("pdpb.PD", "Bootstrap");
const IS_BOOTSTRAPPED = methodInfo("pdpb.PD", "IsBootstrapped");
const ALLOC_ID = methodInfo("pdpb.PD", "AllocID");
const PUT_STORE = methodInfo("pdpb.PD", "PutStore");
const BACKUP_STATUS = methodInfo("rutilepb.Backups", "Status");
const GET_CLUSTER_CONFIG = methodInfo("pdpb.PD", "GetClusterConfig");
const LOAD_KEYSPACE = methodInfo("keyspacepb.Keyspace", "LoadKeyspace");
const NO_BACKUP = "this PD runs no continuous backup, which needs a current version of Rutile's PD";

/** The options that a PdClient needs and those that it may be given. */
export type PdClientConfig = Pick<PdClientOptions, "endpoints"> & Partial<PdClientOptions>;

export class PdClient {
  private readonly members: PdMembers;
  private readonly caller: PdCaller;
  private readonly tso: TsoClient;
  readonly recovery: RecoveryCalls;
  private readonly heartbeats: RegionHeartbeats;
  /** The stores that were logged as too old; at most all that PD knows. */
  private readonly tooOldIds = new Set<number>();

  /** How it connects, for others that talk to the same cluster. */
  readonly tls: ClientTls | undefined;

  /** Opens nothing yet; the first call does. */
  constructor(config: PdClientConfig) {
    const options: PdClientOptions = { ...PD_CLIENT_DEFAULTS, ...config };
    this.tls = options.tls;
    this.members = new PdMembers(options);
    this.caller = new PdCaller(this.members, options);
    this.tso = new TsoClient(this.members, options);
    this.recovery = new RecoveryCalls(this.caller);
    this.heartbeats = new RegionHeartbeats(this.caller);
  }

  /** Returns the cluster's id, as GetMembers reported it. */
  async clusterId(): Promise<PdReply<bigint>> {
    const leader = await this.members.leader();
    return leader.ok ? ok(leader.value.clusterId) : leader;
  }

  /**
   * Returns which endpoints answer for which cluster, if they belong to several. It waits little for silent
   * ones; `onLater` hears what they say afterwards, and the id that this client keeps.
   */
  compareClusters(onLater: (conflict: string, ownId: bigint) => void): Promise<string | undefined> {
    return this.members.compareClusters(onLater);
  }

  /** Returns PD's members, from a new request. */
  getMembers(): Promise<PdReply<readonly MemberInfo[]>> {
    return this.members.refresh();
  }

  /** Returns the largest of `count` ids, which PD hands out only once. */
  async allocId(count = 1): Promise<PdReply<number>> {
    const reply = await this.caller.call(ALLOC_ID, (header) => ({ header, count }));
    return reply.ok ? converted(() => idFromPb(reply.value.id)) : reply;
  }

  /** Returns whether the cluster has its first region. */
  async isBootstrapped(): Promise<PdReply<boolean>> {
    const reply = await this.caller.call(IS_BOOTSTRAPPED, (header) => ({ header }));
    return reply.ok ? ok(reply.value.bootstrapped) : reply;
  }

  /**
   * Registers the first store and the first region. Never retried here: after "unavailable" the
   * cluster may be bootstrapped. Refused under a PD that is too old.
   */
  async bootstrap(store: StoreInfo, first: Region): Promise<PdReply<void>> {
    const checked = await checkPdVersion(this.caller);
    if (!checked.ok) return checked;
    const body = { store: storeMessage(store), region: regionToPb(first) };
    const reply = await this.caller.call(BOOTSTRAP, (header) => ({ header, ...body }), undefined, false);
    return reply.ok ? ok(undefined) : reply;
  }

  /** Registers a store, or its new address, labels and version. Refused under a PD that is too old. */
  async putStore(store: StoreInfo): Promise<PdReply<void>> {
    const checked = await checkPdVersion(this.caller);
    if (!checked.ok) return checked;
    const message = storeMessage(store);
    const reply = await this.caller.call(PUT_STORE, (header) => ({ header, store: message }));
    return reply.ok ? ok(undefined) : reply;
  }

  /** Returns what stores owe to feeds; undefined under TiKV's PD, which keeps no such record. */
  agreeOnFeeds(question: FeedQuestion): Promise<PdReply<FeedTerms | undefined>> {
    return agreeOnFeeds(this.caller, question);
  }

  /** Returns the status of the continuous backup. Only Rutile's PD answers. */
  async getBackupStatus(): Promise<
    PdReply<{ restorableTs: bigint | undefined; lagMs: number; fault: string | undefined }>
  > {
    const reply = await this.caller.call(BACKUP_STATUS, (header) => ({ header }));
    if (!reply.ok) return isUnimplemented(reply.error) ? err({ ...reply.error, message: NO_BACKUP }) : reply;
    const { fault, lagMs, restorableTs } = reply.value;
    return converted(() => ({
      restorableTs: toBigInt(restorableTs) || undefined,
      lagMs,
      fault: fault || undefined,
    }));
  }

  /** Reports what a store remembers, and returns PD's marks. TiKV's PD keeps none. */
  async exchangeMarks(report: MarksReport): Promise<PdReply<MarksAnswer>> {
    const reply = await exchangeMarks(this.caller, report);
    return reply.ok || !isUnimplemented(reply.error) ? reply : ok({ marks: NO_MARKS, generation: 0 });
  }

  /** Returns a store; undefined if PD does not know it. */
  getStore(id: number, options?: CallOptions): Promise<PdReply<StoreRecord | undefined>> {
    return region.getStore(this.caller, id, options);
  }

  /** Returns all stores; removed ones only with `withTombstones`. */
  getAllStores(withTombstones = false, options?: CallOptions): Promise<PdReply<StoreRecord[]>> {
    return region.getAllStores(this.caller, withTombstones, options);
  }

  /** Returns the cluster's config: its id, and how many replicas a region should have. */
  async getClusterConfig(): Promise<PdReply<{ id: bigint; maxPeerCount: number }>> {
    const reply = await this.caller.call(GET_CLUSTER_CONFIG, (header) => ({ header }));
    if (!reply.ok) return reply;
    const cluster = reply.value.cluster;
    if (cluster === null) return err(unavailable("PD has no cluster config"));
    return ok({ id: toBigInt(cluster.id), maxPeerCount: cluster.maxPeerCount });
  }

  /** Returns the region that holds `key`, which is encoded as region boundaries are. */
  getRegion(key: Uint8Array, options?: CallOptions): Promise<PdReply<LocatedRegion | undefined>> {
    return region.getRegion(this.caller, key, options);
  }

  /** Returns the region before the one that holds `key`. */
  getPrevRegion(key: Uint8Array, options?: CallOptions): Promise<PdReply<LocatedRegion | undefined>> {
    return region.getPrevRegion(this.caller, key, options);
  }

  /** Returns the region with this id and its leader. */
  async getRegionById(id: number): Promise<PdReply<KnownRegion | undefined>> {
    const reply = await region.getRegionById(this.caller, id);
    if (!reply.ok || reply.value === undefined) return reply.ok ? ok(undefined) : reply;
    return ok({ region: reply.value, leader: reply.value.leader });
  }

  /** Returns the region with this id and all that PD knows about it. */
  locateRegionById(id: number, options?: CallOptions): Promise<PdReply<LocatedRegion | undefined>> {
    return region.getRegionById(this.caller, id, options);
  }

  /**
   * Returns where a store is; refused when PD does not know it. It is also refused for a store that is too old, so that
   * nothing is sent there: TiKV's PD and a PD of 0.8.0 admit such a store.
   */
  async getStoreAddress(id: number): Promise<PdReply<StoreAddress>> {
    const reply = await region.getStore(this.caller, id);
    if (!reply.ok) return reply;
    if (reply.value === undefined) {
      return err({ kind: "refused", message: `PD knows no store ${id}` });
    }
    if (reply.value.address === "" && !reply.value.removed) {
      return err({
        kind: "unavailable",
        message: `store ${id} has not registered with this PD yet`,
      });
    }
    const reason = reply.value.removed ? undefined : whyTooOld(reply.value);
    if (reason !== undefined) {
      if (!this.tooOldIds.has(id)) this.caller.options.log.warn("nothing is sent to a store", { store_id: id, reason });
      this.tooOldIds.add(id);
      return err({ kind: "refused", message: reason });
    }
    return ok({ address: reply.value.address, removed: reply.value.removed });
  }

  /** Returns ids for `count` regions to split off; refused when PD knows a newer epoch. */
  askBatchSplit(of: Region, count: number): Promise<PdReply<readonly SplitIds[]>> {
    return askBatchSplit(this.caller, of, count);
  }

  /** Tells PD which regions came out of a split, in key order. */
  reportBatchSplit(regions: readonly Region[]): Promise<PdReply<void>> {
    return reportBatchSplit(this.caller, regions);
  }

  /** Returns up to `limit` regions, in key order, that overlap `[startKey, endKey)`. */
  scanRegions(
    startKey: Uint8Array,
    endKey: Uint8Array,
    limit: number,
    options?: CallOptions,
  ): Promise<PdReply<LocatedRegion[]>> {
    return region.scanRegions(this.caller, startKey, endKey, limit, options);
  }

  /** Returns a keyspace by its name. */
  async loadKeyspace(name: string): Promise<PdReply<KeyspaceInfo>> {
    const reply = await this.caller.call(LOAD_KEYSPACE, (header) => ({ header, name }));
    if (!reply.ok) return reply;
    const meta = reply.value.keyspace;
    if (meta === null) return err({ kind: "refused", message: `PD has no keyspace "${name}"` });
    return ok(keyspaceInfo(meta));
  }

  /** Sends a store's heartbeat. */
  storeHeartbeat(stats: StoreStats): Promise<PdReply<void>> {
    return storeHeartbeat(this.caller, stats, () => this.recovery.join());
  }

  /** Reports up to which timestamp all replicas of a store answer stale reads. */
  reportMinResolvedTs(storeId: number, ts: bigint): Promise<PdReply<void>> {
    return reportMinResolvedTs(this.caller, storeId, ts);
  }

  /**
   * Hands a region's heartbeat to the stream, and waits while that is full; ok does not mean that PD
   * has read it.
   */
  regionHeartbeat(report: RegionReport): Promise<PdReply<void>> {
    return this.heartbeats.send(report);
  }

  /** Sets the callback for PD's orders to region leaders, which come at any time. */
  onOrder(take: OnRegionOrder): void {
    this.heartbeats.onOrder(take);
  }

  /** Sets the callback for when PD may have lost the region reports that it received. */
  onReportsLost(again: () => void): void {
    this.heartbeats.onReportsLost(again);
  }

  /** Returns the largest of `count` new timestamps; the others are the ones just below it. */
  getTimestamps(count: number): Promise<PdReply<bigint>> {
    return this.tso.get(count);
  }

  /** Returns the GC safe point; 0n until one is set. */
  getGcSafePoint(): Promise<PdReply<bigint>> {
    return gc.getGcSafePoint(this.caller);
  }

  /** Returns GC's safe points and barriers. */
  getGcState(): Promise<PdReply<gc.GcState>> {
    return gc.getGcState(this.caller);
  }

  /** Returns where the past of the cluster begins. */
  getHistory(): Promise<PdReply<gc.History>> {
    return gc.getHistory(this.caller);
  }

  /** Sets a GC barrier, or moves one; `ttlSeconds` undefined = for ever. */
  setGcBarrier(id: string, ts: bigint, ttlSeconds: bigint | undefined): Promise<PdReply<gc.GcBarrier>> {
    return gc.setGcBarrier(this.caller, id, ts, ttlSeconds);
  }

  /** Sets, renews or removes a service safe point; see gc.ts. */
  updateServiceGcSafePoint(id: string, ttlSeconds: number, ts: bigint): Promise<PdReply<bigint>> {
    return gc.updateService(this.caller, id, ttlSeconds, ts);
  }

  /** Removes a GC barrier; returns it, undefined when there was none. */
  deleteGcBarrier(id: string): Promise<PdReply<gc.GcBarrier | undefined>> {
    return gc.deleteGcBarrier(this.caller, id);
  }

  /**
   * Moves the txn safe point towards `target`. Only for a GC leader: PD's own leader stops then.
   */
  advanceTxnSafePoint(target: bigint): Promise<PdReply<gc.TxnSafePointAdvance>> {
    return gc.advanceTxnSafePoint(this.caller, target);
  }

  /** Moves the GC safe point to `target`; returns where it is. Only for a GC leader. */
  advanceGcSafePoint(target: bigint): Promise<PdReply<bigint>> {
    return gc.advanceGcSafePoint(this.caller, target);
  }

  /** Finds out whether PD's leader is silent before a call needs it. */
  checkLeader(): void {
    this.members.checkLeader();
  }

  /** Ends the stream of timestamps, which keeps the process alive, unless a caller waits for one. */
  endIdleStreams(): void {
    this.tso.endIdleStream();
  }

  /** Ends all streams and calls. The client cannot be used again. */
  close(): void {
    this.tso.close();
    this.heartbeats.close();
    this.members.close();
  }
}
