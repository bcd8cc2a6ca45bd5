/**
 * Heartbeats to PD: for the store every 10 s, for each led region every 60 s and as soon as its
 * leader, epoch or members change or PD may have lost earlier reports. Changes are reported before
 * periodic heartbeats, because PD sends clients to the wrong store until it knows them. A lost
 * store heartbeat is not repeated, as the next one carries newer numbers; a lost region heartbeat
 * is repeated after a pause.
 * Not here: the connection (pd_client), PD's orders (pd_tasks.ts).
 * Source: tikv raftstore/store/worker/pd.rs.
 *
 * Bounded: each region is queued at most once. Regions are reported one after the other, each when
 * PD's connection has room, in slices between which other work runs. So a change waits for at most
 * one slice and for what the connection holds, never for all regions.
 */

import { type Clock, ERROR_CODES, type Logger, type TikvError, type Timers } from "../../../base/index.js";
import type { PdFailure, RegionReport, StoreStats, TimeInterval } from "../../../format/region/index.js";
import type { RaftstoreMetrics } from "../shared/metrics.js";
import type { PdPort, SchedulePort } from "../types/pd_port.js";
import { pdError } from "./retry.js";

export interface HeartbeatOptions {
  /** pd-store-heartbeat-tick-interval and pd-heartbeat-tick-interval, ms. */
  readonly storeIntervalMs: number;
  readonly regionIntervalMs: number;
  /** Pause before a lost region heartbeat is repeated, ms. */
  readonly retryIntervalMs: number;
  readonly logIntervalMs: number;
}

/** The source of the heartbeats' data; raftstore/store/stats.ts implements it. */
export interface HeartbeatReports {
  /** Returns the store's numbers since the last call. */
  storeStats(interval: TimeInterval): StoreStats;
  /** Returns the regions whose leader is on this store. */
  ledRegions(): readonly number[];
  /** Whether a region hibernates, and a report would repeat the last one. */
  isUnchanged?(regionId: number): boolean;
  /** Calls back when the figures for the report of a region are at hand. */
  prepare?(regionId: number, done: () => void): void;
  /** Returns the current report of a region; undefined if it is not led here. */
  regionReport(regionId: number, interval: TimeInterval): RegionReport | undefined;
}

export interface HeartbeatDeps {
  readonly pd: Pick<PdPort & SchedulePort, "storeHeartbeat" | "regionHeartbeat" | "onReportsLost">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: RaftstoreMetrics;
  readonly reports: HeartbeatReports;
  /** Registers the store again after PD has refused a heartbeat. */
  register(): Promise<void>;
  /** Called when PD has removed this store: the process must end. */
  onRefused(error: TikvError): void;
}

/** Most regions reported in one slice, and most time for it. */
const SLICE_REGIONS = 64;
const SLICE_MS = 5;
/**
 * After a slice of periodic heartbeats, the pause is this many times as long as the slice, so that
 * requests come first even with 10,000 regions.
 */
const REST_PER_WORK = 3;
/** A region with nothing new reports in one round of so many. A prime, as ids come in strides. */
const UNCHANGED_ROUNDS = 11;

export class Heartbeats {
  private readonly options: HeartbeatOptions;
  private readonly deps: HeartbeatDeps;
  /** Nothing is reported before `start`, because PD sends clients to the leaders that it knows. */
  private state: "new" | "running" | "stopped" = "new";
  /** Callbacks that end the current pauses early. */
  private readonly pauses = new Set<() => void>();
  private loops: readonly Promise<void>[] = [];
  private reporting: Promise<void> | undefined;
  private lastStoreSeconds: number;
  private readonly startSeconds: number;
  /** End of the last reported interval, by region. */
  private readonly lastRegionSeconds = new Map<number, number>();
  /** Regions whose leader, epoch or members have changed since the last report to PD. */
  private readonly changed = new Set<number>();
  /** Regions whose periodic heartbeat is due, oldest first. */
  private readonly due = new Set<number>();
  /** Time until which only changes are reported, monotonic ms. */
  private restUntilMs = Number.NEGATIVE_INFINITY;
  private endRest = (): void => {};
  private reportsLost = false;
  private hasStoreChanged = false;
  private endStorePause = (): void => {};
  private lastLogMs = Number.NEGATIVE_INFINITY;

  constructor(options: HeartbeatOptions, deps: HeartbeatDeps) {
    this.options = options;
    this.deps = deps;
    this.startSeconds = this.nowSeconds();
    this.lastStoreSeconds = this.startSeconds;
  }

  /** Starts the heartbeats, which continue until `stop`. */
  start(): void {
    this.state = "running";
    this.deps.pd.onReportsLost?.(() => this.onReportsLost());
    this.loops = [this.storeLoop(), this.regionLoop()];
  }

  /**
   * Reports a region as soon as the calling poll round has ended. For changes of its leader, epoch,
   * members or pending peers. No effect before `start`, which reports all regions.
   */
  regionChanged(regionId: number): void {
    if (this.state !== "running") return;
    this.changed.add(regionId);
    this.endRest();
    this.report();
  }

  /** Sends the store's next heartbeat at once, because PD should act on the state of its disk, or keep leaders away. */
  storeChanged(): void {
    this.hasStoreChanged = true;
    this.endStorePause();
  }

  /** Resolves when no heartbeat is under way and none will follow. */
  async stop(): Promise<void> {
    this.state = "stopped";
    this.changed.clear();
    this.due.clear();
    for (const end of this.pauses) end();
    await Promise.all([...this.loops, this.reporting]);
  }

  private get isStopped(): boolean {
    return this.state === "stopped";
  }

  private nowSeconds(): number {
    return Math.floor(this.deps.clock.nowMs() / 1000);
  }

  /** Pauses for `ms`; `onStart` receives a function that ends the pause early. */
  private pause(ms: number, onStart = (_end: () => void): void => {}, kind?: "poll"): Promise<void> {
    if (this.isStopped) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        this.pauses.delete(end);
        resolve();
      };
      const cancel = this.deps.timers.after(ms, end, kind);
      this.pauses.add(end);
      onStart(end);
    });
  }

  /** Reports every led region again, after a pause so as not to overload a PD in trouble. */
  private onReportsLost(): void {
    if (this.state !== "running" || this.reportsLost) return;
    this.reportsLost = true;
    this.pause(this.options.retryIntervalMs).then(() => {
      this.reportsLost = false;
      if (this.isStopped) return;
      for (const regionId of this.deps.reports.ledRegions()) this.due.add(regionId);
      this.report();
    });
  }

  private async storeLoop(): Promise<void> {
    while (!this.isStopped) {
      this.hasStoreChanged = false;
      await this.storeHeartbeat();
      if (this.hasStoreChanged) continue;
      const keepEnd = (end: () => void): void => {
        this.endStorePause = end;
      };
      await this.pause(this.options.storeIntervalMs, keepEnd, "poll");
    }
  }

  private async storeHeartbeat(): Promise<void> {
    const { metrics, pd } = this.deps;
    const end = this.nowSeconds();
    const stats = this.deps.reports.storeStats({ start: this.lastStoreSeconds, end });
    const reply = await pd.storeHeartbeat(stats);
    if (reply.ok) {
      this.lastStoreSeconds = end;
      metrics.heartbeats.store++;
      return;
    }
    metrics.heartbeats.storeError++;
    await this.onFailure("store heartbeat", reply.error);
  }

  private async regionLoop(): Promise<void> {
    const { pd, reports } = this.deps;
    // Otherwise only the periodic reports teach a restarted PD its leaders.
    const maySkip = pd.onReportsLost !== undefined;
    for (let round = 0; !this.isStopped; round++) {
      const led = new Set(reports.ledRegions());
      const seconds = this.nowSeconds();
      for (const regionId of led) {
        const rests = maySkip && (regionId + round) % UNCHANGED_ROUNDS !== 0;
        if (rests && reports.isUnchanged?.(regionId)) this.lastRegionSeconds.set(regionId, seconds);
        else this.due.add(regionId);
      }
      for (const regionId of this.lastRegionSeconds.keys()) {
        if (!led.has(regionId)) this.lastRegionSeconds.delete(regionId);
      }
      this.report();
      await this.pause(this.options.regionIntervalMs, undefined, "poll");
    }
  }

  private report(): void {
    this.reporting ??= this.reportDue();
  }

  /** Sends reports until none is due. */
  private async reportDue(): Promise<void> {
    const { clock } = this.deps;
    // Wait for the end of the poll round, so that its changes to a region make one report of the
    // final state.
    await Promise.resolve();
    let count = 0;
    let sliceMs = clock.monotonicMs();
    const pause = async (ms: number, onStart?: (end: () => void) => void): Promise<void> => {
      await this.pause(ms, onStart);
      count = 0;
      sliceMs = clock.monotonicMs();
    };
    while (!this.isStopped) {
      const isChange = this.changed.size > 0;
      const queue = isChange ? this.changed : this.due;
      const [regionId] = queue;
      if (regionId === undefined) break;
      const restMs = isChange ? 0 : this.restUntilMs - clock.monotonicMs();
      if (restMs > 0) {
        await pause(restMs, (end) => {
          this.endRest = end;
        });
        continue;
      }
      this.changed.delete(regionId);
      this.due.delete(regionId);
      const isTaken = await this.regionHeartbeat(regionId);
      if (!isTaken) {
        if (!this.isStopped) queue.add(regionId);
        await pause(this.options.retryIntervalMs);
        continue;
      }
      count++;
      const nowMs = clock.monotonicMs();
      const workedMs = Math.min(SLICE_MS, nowMs - sliceMs);
      if (count < SLICE_REGIONS && workedMs < SLICE_MS) continue;
      this.restUntilMs = nowMs + workedMs * REST_PER_WORK;
      await pause(0);
    }
    this.reporting = undefined;
  }

  /** Reports one region; returns false if PD did not get the report. */
  private async regionHeartbeat(regionId: number): Promise<boolean> {
    const { metrics, pd, reports } = this.deps;
    if (reports.prepare !== undefined) await new Promise<void>((done) => reports.prepare?.(regionId, done));
    if (this.isStopped) return true;
    const end = this.nowSeconds();
    const start = this.lastRegionSeconds.get(regionId) ?? this.startSeconds;
    const report = reports.regionReport(regionId, { start, end });
    if (report === undefined) return true;
    const reply = await pd.regionHeartbeat(report);
    if (reply.ok) {
      metrics.heartbeats.region++;
      this.lastRegionSeconds.set(regionId, end);
      return true;
    }
    metrics.heartbeats.regionError++;
    await this.onFailure("region heartbeat", reply.error);
    return false;
  }

  private async onFailure(what: string, failure: PdFailure): Promise<void> {
    const now = this.deps.clock.monotonicMs();
    if (now - this.lastLogMs >= this.options.logIntervalMs) {
      this.lastLogMs = now;
      this.deps.logger.warn("pd did not accept a heartbeat", {
        request: what,
        err: failure.message,
        ...(failure.kind === "clusterMismatch" && {
          advice: ERROR_CODES["RUTILE:Store:ClusterMismatch"].remedy,
        }),
      });
    }
    // A PD of another cluster has no say over this store. It may be one that has lost its data, and
    // then the running stores are what it is rebuilt from.
    if (failure.kind === "storeTombstone") {
      this.deps.onRefused(pdError(failure));
    } else if (failure.kind === "refused") {
      await this.deps.register();
    }
  }
}
