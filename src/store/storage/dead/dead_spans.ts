/**
 * The dead spans of a store as scans see them, and the choice of what to survey. That works like a sampling
 * profiler: whenever scans have taken a certain time, the last one is surveyed. So the chance of a range is its
 * share of the cost, and nothing is kept for each range. A write that deletes many keys is surveyed at once, because
 * all scans that begin before that survey ends would each pass those keys. Hot path.
 */
import {
  type Clock,
  equalBytes,
  KIB,
  type MetricsRegistry,
  nextKey,
  reportedElsewhere,
  TikvError,
} from "../../../base/index.js";
import { type CfName, type Engine, type Iter, type IterOptions, Miss, type Snapshot } from "../../../engine/index.js";
import { TS_MAX } from "../../../format/codec/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import type { RawFormat } from "../../raw/index.js";
import { DELETES_MIN, manyDeletesIn } from "./deletions.js";
import { SkippingIter } from "./iter.js";
import { before, isEmpty } from "./span.js";
import type { SpanLimits } from "./span_list.js";
import { GapSurvey, type ScanProgress, type SurveyPlan } from "./survey.js";
import { type ScanScope, SpanTable } from "./table.js";

export interface DeadSpanOptions extends SpanLimits {
  /** The time of scans between two surveys, ms. */
  readonly sampleMs: number;
}

export const DEAD_SPAN_DEFAULTS: DeadSpanOptions = { spansMax: 8192, weightMin: 64, sampleMs: 4 };

export interface DeadSpanDeps {
  readonly engine: Pick<Engine, "observeWrites" | "snapshot">;
  readonly format: RawFormat;
  readonly clock: Clock;
  readonly scheduler: Pick<JobScheduler, "step">;
  readonly metrics: MetricsRegistry;
}

/** A scan that wants only the keys that are alive at its time. */
export type LiveScan = Pick<ScanScope, "reverse" | "time">;

/** What a read does in place of its next step: it waits, or begins again on a new snapshot. */
export type Shortcut<Wait> = Wait | "restart" | undefined;

/** Most surveys look only at the head. Every fourth also looks behind jobs that are stuck there. */
const HEAD_KEYS = 2;
const DEEP_KEYS = 32;
const DEEP_EVERY = 4;
/** After a survey, none begins for so many times its duration. A finding by time alone may be chance. */
const REST_PER_WORK = { nothing: 100, timed: 2, counted: 0 };
const REST_MAX_MS = 250;
/** After a long history was found, so many surveys follow without a rest: other queues are likely to have one. */
const EAGER_SURVEYS = 16;
const LONG_HISTORY_ENTRIES = 1024;
/** A scan counts as in a long gap after so many steps without a row. Waits for versions and values are fewer. */
const EMPTY_STEPS_MIN = 5;
/** A scan that has found more than this goes on by itself: a new start would repeat useful work. */
const REPEATED_BYTES_MAX = 16 * KIB;
/** Writes that wait for their survey. Further ones are left to the scans that meet their keys. */
const DELETIONS_MAX = 256;
/**
 * The first live key is where the next write of a range delete goes on, so their spans touch. Short gaps are left to
 * the range cache: a span among live rows cuts their scans in two, and the loads of their pages too.
 */
const AFTER_DELETES: SurveyPlan = { liveKeys: 1, weightMin: DELETES_MIN, isAfterBulkDelete: true };

export class DeadSpans {
  private readonly table: SpanTable;
  private readonly stopObserving: () => void;
  private readonly deletions: ScanScope[] = [];
  private unsampledMs = 0;
  private restUntilMs = Number.NEGATIVE_INFINITY;
  private surveys = 0;
  private eagerUntil = 0;
  private _surveying: Promise<void> | undefined;
  /** The survey under way, and its step. */
  private current: { readonly survey: GapSurvey; readonly step: Promise<unknown> } | undefined;
  private isStopped = false;

  constructor(
    private readonly options: DeadSpanOptions,
    private readonly deps: DeadSpanDeps,
  ) {
    this.table = new SpanTable(deps.format, options);
    let deleted: ScanScope | undefined;
    this.stopObserving = deps.engine.observeWrites({
      beforeWrite: (records) => {
        this.table.beforeWrite(records);
        deleted = manyDeletesIn(records, this.table.txn);
      },
      afterWrite: () => {
        this.table.afterWrite();
        if (deleted === undefined || this.deletions.length === DELETIONS_MAX) return;
        this.deletions.push(deleted);
        this.surveyDeletions();
      },
    });
    const spans = deps.metrics.gauge({
      name: "rutile_dead_spans",
      help: "Ranges of deleted and expired keys that scans pass in one step.",
    });
    deps.metrics.onCollect(() => spans.set(this.table.count));
  }

  /** Resolves when the survey under way has ended. */
  get surveying(): Promise<void> | undefined {
    return this._surveying;
  }

  /** Returns the view for a snapshot that is taken in this turn. */
  view(): DeadView {
    return {
      spans: this,
      findings: this.table.findings,
      countedMs: undefined,
      scan: undefined,
      foundBytes: 0,
      emptySteps: 0,
    };
  }

  /** Opens the iterator of a transactional scan of CF write, or of a raw scan of CF default. */
  open(
    snapshot: Snapshot,
    view: DeadView,
    cf: CfName,
    asked: IterOptions,
    { reverse, time }: LiveScan,
  ): { readonly iter: Iter; readonly onClose: () => void } {
    const list = cf === "write" ? this.table.txn : this.table.raw;
    // A raw scan of API V2 wants the newest version of each key.
    const options = cf === "default" && list.rules.isVersioned ? { ...asked, visibleAt: TS_MAX } : asked;
    const range = { start: options.lower, end: options.upper };
    view.countedMs ??= this.deps.clock.monotonicMs();
    const { scan: last } = view;
    const bound = reverse ? "start" : "end";
    // A scan opens another iterator after each wait for the disk. One with another far bound has come to a new range.
    const whole = last !== undefined && equalBytes(last.range[bound], range[bound]) ? last.whole : range;
    const scan = { list, range, reverse, time, whole };
    view.scan = scan;
    const iter =
      this.isStopped || list.first(range, reverse) === undefined
        ? snapshot.iterate(cf, options)
        : new SkippingIter(snapshot, list, { findings: view.findings, time }, options);
    return { iter, onClose: () => this.sample(scan, view) };
  }

  /**
   * Is asked before each step of a read. A snapshot gains no span, so scans that begin together would each read a
   * whole gap beside its survey. Instead they wait for the survey, and begin again on a snapshot that has its span.
   */
  shortcut(view: DeadView, foundBytes: number): Shortcut<Miss> {
    view.emptySteps = foundBytes === view.foundBytes ? view.emptySteps + 1 : 0;
    view.foundBytes = foundBytes;
    const { findings, scan } = view;
    if (scan === undefined || view.emptySteps < EMPTY_STEPS_MIN || foundBytes > REPEATED_BYTES_MAX) return undefined;
    if (this.current?.survey.isReadingFor(scan)) return new Miss(() => this.untilSurveyed(scan));
    const span = scan.list.first(scan.range, scan.reverse);
    const isHere = span !== undefined && isEmpty(before(scan.range, span, scan.reverse));
    const isGain = isHere && span.findings > findings && span.time <= scan.time && span.weight >= LONG_HISTORY_ENTRIES;
    return isGain ? "restart" : undefined;
  }

  private async untilSurveyed(scan: ScanProgress): Promise<void> {
    // `survey` awaits each step first, so `current` has moved on when this loop resumes. It takes the error too.
    while (this.current?.survey.isReadingFor(scan)) await this.current.step.catch(reportedElsewhere);
  }

  /** Resolves when no survey holds a snapshot. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this._surveying;
    this.stopObserving();
  }

  private sample(scope: ScanScope, view: DeadView): void {
    const nowMs = this.deps.clock.monotonicMs();
    const tookMs = nowMs - (view.countedMs ?? nowMs);
    view.countedMs = nowMs;
    if (this._surveying !== undefined || this.isStopped || nowMs < this.restUntilMs) return;
    this.unsampledMs += tookMs;
    if (this.unsampledMs < this.options.sampleMs) return;
    this.unsampledMs = 0;
    const liveKeys = this.surveys++ % DEEP_EVERY === 0 ? DEEP_KEYS : HEAD_KEYS;
    this.begin(scope, { liveKeys, weightMin: this.options.weightMin, isAfterBulkDelete: false });
  }

  private surveyDeletions(): void {
    const { deletions } = this;
    while (this._surveying === undefined && !this.isStopped && deletions.length > 0) {
      // With the time of the newest, one survey passes the keys of all writes that wait, and so catches up.
      const { time } = deletions.reduce((a, b) => (a.time > b.time ? a : b));
      const { list, range, reverse } = deletions.shift() as ScanScope;
      const isPassed = list.first({ start: range.start, end: nextKey(range.start) }, false) !== undefined;
      if (!isPassed) this.begin({ list, range, reverse, time }, AFTER_DELETES);
    }
  }

  private begin(scope: ScanScope, plan: SurveyPlan): void {
    this._surveying = this.survey(scope, plan).finally(() => {
      this._surveying = undefined;
      this.surveyDeletions();
    });
  }

  private async survey(scope: ScanScope, plan: SurveyPlan): Promise<void> {
    const { clock, engine, scheduler } = this.deps;
    const survey = new GapSurvey({ clock, engine, table: this.table }, scope, plan);
    try {
      while (!survey.isDone && !this.isStopped) {
        this.current = { survey, step: scheduler.step("dead_spans", () => survey.step()) };
        await this.current.step;
      }
    } catch (error) {
      // No snapshot is free, or data is damaged. Scans that meet the same report it.
      if (!(error instanceof TikvError)) throw error;
    } finally {
      this.current = undefined;
    }
    if (survey.deadEntries >= LONG_HISTORY_ENTRIES) this.eagerUntil = this.surveys + EAGER_SURVEYS;
    if (this.surveys < this.eagerUntil) return;
    const restMs = Math.min((REST_PER_WORK[survey.found] * survey.spentUs) / 1000, REST_MAX_MS);
    this.restUntilMs = clock.monotonicMs() + restMs;
  }
}

/** The dead spans that were found before a snapshot was taken. */
export interface DeadView {
  readonly findings: number;
  readonly spans: DeadSpans;
  /** Up to when the time of its scans is counted. A scan may close its iterator while it waits for the disk. */
  countedMs: number | undefined;
  scan: ScanProgress | undefined;
  /** What its read has found, and the steps that it has taken since the last of that. */
  foundBytes: number;
  emptySteps: number;
}
