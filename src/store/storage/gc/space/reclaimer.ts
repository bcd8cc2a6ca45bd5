/**
 * Gives the space of deleted data back. RocksDB compacts only when writes fill its levels, so without
 * this a store that is emptied and left alone would keep its size for ever. Each round brings the survey
 * of the table files up to date and then does at most one thing: a compaction (plan.ts), a pass over raw
 * leftovers, or a flush that frees the write-ahead log.
 *
 * It waits until writes and deletes have ended for some rounds, so that it does not rewrite a file of
 * which more is about to die. On a busy store RocksDB rewrites the young files by itself. So there a
 * round looks only at files that have stayed, asks more of a compaction, and is followed by a longer
 * rest. A settled store with nothing to do has only rare rounds, until data is written again.
 * Source of the config key: tikv raftstore/store/worker/compact.rs, which counts tombstones instead.
 */
import {
  type Clock,
  type Logger,
  type MetricsRegistry,
  MIB,
  MINUTE_MS,
  reportedElsewhere,
  rethrowAssertion,
  type Timers,
} from "../../../../base/index.js";
import type { Engine, TableFiles, TableSample } from "../../../../engine/index.js";
import type { JobScheduler } from "../../../jobs/index.js";
import type { RegionRouter } from "../../../raftstore/index.js";
import { GarbageWatch } from "./garbage_watch.js";
import { effortOf, planCompaction, roomFor } from "./plan.js";
import type { RawLeftovers } from "./raw_leftovers.js";
import { sumByRegion } from "./regions.js";
import { TableSurvey } from "./survey.js";

/** How much a round may ask of the store. Guesses; watch rutile_space_reclaim_total. */
interface Pace {
  /** How long a file must have existed, and then been wasteful, before it is compacted. */
  readonly patienceMs: number;
  readonly readPerFreedMax: number;
  /** The rest after a round is this many times as long as the round. */
  readonly restPerWork: number;
  /** The same for the time between two surveys of all files. */
  readonly restPerSurvey: number;
}

const IDLE: Pace = { patienceMs: 0, readPerFreedMax: 16, restPerWork: 1, restPerSurvey: 10 };
const BUSY: Pace = {
  patienceMs: 2 * MINUTE_MS,
  readPerFreedMax: 4,
  restPerWork: 10,
  restPerSurvey: 100,
};
/** A store is idle while it writes less than this, bytes a second. */
const IDLE_FLOW_MAX = 64 * 1024;
/** Intervals without many writes, and without new dead data, after which a store counts as settled. */
const SETTLE_INTERVALS = 5;
/** Intervals between the rounds of a settled store. They notice expired raw entries, and room on the disk. */
const REST_INTERVALS = 12;
const NEW_DEAD_BYTES_MIN = MIB;
const FLUSH_BYTES_MIN = 8 * MIB;
/** A flush involves the first file of each level, with the bundled engine. */
const FLUSH_SPAN = { first: Uint8Array.of(0), last: Uint8Array.of(1) };

export interface ReclaimerDeps {
  readonly engine: Pick<Engine, "observeWrites" | "snapshot" | "snapshotForSamples" | "stats">;
  readonly tables: TableFiles;
  readonly router: Pick<RegionRouter, "delegates" | "send">;
  readonly leftovers: Pick<RawLeftovers, "hiddenFrom" | "remove" | "stop">;
  /** Returns the free bytes of the disk. */
  readonly roomBytes: () => number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly scheduler: JobScheduler;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
}

export class SpaceReclaimer {
  private readonly survey: TableSurvey;
  private readonly count: (action: "compaction" | "raw_pass" | "flush") => void;
  private cancelTimer = (): void => {};
  private stopped = false;
  private pass: Promise<unknown> = Promise.resolve();
  /** The engine's written bytes at the end of the last round, and that time. */
  private lastRound: { readonly written: number; readonly atMs: number };
  private readonly garbage = new GarbageWatch(() => this.endRest());
  private readonly stopObserving: () => void;
  private surveyDueMs = 0;
  private settledAtMs = 0;
  /** After a pass over raw leftovers, the survey is out of date until it is refreshed. */
  private passAwaitsSurvey = false;
  private passDueMs = 0;
  private isResting = false;

  constructor(
    /** The time between two rounds that find nothing to do, ms. */
    private readonly intervalMs: number,
    private readonly deps: ReclaimerDeps,
  ) {
    const { clock, leftovers, metrics } = deps;
    this.lastRound = { written: 0, atMs: clock.monotonicMs() };
    this.stopObserving = deps.engine.observeWrites(this.garbage);
    this.survey = new TableSurvey({
      ...deps,
      hiddenFrom: (...stored) => leftovers.hiddenFrom(...stored),
      onDead: (samples) => this.tellRegions(samples),
    });
    const actions = metrics.counter({
      name: "rutile_space_reclaim_total",
      help: "Compactions, passes over expired raw data, and flushes that were started to free space.",
      labelNames: ["action"],
    });
    this.count = (action) => actions.inc(1, { action });
    const dead = metrics.gauge({
      name: "rutile_space_dead_bytes",
      help: "Estimated bytes of deleted and overwritten entries in the table files.",
    });
    metrics.onCollect(() => dead.set(this.survey.deadBytes));
  }

  /** Runs rounds until `stop`. */
  start(): void {
    this.schedule(this.intervalMs);
  }

  /**
   * Resolves when nothing more will be read or proposed. A compaction may still run: closing the
   * engine ends it.
   */
  async stop(): Promise<void> {
    this.stopped = true;
    this.stopObserving();
    this.cancelTimer();
    await Promise.all([this.survey.stop(), this.deps.leftovers.stop()]);
    await this.pass.catch(reportedElsewhere);
  }

  /** Runs one round. Resolves to the time until the next one, ms. */
  async round(): Promise<number> {
    const { clock, engine } = this.deps;
    const startMs = clock.monotonicMs();
    const { bytesWritten, pressure, snapshotsOpen } = engine.stats();
    const seconds = Math.max(this.intervalMs, startMs - this.lastRound.atMs) / 1000;
    const isQuiet = bytesWritten - this.lastRound.written <= IDLE_FLOW_MAX * seconds;
    if (!isQuiet) this.unsettle();
    const isBehind = pressure.immutableMemtables + pressure.pendingCompactionBytes > 0;
    this.lastRound = { written: bytesWritten, atMs: startMs };
    if (isBehind) return this.intervalMs;
    const refreshMs = await this.updateSurvey(isQuiet ? IDLE : BUSY);
    // A compaction keeps the entries that an open snapshot sees.
    const pace = startMs >= this.settledAtMs && snapshotsOpen === 0 ? IDLE : BUSY;
    const acted = !this.stopped && (await this.act(pace));
    const { restPerWork } = isQuiet ? IDLE : BUSY;
    this.isResting = !acted && pace === IDLE && this.garbage.isClear && !this.passAwaitsSurvey;
    const restMs = (clock.monotonicMs() - startMs - refreshMs) * restPerWork;
    return acted && pace === IDLE ? restMs : Math.max(this.intervalMs, restMs);
  }

  private unsettle(): void {
    this.settledAtMs = this.deps.clock.monotonicMs() + SETTLE_INTERVALS * this.intervalMs;
  }

  private schedule(delayMs: number): void {
    if (this.stopped) return;
    const { timers } = this.deps;
    this.cancelTimer();
    if (this.isResting) this.cancelTimer = timers.after(REST_INTERVALS * this.intervalMs, this.run, "poll");
    else this.cancelTimer = timers.after(delayMs, this.run);
  }

  private endRest(): void {
    if (!this.isResting) return;
    this.isResting = false;
    // The rest must not dilute the flow that the next round measures.
    this.lastRound = { ...this.lastRound, atMs: this.deps.clock.monotonicMs() };
    this.schedule(this.intervalMs);
  }

  private readonly run = (): void => {
    this.isResting = false;
    this.round().then(
      (restMs) => this.schedule(restMs),
      (error: unknown) => {
        rethrowAssertion(error);
        if (!this.stopped) this.deps.logger.error("space was not reclaimed", {}, error);
        this.schedule(Math.max(this.intervalMs, BUSY.patienceMs));
      },
    );
  };

  /** Resolves to the time spent on files that were known already, which has a rest of its own. */
  private async updateSurvey(pace: Pace): Promise<number> {
    const { clock } = this.deps;
    const startMs = clock.monotonicMs();
    let refreshMs = 0;
    if (startMs >= this.surveyDueMs && (this.garbage.take() || this.passAwaitsSurvey)) {
      this.passAwaitsSurvey = false;
      const { deadBytes } = this.survey;
      await this.survey.refresh(startMs);
      if (this.survey.deadBytes - deadBytes >= NEW_DEAD_BYTES_MIN) this.unsettle();
      refreshMs = clock.monotonicMs() - startMs;
      this.surveyDueMs = startMs + refreshMs * (1 + pace.restPerSurvey);
    }
    if (!this.stopped) await this.survey.addNew(startMs, startMs - pace.patienceMs);
    return refreshMs;
  }

  /** Does the most useful thing, if any; resolves to whether the next round may find more. */
  private async act(pace: Pace): Promise<boolean> {
    const { clock, logger, tables } = this.deps;
    const judged = this.survey.judged(clock.monotonicMs() - pace.patienceMs);
    const memtableBytes = tables.memtableBytes();
    const roomBytes = this.deps.roomBytes();
    const plan = planCompaction(judged, memtableBytes, { roomBytes, ...pace });
    if (plan !== undefined) {
      this.count("compaction");
      const fields = { read_bytes: plan.readBytes, dead_bytes: Math.round(plan.freedBytes) };
      logger.info("compaction of deleted data starts", fields);
      await tables.compact(plan.span, false);
      this.survey.onCompacted(plan.table.file);
      return true;
    }
    if (await this.removeLeftovers()) return false;
    if (this.stopped || pace !== IDLE || memtableBytes < FLUSH_BYTES_MIN) return false;
    const effort = effortOf(judged, FLUSH_SPAN, memtableBytes);
    const pays = effort.readBytes <= memtableBytes * pace.readPerFreedMax;
    if (!pays || roomFor(effort) > roomBytes) return false;
    this.count("flush");
    await tables.flush();
    return true;
  }

  private async removeLeftovers(): Promise<boolean> {
    const { clock, engine, leftovers } = this.deps;
    if (this.passAwaitsSurvey || clock.monotonicMs() < this.passDueMs) return false;
    const written = engine.stats().bytesWritten;
    const pass = leftovers.remove(this.survey);
    this.pass = pass;
    if (!(await pass)) return false;
    this.count("raw_pass");
    if (this.stopped) return true;
    // A pass that could remove nothing, on a full disk for example, is not repeated at once.
    if (engine.stats().bytesWritten === written) this.passDueMs = clock.monotonicMs() + BUSY.patienceMs;
    else this.passAwaitsSurvey = true;
    return true;
  }

  /** Dead values show deletes whose size nobody knew, such as a few large ones among many small. */
  private tellRegions(samples: readonly TableSample[]): void {
    const { router } = this.deps;
    for (const [{ regionId }, bytes] of sumByRegion(router.delegates(), samples, "rawBytes")) {
      router.send(regionId, { kind: "deleted", deleted: { bytes } });
    }
  }
}
