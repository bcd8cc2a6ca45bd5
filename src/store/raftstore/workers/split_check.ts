/**
 * Checks whether and where to split regions: one at a time, as a job of the
 * scheduler. A region is not scanned if its size is below the thresholds, both by the engine's estimate
 * and by its leader's count, unless deletes have outdated that count. A large region is split by the
 * sizes of its files. Results are sent as messages
 * to the peer. Source: tikv raftstore/store/worker/split_check.rs.
 *
 * Bounded: each region has at most one size check under way (split/controller.ts); above
 * HALVE_REQUESTS_MAX waiting requests to halve a region, a new one is answered ServerIsBusy.
 */

import { err, type KeyRange, type MetricsRegistry, MIB, Scrape } from "../../../base/index.js";
import type { Engine } from "../../../engine/index.js";
import { dataRange, isTidbBoundary } from "../../../format/codec/index.js";
import { CLOSING, type Region, refusal, serverIsBusy } from "../../../format/region/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import { type Approximate, type Estimate, SAMPLE, type Sample, samplesOf } from "../split/approximate.js";
import { FileSplit } from "../split/by_files.js";
import { type ScanResult, type SplitOptions, SplitScan } from "../split/check.js";
import type { SizeBasis } from "../split/controller.js";
import type { SplitRequest } from "../types/commands.js";
import type { Notify } from "../types/messages.js";
import { estimateBy, sizeInFiles } from "./file_sizes.js";

export interface SplitCheckDeps {
  readonly engine: Engine;
  readonly scheduler: JobScheduler;
  readonly notify: Notify;
  /** Returns the size that replaces the limits of the options; 0 if none does. */
  readonly openMaxBytes?: () => number;
}

interface Task {
  readonly region: Region;
  /** The region's size by its leader's count. */
  readonly counted: Approximate;
  readonly basis: SizeBasis;
  readonly options: SplitOptions;
  /** The request to halve the region; undefined for a size check. */
  readonly request: SplitRequest | undefined;
}

interface Running {
  readonly task: Task;
  readonly scan: SplitScan;
  cancel: () => void;
}

const HALVE_REQUESTS_MAX = 1024;
/** Below this estimate a region is counted once: it may lie in the memtable, which no estimate sees. */
const ESTIMATE_BYTES_MIN = 4 * MIB;

/**
 * A region that is mostly dead may grow to so many times the limits. GC will shrink it, whereas a split lasts: one
 * amid the finished jobs of a queue would give each later commit of that queue two phases.
 */
const DEAD_GROWTH = 4;

function forMostlyDead(options: SplitOptions): SplitOptions {
  return {
    regionSplitSizeBytes: DEAD_GROWTH * options.regionSplitSizeBytes,
    regionMaxSizeBytes: DEAD_GROWTH * options.regionMaxSizeBytes,
    regionSplitKeys: DEAD_GROWTH * options.regionSplitKeys,
    regionMaxKeys: DEAD_GROWTH * options.regionMaxKeys,
    batchSplitLimit: options.batchSplitLimit,
  };
}

/** Returns the limits by which a region is halved once it has `maxBytes`, however many keys it has. */
function halvingAt(maxBytes: number, { batchSplitLimit }: SplitOptions): SplitOptions {
  return {
    regionSplitSizeBytes: Math.ceil(maxBytes / 2),
    regionMaxSizeBytes: maxBytes,
    regionSplitKeys: Number.MAX_SAFE_INTEGER,
    regionMaxKeys: Number.MAX_SAFE_INTEGER,
    batchSplitLimit,
  };
}

/** Returns the best guess of a region's sizes; undefined if the region must be counted. */
function bestGuess({ basis, counted }: Task, estimate: Estimate): Estimate | undefined {
  if (estimate.isExact) return estimate;
  // The engine's estimate includes deleted entries until they are compacted.
  if (basis === "counted") return { ...counted, isExact: false };
  if (basis === "outdated" || estimate.sizeBytes < ESTIMATE_BYTES_MIN) return undefined;
  const sizeBytes = Math.max(estimate.sizeBytes, counted.sizeBytes);
  return { sizeBytes, keys: Math.max(estimate.keys, counted.keys), isExact: false };
}

export class SplitCheckWorker {
  /** Checks without a scan, with a scan, and scans that found split keys. */
  readonly counts = { ignored: 0, all: 0, success: 0 };
  private readonly options: SplitOptions;
  private readonly deps: SplitCheckDeps;
  private queue: Task[] = [];
  private halveRequests = 0;
  private isStopped = false;
  private running: Running | undefined;

  constructor(options: SplitOptions, deps: SplitCheckDeps) {
    this.options = options;
    this.deps = deps;
  }

  /** Checks whether the region should be split; answers with "splitCheckDone". */
  check(region: Region, counted: Approximate, basis: SizeBasis = "estimated", isMostlyDead = false): void {
    // One write of `ctl` must not change the sizes of TiDB's tables.
    const openBytes = isTidbBoundary(region.startKey) ? 0 : (this.deps.openMaxBytes?.() ?? 0);
    const usual = isMostlyDead ? forMostlyDead(this.options) : this.options;
    const options = openBytes > 0 ? halvingAt(openBytes, usual) : usual;
    this.enqueue({ region, counted, basis, options, request: undefined });
  }

  /**
   * Finds the region's middle key and resubmits the request with it; refuses the request if there
   * is none.
   */
  halve(region: Region, request: SplitRequest, counted: Approximate = { sizeBytes: 0, keys: 0 }): void {
    // PD repeats its order every few seconds, and a scan can take much longer.
    const isHalved = (task: Task | undefined): boolean => task?.request !== undefined && task.region === region;
    if (request.reason === "pd" && [this.running?.task, ...this.queue].some(isHalved)) {
      request.done(err(refusal(`region ${region.id} is being halved`)));
      return;
    }
    if (this.halveRequests >= HALVE_REQUESTS_MAX) {
      request.done(err(serverIsBusy("too many regions wait to be halved")));
      return;
    }
    this.halveRequests++;
    this.enqueue({ region, counted, basis: "outdated", options: this.options, request });
  }

  /** Cancels all checks and answers the waiting requests. */
  stop(): void {
    this.isStopped = true;
    const tasks = this.queue;
    this.queue = [];
    if (this.running !== undefined) {
      const { cancel, scan, task } = this.running;
      cancel();
      scan.close();
      this.running = undefined;
      tasks.unshift(task);
    }
    for (const { request } of tasks) request?.done(err(CLOSING));
    this.halveRequests = 0;
  }

  private enqueue(task: Task): void {
    // Peers still tick while the store stops, but its engine is about to close.
    if (this.isStopped) {
      task.request?.done(err(CLOSING));
      return;
    }
    this.queue.push(task);
    if (this.running === undefined && this.queue.length === 1) this.startSoon();
  }

  private startSoon(): void {
    this.deps.scheduler.schedule("split_check", () => this.start());
  }

  private start(): void {
    if (this.running !== undefined) return;
    const task = this.queue.shift();
    if (task === undefined) return;
    const { engine, scheduler } = this.deps;
    const { region, request } = task;
    const snapshot = engine.snapshotForSamples?.() ?? engine.snapshot();
    const scan = new SplitScan(snapshot, region, request === undefined ? "size" : "half", task.options);
    const read = (): Sample[] | undefined => (request === undefined ? samplesOf(snapshot, region) : undefined);
    const use = (samples: Sample[] | undefined): void => {
      if (samples === undefined) this.onHalving(running);
      else estimateBy(engine, samples, (estimate) => this.onGuessed(running, bestGuess(task, estimate)));
    };
    const step = { snapshot, read, use, ahead: () => SAMPLE.items };
    const running = { task, scan, cancel: scheduler.scheduleRead("split_check", step) };
    this.running = running;
  }

  private onHalving(running: Running): void {
    const { counted, options } = running.task;
    this.counts.all++;
    this.splitByFiles(running, counted, (bytes) => ({
      ...halvingAt(Math.min(bytes, counted.sizeBytes), options),
      batchSplitLimit: 1,
    }));
  }

  private onGuessed(running: Running, known: Estimate | undefined): void {
    if (this.isStopped) return;
    const { regionMaxSizeBytes, regionMaxKeys } = running.task.options;
    const isSmall = known !== undefined && known.sizeBytes < regionMaxSizeBytes && known.keys < regionMaxKeys;
    this.counts[isSmall ? "ignored" : "all"]++;
    if (isSmall) this.finish(running, { ...known, splitKeys: [] });
    else if (known === undefined) this.scanOn(running);
    else this.splitByFiles(running, known, () => running.task.options);
  }

  /** Scans the region after all if its files are no good measure of the `known` size. */
  private splitByFiles(running: Running, known: Approximate, limitsOf: (storedBytes: number) => SplitOptions): void {
    const { endKey, startKey } = running.task.region;
    const range = dataRange(startKey, endKey);
    this.measure(range, (bytes) => {
      const search = new FileSplit(range, bytes, known.sizeBytes, limitsOf(bytes));
      if (search.isDone) this.scanOn(running);
      else this.searchOn(running, search, { ...known, isExact: false });
    });
  }

  private measure(range: KeyRange, use: (bytes: number) => void): void {
    sizeInFiles(this.deps.engine, range, (bytes) => {
      if (!this.isStopped) use(bytes);
    });
  }

  private searchOn(running: Running, search: FileSplit, known: Estimate): void {
    const { scheduler } = this.deps;
    if (!search.isDone) {
      running.cancel = scheduler.schedule("split_check", () =>
        this.measure(search.probe, (bytes) => {
          search.step(bytes);
          this.searchOn(running, search, known);
        }),
      );
      return;
    }
    const { snapshot } = running.scan;
    running.cancel = scheduler.scheduleRead("split_check", {
      snapshot,
      read: () => search.splitKeys(snapshot),
      ahead: () => 1,
      use: (splitKeys) =>
        splitKeys.length === 0 ? this.scanOn(running) : this.onScanned(running, { ...known, splitKeys }),
    });
  }

  private scanOn(running: Running): void {
    const { scan } = running;
    running.cancel = this.deps.scheduler.scheduleRead("split_check", {
      snapshot: scan.snapshot,
      read: (portion) => scan.read(portion),
      use: (pages) => (scan.step(pages) ? this.onScanned(running) : this.scanOn(running)),
    });
  }

  private onScanned(running: Running, result = running.scan.result()): void {
    if (result.splitKeys.length > 0) this.counts.success++;
    this.finish(running, { ...result, isExact: result.splitKeys.length === 0 });
  }

  private finish({ scan, task: { region, request } }: Running, found: ScanResult & Estimate): void {
    scan.close();
    this.running = undefined;
    const { splitKeys } = found;
    if (this.queue.length > 0) this.startSoon();
    const regionId = region.id;
    if (request === undefined) {
      const result = { version: region.version, ...found };
      this.deps.notify(regionId, { kind: "splitCheckDone", result });
      return;
    }
    this.halveRequests--;
    if (splitKeys.length === 0) {
      request.done(err(refusal(`region ${region.id} is too small to be halved`)));
      return;
    }
    this.deps.notify(regionId, { kind: "splitRegion", request: { ...request, splitKeys } });
  }
}

/** Registers the metrics. */
export function bindSplitCheckMetrics(registry: MetricsRegistry, worker: SplitCheckWorker): void {
  new Scrape(registry, () => worker.counts).total(
    "tikv_raftstore_check_split_total{type}",
    "Split checks: skipped for their size (ignored), scanned (all), split keys found (success).",
    ({ all, ignored, success }) => ({ ignored, all, success }),
  );
}
