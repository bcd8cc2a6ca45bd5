/**
 * The cluster: applies the rules of ../core to requests and heartbeats and saves the result. One
 * object serves gRPC, etcd and HTTP. Memory changes first, in one synchronous step, so the rules
 * never see a half-done change; the answer waits for the disk.
 */
import {
  type Clock,
  EMPTY_BYTES,
  equalBytes,
  err,
  LOGICAL_BITS,
  type Logger,
  NANOS_PER_MS,
  ok,
  type Prng,
  type Result,
  rethrowAssertion,
} from "../../base/index.js";
import type { MarksAnswer, MarksReport, Region } from "../../format/region/index.js";
import {
  BasicCluster,
  buriedStore,
  checkBootstrap,
  heartbeatAgeMs,
  isDisconnected,
  isRemoved,
  isRemoving,
  mergeLabels,
  type Refusal,
  type RegionInfo,
  type RegionOutcome,
  type Removal,
  regionFromMeta,
  registeredStore,
  removedStore,
  restoredStore,
  type StoreDescriptor,
  type StoreInfo,
  type StoreLabel,
  type StoreStatus,
  storeAfterHeartbeat,
} from "../core/index.js";
import {
  type Coordinator,
  countHosts,
  isReplaceable,
  type OrderSink,
  type Placement,
  type ScheduleConfig,
  type StoreLimits,
  shrinkProblem,
} from "../schedule/index.js";
import {
  bootstrapTimeChange,
  type ClusterMeta,
  clusterChange,
  type Kv,
  type KvChange,
  loadBootstrapTime,
  loadCluster,
  loadRegions,
  loadShrinkingIds,
  loadStores,
  regionChange,
  regionRemoval,
  shrinkChange,
  storeChange,
  storeRemoval,
} from "../storage/index.js";
import type { StoreProbe } from "./grpc/store_probe.js";
import type { IdService } from "./id.js";
import { MarkKeeper } from "./marks/keeper.js";
import type { MeetHosts } from "./marks/removals.js";
import { RawHistoryRecord } from "./raw_history.js";
import { type RecoveryDeps, UnsafeRecovery } from "./recovery.js";
import { StoreRegistry } from "./registry.js";
import type { ConfigChanges } from "./scheduling/config.js";
import { ConfigManager } from "./scheduling/config_manager.js";
import { Scheduling } from "./scheduling/scheduling.js";
import { checkAskSplit, checkReportSplit, regionsAfterSplit, type SplitIds, splitIds } from "./scheduling/split_ids.js";

/** How often a heartbeat that changes only the store's time is saved. Source: pd. */
const STORE_PERSIST_INTERVAL_MS = 5 * 60_000;

/** How often stores that are being removed are checked. */
const CHECK_STORES_MS = 1000;
/** More regions are patrolled in batches, which rare ticks would run all at once. */
const AT_REST_REGIONS_MAX = 128;

const BOOTSTRAPPED_BEFORE =
  "stores of this cluster exist, but PD's data is from before the cluster began; " +
  "rebuild it from the stores with `rutile ctl pd recover --data-dir DIR STORES`";

const BURIAL_WAITS = "store seems empty, and becomes a tombstone once the leaders of all regions have reported";

const REGIONS_UNHEARD =
  "PD has not heard from all Regions since it began to lead, so it cannot tell where their copies are; " +
  "try again in a minute, and start the stores that are stopped";

export interface ClusterOptions {
  /** From the configuration file; changes made while PD ran are applied on top. */
  readonly schedule: ScheduleConfig;
  readonly probeTimeoutMs: number;
}

export interface ClusterDeps {
  readonly kv: Kv;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly probe: StoreProbe;
  readonly ids: IdService;
  readonly prng: Prng;
  /** Receives orders to region leaders; called synchronously from inside other methods. */
  readonly sendOrder: OrderSink;
  /** Called with the error of a failed write; PD must stop. */
  readonly onFatal: (error: Error) => void;
  readonly onLoss?: RecoveryDeps["onLoss"];
  readonly meetHosts?: MeetHosts | undefined;
  /** Whether the only store of the cluster runs in this process. */
  readonly isAloneWithStore?: () => boolean;
  /** See `ScheduleCluster`. It is asked once a second. Default: false. */
  readonly hasMachinePerHost?: (() => boolean) | undefined;
}

export type BootstrapOutcome =
  { readonly kind: "ok" } | { readonly kind: "already" } | { readonly kind: "invalid"; readonly message: string };

export class RaftCluster {
  readonly id: bigint;
  readonly basic = new BasicCluster();
  readonly recovery: UnsafeRecovery;
  readonly marks: MarkKeeper;
  readonly rawHistory: RawHistoryRecord;
  private readonly registry: StoreRegistry;
  private readonly deps: ClusterDeps;
  private meta: ClusterMeta | undefined;
  private readonly scheduling: Scheduling;
  readonly settings: ConfigManager;
  private nextStoreCheckMs = 0;
  private bootstrapTimeNanos = 0n;
  /**
   * Resolves when the bootstrap, if any, is on disk; only then do losers of the race get an answer.
   */
  private bootstrapSaved: Promise<void> = Promise.resolve();
  private readonly hasLoadedRegions: boolean;
  /** Stores that seem empty, and whose wait to become tombstones has been logged. */
  private readonly awaitedBurials = new Set<number>();
  private readonly storeSavedMs = new Map<number, number>();

  /** Loads what the directory holds. Err KV:Engine:Codec thrown for damaged records. */
  constructor(id: bigint, options: ClusterOptions, deps: ClusterDeps) {
    this.id = id;
    this.deps = deps;
    const { clock, kv } = deps;
    // This PD has just started and cannot have seen a heartbeat yet.
    const seenMs = clock.monotonicMs();
    this.meta = loadCluster(kv, id);
    this.bootstrapTimeNanos = loadBootstrapTime(kv, id);
    loadStores(kv, id, (meta) => {
      const silentBeforeMs = heartbeatAgeMs(meta, clock.nowMs());
      const known = { meta, stats: undefined, instanceStartTime: 0, seenMs, silentBeforeMs };
      this.basic.putStore(known);
    });
    for (const storeId of loadShrinkingIds(kv, id)) {
      // An older PD may have ended the removal without knowing of this record.
      const store = this.basic.getStore(storeId);
      if (store !== undefined && isRemoving(store.meta)) this.basic.shrinking.set(storeId, seenMs);
    }
    loadRegions(kv, id, (meta) => {
      this.basic.putRegion(regionFromMeta(meta));
    });
    this.hasLoadedRegions = this.basic.regionCount > 0;
    this.rawHistory = new RawHistoryRecord(id, { ...deps, mayHaveForgotten: () => this.marks.awaitsStores });
    this.marks = new MarkKeeper(id, {
      ...deps,
      basic: this.basic,
      rawHistory: this.rawHistory,
      save: (all) => this.save(all),
    });
    this.settings = new ConfigManager(kv, id, options.schedule, deps);
    const { ids, prng, sendOrder } = deps;
    this.scheduling = new Scheduling(this.basic, this.settings.current(), {
      clock,
      prng,
      sendOrder,
      takeId: () => ids.take(),
    });
    this.registry = new StoreRegistry(this, {
      ...deps,
      probeTimeoutMs: options.probeTimeoutMs,
      save: (all) => this.save(all),
    });
    this.recovery = new UnsafeRecovery({
      ...deps,
      basic: this.basic,
      halt: (isHalted) => this.coordinator.halt(isHalted),
      bury: (storeId) => this.bury(this.basic.getStore(storeId) as StoreInfo),
    });
    for (const store of this.basic.getStores()) {
      if (isRemoving(store.meta) && !isRemoved(store.meta)) this.limits.lift(store.meta.id);
    }
  }

  get coordinator(): Coordinator {
    return this.scheduling.coordinator;
  }

  private get limits(): StoreLimits {
    return this.coordinator.operators.limits;
  }

  /** Makes scheduling obey placement rules and region labels. */
  obey(placement: Placement): void {
    this.scheduling.placement = placement;
  }

  /** The configuration in effect. */
  get config(): ScheduleConfig {
    return this.scheduling.config;
  }

  /** Returns how many replicas of the region these stores can hold, at one for each host. */
  countHosts(region: Region, stores: readonly StoreInfo[]): number {
    return countHosts(this.scheduling, region, stores);
  }

  get bootstrapped(): boolean {
    return this.meta !== undefined;
  }

  /** Whether there is at most one store, apart from removed ones. */
  get hasOneStore(): boolean {
    const { basic } = this;
    return basic.storeCount <= 1 || basic.getStores().filter(({ meta }) => !isRemoved(meta)).length <= 1;
  }

  /** Whether ticks have almost nothing to do: one store with few regions, and no operator or temporary setting. */
  get isAtRest(): boolean {
    const { regionCount, storeCount } = this.basic;
    if (!this.bootstrapped || storeCount > 1 || regionCount > AT_REST_REGIONS_MAX) return false;
    return this.coordinator.operators.all().length === 0 && !this.settings.hasTemporary;
  }

  /** metapb.Cluster; before bootstrap, as it will be. */
  get clusterMeta(): ClusterMeta {
    return { id: this.id, maxPeerCount: this.config.maxReplicas };
  }

  get raftBootstrapTimeMs(): number {
    return Number(this.bootstrapTimeNanos / NANOS_PER_MS);
  }

  /**
   * Creates the first store and region. Exactly one of several concurrent calls wins: the check and
   * the change in memory are one synchronous step. History begins at the recorded time. That is the
   * time of `nowTs`, because timestamps may be behind the clock or ahead of it.
   */
  async bootstrap(
    store: StoreDescriptor | undefined,
    region: Region | undefined,
    nowTs?: bigint,
  ): Promise<BootstrapOutcome> {
    if (this.meta !== undefined) {
      await this.bootstrapSaved;
      return { kind: "already" };
    }
    const wrong = this.marks.rollCall.isOldCopy ? BOOTSTRAPPED_BEFORE : checkBootstrap(store, region, this.id);
    if (wrong !== undefined || store === undefined || region === undefined) {
      return { kind: "invalid", message: wrong ?? "" };
    }
    const first = registeredStore(store, undefined, this.deps.clock.monotonicMs());
    const meta: ClusterMeta = { id: this.id, maxPeerCount: this.config.maxReplicas };
    const nowMs = nowTs === undefined ? BigInt(this.deps.clock.nowMs()) : nowTs >> LOGICAL_BITS;
    const nanos = nowMs * NANOS_PER_MS;
    this.meta = meta;
    this.bootstrapTimeNanos = nanos;
    this.basic.putStore(first);
    this.basic.putRegion(regionFromMeta(region));
    this.bootstrapSaved = this.save([
      clusterChange(meta),
      bootstrapTimeChange(this.id, nanos),
      storeChange(this.id, first.meta),
      regionChange(this.id, region),
    ]);
    await this.bootstrapSaved;
    this.deps.logger.info("cluster bootstrapped", { cluster_id: this.id, store_id: store.id });
    return { kind: "ok" };
  }

  /**
   * Changes the configuration permanently. Returns what is wrong with a change; then none applies.
   */
  async changeConfig(changes: ConfigChanges): Promise<string | undefined> {
    const changed = this.settings.change(changes);
    if (!changed.ok) return changed.error;
    this.scheduling.config = this.settings.current();
    const saved = changed.value;
    if (this.meta !== undefined) {
      this.meta = { id: this.id, maxPeerCount: this.config.maxReplicas };
      saved.push(clusterChange(this.meta));
    }
    await this.save(saved);
    return undefined;
  }

  /**
   * Changes the configuration for `ttlMs`, across restarts; 0 ends such changes. Returns what is
   * wrong with a change; then none applies.
   */
  async changeConfigFor(changes: ConfigChanges, ttlMs: number): Promise<string | undefined> {
    const changed = this.settings.changeFor(changes, ttlMs);
    if (!changed.ok) return changed.error;
    this.scheduling.config = this.settings.current();
    await this.save([changed.value]);
    return undefined;
  }

  /** Runs scheduling and buries empty stores that leave; call it every few milliseconds. */
  tick(): void {
    const ended = this.settings.expire();
    if (ended !== undefined) {
      this.scheduling.config = this.settings.current();
      // `save` reports a failed write to onFatal; nothing waits for this one.
      this.save([ended]).catch(rethrowAssertion);
    }
    if (!this.bootstrapped) return;
    const nowMs = this.deps.clock.monotonicMs();
    const checksStores = nowMs >= this.nextStoreCheckMs;
    if (checksStores) this.scheduling.hasMachinePerHost = this.deps.hasMachinePerHost?.() ?? false;
    this.coordinator.tick();
    this.recovery.tick();
    if (!checksStores) return;
    this.nextStoreCheckMs = nowMs + CHECK_STORES_MS;
    this.buryEmptyStores();
  }

  /**
   * Starts to remove a store: its regions move to other stores first. Returns the refusal, if any.
   * With `isCheck` it only answers.
   */
  async removeStore(id: number, removal: Removal & { readonly isCheck?: boolean } = {}): Promise<Refusal | undefined> {
    const { isCheck = false, physicallyDestroyed = false, shrinks = false, fellows = [] } = removal;
    const running = shrinks ? await this.registry.runningAmong(this.basic.getStores()) : undefined;
    const next = removedStore(id, this.basic.getStores(), this.config.maxReplicas, removal, (store) =>
      isReplaceable(this.scheduling, store),
    );
    if ("message" in next) return shrinks && next.kind === "tombstone" ? undefined : next;
    const { shrinking } = this.basic;
    const begins = running !== undefined && !shrinking.has(id);
    const wrong = begins ? this.checkShrink(id, running, fellows) : undefined;
    if (wrong !== undefined || isCheck) return wrong;
    const fields = { store_id: id, physically_destroyed: physicallyDestroyed };
    this.deps.logger.warn("store is being removed", { ...fields, ...(shrinks && { shrinks }) });
    this.limits.lift(id);
    if (begins) shrinking.set(id, this.deps.clock.monotonicMs());
    return this.putChangedStore(next, shrinks ? [shrinkChange(this.id, id, true)] : []);
  }

  /** Puts a store that is being removed back into service. Returns the refusal, if any. */
  async restoreStore(id: number): Promise<Refusal | undefined> {
    const next = restoredStore(id, this.basic.getStore(id));
    if ("message" in next) return next;
    this.deps.logger.warn("store is up again", { store_id: id });
    this.limits.restore(id);
    return this.putChangedStore(next, this.endShrink(id));
  }

  /** Sets labels of a store. "" removes a label; `force` removes all that are not given. */
  async setStoreLabels(id: number, labels: readonly StoreLabel[], force: boolean): Promise<Refusal | undefined> {
    const known = this.basic.getStore(id);
    if (known === undefined) return { kind: "unknown", message: `store ${id} not found` };
    const merged = mergeLabels(force ? [] : known.meta.labels, labels);
    return this.putChangedStore({ ...known, meta: { ...known.meta, labels: merged } });
  }

  /** Forgets removed stores that hold no region; returns how many. */
  async removeTombstones(): Promise<number> {
    const gone = this.basic.getStores().filter(({ meta }) => {
      return isRemoved(meta) && this.basic.storeLoad(meta.id).regionCount === 0;
    });
    for (const { meta } of gone) this.basic.removeStore(meta.id);
    const removals = gone.flatMap(({ meta: { id } }) => [storeRemoval(this.id, id), this.marks.forget(id)]);
    if (removals.length > 0) await this.save(removals);
    return gone.length;
  }

  /** Returns ids for `count` regions to split off `region`, or why they are refused. */
  async askSplit(region: Region, count: number): Promise<Result<SplitIds[], string>> {
    if (this.coordinator.isHalted) return err("region split is not allowed: scheduling is halted");
    if (!this.config.enableTikvSplitRegion) return err("tikv split region disabled");
    const wrong = checkAskSplit(this.basic, region, count);
    if (wrong !== undefined) return err(wrong);
    const peers = region.peers.length;
    this.marks.seeRegion(region);
    const last = await this.deps.ids.alloc(count * (peers + 1));
    return last === undefined ? err("id is exhausted") : ok(splitIds(last, count, peers));
  }

  /** Registers a store. Returns the refusal, if any. */
  putStore(store: StoreDescriptor): Promise<Refusal | undefined> {
    return this.registry.putStore(store);
  }

  /** Takes what a store remembers, and returns PD's marks or the refusal; see region/marks.ts. */
  exchangeMarks(report: MarksReport): Promise<MarksAnswer | Refusal> {
    return this.registry.exchangeMarks(report);
  }

  /** Handles the heartbeat of a store. Returns the refusal, if any. */
  async storeHeartbeat(id: number, stats: StoreStatus): Promise<Refusal | undefined> {
    const { clock } = this.deps;
    const monotonicMs = clock.monotonicMs();
    const known = this.basic.getStore(id);
    const next = storeAfterHeartbeat(id, known, stats, clock.nowMs(), monotonicMs);
    if ("message" in next) {
      if (next.kind === "cloned") this.deps.logger.error(next.message, { store_id: id });
      return next;
    }
    if (known?.stats !== undefined && isDisconnected(known, monotonicMs)) this.coordinator.probation.begin(id);
    this.basic.putStore(next);
    const savedMs = this.storeSavedMs.get(id);
    const isRecent = monotonicMs - (savedMs ?? 0) < STORE_PERSIST_INTERVAL_MS;
    // The saved time tells the next term how long a store has been silent. A store in this process ends with the term.
    if (savedMs !== undefined && (isRecent || this.deps.isAloneWithStore?.() === true)) return undefined;
    this.storeSavedMs.set(id, monotonicMs);
    await this.save([storeChange(this.id, next.meta)]);
    return undefined;
  }

  /** Handles the report of the regions that one split produced; returns what is wrong with it. */
  reportSplit(regions: readonly Region[]): string | undefined {
    const wrong = checkReportSplit(regions);
    const ids = regions.map(({ id }) => id.toString()).join(",");
    if (wrong === undefined) this.deps.logger.info("region split", { region_ids: ids });
    else this.deps.logger.warn("report split refused", { region_ids: ids, reason: wrong });
    if (wrong !== undefined) return wrong;
    for (const region of regionsAfterSplit(this.basic, regions)) this.regionHeartbeat(region);
    return undefined;
  }

  /** Handles the heartbeat of a region; its changes are saved in the background. */
  regionHeartbeat(region: RegionInfo): RegionOutcome {
    this.marks.seeRegion(region.meta);
    const before = this.basic.getRegion(region.meta.id);
    const outcome = this.basic.putRegion(region);
    if (outcome.kind !== "ok") return outcome;
    if (before !== undefined) this.coordinator.compareLeaders(before, region);
    this.coordinator.heartbeat(region, outcome.changed, outcome.isSplit);
    const changes: KvChange[] = outcome.evicted.map((old) => regionRemoval(this.id, old.meta.id));
    if (outcome.save) changes.push(regionChange(this.id, region.meta));
    // `save` reports a failed write to onFatal; nothing waits for this one.
    if (changes.length > 0) this.save(changes).catch(rethrowAssertion);
    return outcome;
  }

  private async putChangedStore(next: StoreInfo, also: readonly KvChange[] = []): Promise<undefined> {
    this.basic.putStore(next);
    await this.save([storeChange(this.id, next.meta), ...also]);
    return undefined;
  }

  /** Returns why a store cannot leave without a replacement, or undefined. */
  private checkShrink(id: number, running: ReadonlySet<number>, fellows: readonly number[]): Refusal | undefined {
    const problem = shrinkProblem(this.coordinator.operators.context, id, (at) => running.has(at), fellows);
    const cannot = `can not remove store ${id}`;
    if (problem !== undefined) return { kind: "conflict", message: `${cannot}: ${problem}` };
    if (this.knowsAllRegions()) return undefined;
    return { kind: "early", message: `${cannot} yet: ${REGIONS_UNHEARD}` };
  }

  /** Returns what to save when a store's removal is over, in one way or the other. */
  private endShrink(id: number): KvChange[] {
    return this.basic.shrinking.delete(id) ? [shrinkChange(this.id, id, false)] : [];
  }

  /** Marks stores that are being removed as tombstones once they hold no region. */
  private buryEmptyStores(): void {
    for (const store of this.basic.getStores()) {
      const { id } = store.meta;
      if (!isRemoving(store.meta) || isRemoved(store.meta)) continue;
      const influence = this.coordinator.operators.influence().of(id);
      if (this.basic.storeLoad(id).regionCount > 0 || influence.regionCount > 0) continue;
      if (!store.meta.physicallyDestroyed && !this.knowsAllRegions()) {
        if (this.awaitedBurials.has(id)) continue;
        this.awaitedBurials.add(id);
        this.deps.logger.warn(BURIAL_WAITS, { store_id: id });
        continue;
      }
      // `save` reports a failed write to onFatal; nothing waits for this one.
      this.bury(store).catch(rethrowAssertion);
    }
  }

  /**
   * Whether every key has a region that is known first-hand. A loaded record may be older than a move of
   * its replicas, and a gap hides a region: then a store that seems empty may hold the last copy of data.
   */
  private knowsAllRegions(): boolean {
    const { leaderlessCount, tree } = this.basic;
    if (this.hasLoadedRegions && leaderlessCount > 0) return false;
    let next: Uint8Array | undefined = EMPTY_BYTES;
    tree.scan(EMPTY_BYTES, EMPTY_BYTES, ({ meta: { endKey, startKey } }) => {
      if (next === undefined || !equalBytes(startKey, next)) return false;
      next = endKey.length === 0 ? undefined : endKey;
      return true;
    });
    return next === undefined;
  }

  private bury(store: StoreInfo): Promise<undefined> {
    this.deps.logger.warn("store is permanently gone", { store_id: store.meta.id });
    this.limits.forget(store.meta.id);
    this.awaitedBurials.delete(store.meta.id);
    return this.putChangedStore(buriedStore(store), this.endShrink(store.meta.id));
  }

  private async save(changes: readonly KvChange[]): Promise<void> {
    try {
      await this.deps.kv.save(changes);
    } catch (error) {
      this.deps.onFatal(error as Error);
      throw error;
    }
  }
}
