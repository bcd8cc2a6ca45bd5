/**
 * PD on its own machine. This file replaces PD's gRPC service. In the plain cluster PD is production's
 * cluster, rules, scheduling, ids and storage, and its timestamps simply follow the machine's clock. In
 * a drawn cluster it is all of production's PD (../pd/process.ts).
 */
import { EMPTY_BYTES, err, LOGICAL_BITS, type Logger, ok, Prng, rethrowAssertion } from "../../../src/base/index.js";
import type {
  MarksAnswer,
  MarksReport,
  PdFailure,
  PdReply,
  Region,
  RegionReport,
  SplitIds,
  StoreInfo,
  StoreStats,
} from "../../../src/format/region/index.js";
import { isRemoved, type RegionInfo as PdRegion, type Refusal } from "../../../src/pd/core/index.js";
import {
  type AddressedOrder,
  type Built,
  type FilterContext,
  SCHEDULE_DEFAULTS,
  type ScheduleMetrics,
} from "../../../src/pd/schedule/index.js";
import { RaftCluster } from "../../../src/pd/server/cluster.js";
import { IdService } from "../../../src/pd/server/id.js";
import type { UnsafeRecovery } from "../../../src/pd/server/recovery.js";
import type { Term, TermParts } from "../../../src/pd/server/term.js";
import { engineKv, type Kv } from "../../../src/pd/storage/index.js";
import { type TsoAnswer, timestampToU64 } from "../../../src/pd/tso/index.js";
import { SimDisk, SimEngine } from "../machine/disk.js";
import type { SimHost } from "../machine/host.js";
import { CLUSTER_ID, DrawnPd, type DrawnPdDeps, STORE_LIMITS } from "../pd/process.js";
import type { SimTrace } from "../trace.js";
import { reportToPd, statsToPd, storeToPd } from "./heartbeats.js";
import type { Reshaping } from "./reshaping.js";

const TICK_MS = 50;
const DISK_WEIGHTS = { writeMeanUs: 50, syncMeanUs: 500 };

export interface SimPdDeps {
  readonly host: SimHost;
  readonly prng: Prng;
  readonly trace: SimTrace;
  readonly logger: Logger;
  readonly replicas: number;
  /** Sends an order to the store that leads a region. */
  readonly sendOrder: (order: AddressedOrder) => void;
  /** Undefined in the plain cluster. */
  readonly drawn?: DrawnPdDeps | undefined;
  readonly reshaping?: Reshaping | undefined;
}

/** One process of PD in the plain cluster. */
class PlainPd {
  readonly cluster: RaftCluster;
  readonly ids: IdService;

  constructor(deps: SimPdDeps, kv: Kv, onFatal: (error: Error) => void) {
    const { host, prng, replicas, sendOrder } = deps;
    this.ids = new IdService(kv, CLUSTER_ID);
    const schedule = {
      ...SCHEDULE_DEFAULTS,
      maxReplicas: replicas,
      ...STORE_LIMITS,
    };
    this.cluster = new RaftCluster(
      CLUSTER_ID,
      { schedule, probeTimeoutMs: 1_000 },
      {
        kv,
        clock: host,
        logger: deps.logger,
        probe: () => Promise.reject(new Error("stores of the simulator do not move")),
        ids: this.ids,
        prng: new Prng(BigInt(prng.nextU32())),
        sendOrder,
        onFatal,
      },
    );
    this.tick(host);
  }

  private tick(host: SimHost): void {
    host.after(TICK_MS, () => {
      this.cluster.tick();
      this.tick(host);
    });
  }
}

/** PD's machine. Calls of stores run in turns of its host while it is up. */
export class SimPd {
  readonly host: SimHost;
  private readonly deps: SimPdDeps;
  readonly disk = new SimDisk();
  private process: PlainPd | DrawnPd | undefined;
  private lastTs = 0n;
  /** Of the plain cluster. It survives crashes: it is not on the simulated disk. */
  gcSafePoint = 0n;
  /** Of each term in which this PD has heard of a Region. */
  readonly scheduleMetrics = new Set<ScheduleMetrics>();

  constructor(deps: SimPdDeps) {
    this.deps = deps;
    this.host = deps.host;
  }

  start(): void {
    if (this.process !== undefined) return;
    this.host.start();
    const { drawn, host, logger, prng, sendOrder } = this.deps;
    const onFatal = (): void => this.crash();
    const openKv = (): Kv => engineKv(new SimEngine(this.disk, { host, prng, weights: DISK_WEIGHTS, onFatal }));
    this.process =
      drawn === undefined
        ? new PlainPd(this.deps, openKv(), onFatal)
        : new DrawnPd({ ...drawn, host, prng, logger, openKv, sendOrder });
  }

  crash(): void {
    if (this.process === undefined) return;
    this.process = undefined;
    this.host.crash();
    this.disk.crash(this.deps.prng.below(this.disk.unsyncedCount + 1));
  }

  get isUp(): boolean {
    return this.process !== undefined;
  }

  /** Undefined unless this PD serves at this moment. */
  get running(): RaftCluster | undefined {
    return this.services?.cluster;
  }

  /** The same for all of production's PD, which only a drawn cluster has. */
  get term(): Term | undefined {
    return this.drawn?.term;
  }

  get leaderName(): string | undefined {
    return this.drawn?.leaderName;
  }

  resign(): void {
    this.host.turn(() => this.drawn?.resign());
  }

  /** Runs an operator's request in a turn of this PD, if it serves then. */
  act(work: (parts: TermParts) => Promise<unknown>): void {
    if (this.host.isPaused) return;
    this.host.turn(() => {
      const { term } = this;
      if (term === undefined) return;
      work(term.parts).catch((error: unknown) => {
        // A save fails when its PD has lost the lease.
        if (this.term === term) this.deps.drawn?.fail(error);
      });
    });
  }

  /** The regions that PD knows, including those without a leader; none while it is down. */
  get regions(): readonly PdRegion[] {
    const found: PdRegion[] = [];
    const { basic } = this.running ?? { basic: undefined };
    if (basic === undefined) return found;
    for (let region = basic.tree.search(EMPTY_BYTES); region !== undefined;) {
      found.push(region);
      const { endKey } = region.meta;
      region = endKey.length === 0 ? undefined : basic.tree.search(endKey);
    }
    return found;
  }

  get recovery(): UnsafeRecovery | undefined {
    return this.running?.recovery;
  }

  get storeIds(): readonly number[] {
    return this.running?.basic.getStores().map((store) => store.meta.id) ?? [];
  }

  /** Returns the stores that have registered at one of the addresses. */
  storeIdsAt(addresses: readonly string[]): number[] {
    const metas = this.running?.basic.getStores().map(({ meta }) => meta) ?? [];
    return metas.filter(({ address }) => addresses.includes(address)).map(({ id }) => id);
  }

  knowsStore(id: number): boolean {
    return this.running?.basic.getStore(id) !== undefined;
  }

  get operatorCount(): number {
    return this.running?.coordinator.operators.all().length ?? 0;
  }

  get replicas(): number {
    return this.running?.config.maxReplicas ?? this.deps.replicas;
  }

  /** Sets the target number of replicas per region. */
  want(replicas: number): void {
    this.host.turn(() => {
      this.running?.changeConfig({ "replication.max-replicas": replicas }).catch(rethrowAssertion);
    });
  }

  find(key: Uint8Array): PdRegion | undefined {
    return this.running?.basic.tree.search(key);
  }

  byId(id: number): PdRegion | undefined {
    return this.running?.basic.getRegion(id);
  }

  bootstrapped(): boolean {
    return this.running?.bootstrapped ?? false;
  }

  allocIds(count: number): Promise<number | undefined> {
    return this.services?.ids.alloc(count) ?? Promise.resolve(undefined);
  }

  /** Returns the last of `count` new timestamps. */
  async timestamps(count: number): Promise<PdReply<bigint>> {
    const parts = this.term?.parts;
    const gate = this.deps.drawn?.timestamps;
    if (parts === undefined || gate === undefined) {
      const physical = BigInt(Math.floor(this.host.localUs / 1000)) << LOGICAL_BITS;
      this.lastTs = (physical > this.lastTs ? physical : this.lastTs) + BigInt(count);
      return ok(this.lastTs);
    }
    if (!gate.admits(parts.cluster)) return err({ kind: "unavailable", message: "held back" });
    const answer = await new Promise<TsoAnswer>((resolve) => parts.tso.request(count, resolve));
    if (answer.kind !== "ok") return err({ kind: "unavailable", message: answer.message });
    const ts = timestampToU64(answer.timestamp);
    gate.pass(ts);
    return ok(ts);
  }

  async getGcSafePoint(): Promise<PdReply<bigint>> {
    return ok((await this.term?.parts.gc.collectable()) ?? this.gcSafePoint);
  }

  async exchangeMarks(report: MarksReport): Promise<PdReply<MarksAnswer>> {
    const { cluster, messenger } = (this.term as Term).parts;
    const answer = await cluster.exchangeMarks(report);
    if ("message" in answer) return err(failureOf(answer));
    messenger.noteTold(report.storeId, answer.marks);
    return ok(answer);
  }

  async bootstrap(store: StoreInfo, region: Region): Promise<PdReply<void>> {
    const outcome = await this.running?.bootstrap(storeToPd(store), region);
    if (outcome?.kind === "ok") return ok(undefined);
    if (outcome?.kind === "already") return err({ kind: "alreadyBootstrapped", message: "" });
    return err({ kind: "refused", message: outcome?.message ?? "down" });
  }

  async putStore(store: StoreInfo): Promise<PdReply<void>> {
    return answerOf(await this.running?.putStore(storeToPd(store)));
  }

  async storeHeartbeat(stats: StoreStats): Promise<PdReply<void>> {
    return answerOf(await this.running?.storeHeartbeat(stats.storeId, statsToPd(stats, this.deps.reshaping)));
  }

  regionHeartbeat(report: RegionReport): void {
    const { running } = this;
    const { host, reshaping } = this.deps;
    const region = reportToPd(report, reshaping);
    const store = region.leader && running?.basic.getStore(region.leader.storeId);
    if (running === undefined || store === undefined || isRemoved(store.meta)) return;
    if (running.regionHeartbeat(region).kind !== "ok" || reshaping === undefined) return;
    const { hot, metrics } = running.coordinator;
    hot.observe(region, report.interval.end - report.interval.start, host.monotonicMs());
    this.scheduleMetrics.add(metrics);
  }

  async askBatchSplit(region: Region, count: number): Promise<PdReply<readonly SplitIds[]>> {
    const answer = await this.running?.askSplit(region, count);
    if (answer?.ok === true) return ok(answer.value);
    return err({ kind: "refused", message: answer?.error ?? "down" });
  }

  reportBatchSplit(regions: readonly Region[]): void {
    this.running?.reportSplit(regions);
  }

  /** Starts an operator for the nemesis; returns the reason if that is not possible. */
  operate(build: (context: FilterContext) => Built): string | undefined {
    const { running } = this;
    if (running === undefined || this.host.isPaused) return "PD does not answer";
    const { operators } = running.coordinator;
    const built = build(operators.context);
    return built.ok ? operators.add(built.value) : built.error;
  }

  private get drawn(): DrawnPd | undefined {
    return this.process instanceof DrawnPd ? this.process : undefined;
  }

  private get services(): Pick<TermParts, "cluster" | "ids"> | undefined {
    return this.process instanceof PlainPd ? this.process : this.term?.parts;
  }
}

function failureOf({ kind, message }: Refusal): PdFailure {
  return { kind: kind === "tombstone" ? "storeTombstone" : "refused", message };
}

function answerOf(refusal: Refusal | undefined): PdReply<void> {
  return refusal === undefined ? ok(undefined) : err(failureOf(refusal));
}
