/**
 * Drives an unsafe recovery: collects the reports of a step, hands out the next, and keeps a journal
 * for people. It saves nothing but the end of the failed stores. Not here: the rules (../recovery).
 */
import { type Clock, EMPTY_BYTES, type Logger, toHex } from "../../base/index.js";
import type { RecoveryPlan, RecoveryReport } from "../../format/region/index.js";
import { type BasicCluster, isDisconnected, isRemoved } from "../core/index.js";
import {
  idsFor,
  NO_ORDERS,
  nextStep,
  type Orders,
  ordersOf,
  type Rescue,
  rescuesOf,
  type Step,
  type Survey,
  Surveyor,
} from "../recovery/index.js";
import type { IdService } from "./id.js";

export interface RecoveryRequest {
  /** Undefined: all stores that are disconnected. */
  readonly failedIds: readonly number[] | undefined;
  readonly timeoutMs: number;
  /** Ends once it is known what would be lost. */
  readonly isDryRun: boolean;
}

/** An entry of the journal. */
export interface Stage {
  readonly info: string;
  readonly timeMs: number;
  readonly details: readonly string[];
}

export interface RecoveryDeps {
  readonly basic: BasicCluster;
  readonly ids: IdService;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Ends or resumes scheduling: reports add up only while replicas stay where they are. */
  halt(isHalted: boolean): void;
  /** Resolves when the store can never register again. */
  bury(storeId: number): Promise<unknown>;
  /** Awaited before a range goes on that may lack acknowledged writes. `id` is new each time. */
  readonly onLoss?: ((id: string) => Promise<void>) | undefined;
}

interface Run {
  readonly failedIds: readonly number[];
  readonly liveIds: readonly number[];
  readonly isDryRun: boolean;
  readonly endsMs: number;
  readonly surveyor: Surveyor;
  readonly reports: Map<number, RecoveryReport>;
  orders: ReadonlyMap<number, Orders>;
  undecided: readonly number[];
  /** What the last survey found lost, as text; undefined if it was not complete. */
  found: string | undefined;
  hasBegun: boolean;
}

/** Further steps are not listed; the end always is. */
const STAGES_MAX = 100;

function lossesOf(rescues: readonly Rescue[]): string[] {
  return rescues.flatMap(({ from, spans }) =>
    spans.map(({ endKey, startKey }) => {
      const keys = `keys ["${toHex(startKey)}", "${toHex(endKey)}")`;
      if (from === undefined) return `${keys}: ALL DATA IS LOST, no replica is left`;
      const { region, storeId } = from;
      const loss = "writes that only failed stores had are lost";
      return `${keys}: region ${region.id} continues from store ${storeId}; ${loss}`;
    }),
  );
}

export class UnsafeRecovery {
  /** Of the current or the last recovery. */
  journal: Stage[] = [];
  private run: Run | undefined;
  private step = 0;

  constructor(private readonly deps: RecoveryDeps) {}

  get isRunning(): boolean {
    return this.run !== undefined;
  }

  /** Returns why it is refused, if it is. */
  start({ failedIds: named, isDryRun, timeoutMs }: RecoveryRequest): string | undefined {
    if (this.isRunning) return "unsafe recovery is running";
    const { basic, clock } = this.deps;
    const ids = basic.getStores().flatMap(({ meta }) => (isRemoved(meta) ? [] : [meta.id]));
    const failedIds = named ?? ids.filter((id) => this.isAway(id));
    const liveIds = ids.filter((id) => !failedIds.includes(id));
    const wrong = this.checkFailed(failedIds) ?? this.checkLive(liveIds);
    if (wrong !== undefined) return wrong;
    if (liveIds.length === 0) return "no store is left: start a new one first";
    this.run = {
      ...{ failedIds, liveIds, isDryRun, endsMs: clock.monotonicMs() + timeoutMs },
      ...{ surveyor: new Surveyor(), reports: new Map(), orders: new Map(), undecided: [] },
      ...{ found: undefined, hasBegun: false },
    };
    // Stores must not take a step of this run for one of an earlier PD.
    this.step = Math.max(this.step + 1, Math.floor(clock.nowMs()));
    this.journal = [];
    this.deps.halt(true);
    this.note("Unsafe recovery enters collect report stage", [`failed stores ${failedIds.join(", ")}`]);
    return undefined;
  }

  /** Ends a recovery whose time is up, or that waits for a store which has failed too. */
  tick(): void {
    const { run } = this;
    if (run === undefined) return;
    const wrong = this.checkLive(run.liveIds);
    if (wrong !== undefined) this.end(`Unsafe recovery failed: ${wrong}`);
    if (wrong !== undefined || this.deps.clock.monotonicMs() < run.endsMs) return;
    const missing = run.liveIds.filter((id) => !run.reports.has(id));
    this.end("Unsafe recovery failed: exceeds timeout; it can be started again", [
      `stores that have not reported: ${missing.join(", ") || "none"}`,
      `regions that may still recover without help: ${run.undecided.join(", ") || "none"}`,
    ]);
  }

  /** Takes the report of a store; returns its plan, or undefined if it has no part in a recovery. */
  async onReport(report: RecoveryReport): Promise<RecoveryPlan | undefined> {
    const { run } = this;
    const { step, storeId } = report;
    if (run?.liveIds.includes(storeId) !== true) return undefined;
    if (step === this.step && !run.reports.has(storeId)) {
      run.reports.set(storeId, report);
      if (run.reports.size === run.liveIds.length) await this.advance(run);
    }
    if (this.run !== run) return undefined;
    // A store that restarts after its report must not act behind the back of the next survey.
    const orders = run.reports.has(storeId) ? undefined : run.orders.get(storeId);
    return { step: this.step, ...(orders ?? NO_ORDERS) };
  }

  private async advance(run: Run): Promise<void> {
    const survey = run.surveyor.survey([...run.reports.values()], this.deps.clock.monotonicMs());
    const losses = lossesOf(rescuesOf(survey));
    const before = run.found;
    run.undecided = survey.undecided;
    run.found = survey.undecided.length === 0 ? losses.join() : undefined;
    // Stores report at different times. What two surveys in a row find is no effect of that.
    const isSure = run.found !== undefined && run.found === before;
    if (isSure && !run.hasBegun) await this.begin(run, losses);
    run.orders = isSure && this.run === run ? await this.order(run, survey) : new Map();
    if (this.run !== run) return;
    run.reports.clear();
    this.step++;
  }

  /** Says what is lost, then takes the first step that cannot be undone. */
  private async begin(run: Run, losses: readonly string[]): Promise<void> {
    const wrong = this.checkFailed(run.failedIds);
    if (wrong !== undefined) return this.end(`Unsafe recovery failed: ${wrong}`);
    this.note(`${losses.length} ranges have lost their majority`, losses);
    if (run.isDryRun) return this.end("Unsafe recovery Finished: a dry run, nothing is changed");
    run.hasBegun = true;
    const noted = losses.length > 0 && this.deps.onLoss?.(`recovery-${this.step}`);
    await Promise.all([noted, ...run.failedIds.map((id) => this.deps.bury(id))]);
  }

  private async order(run: Run, survey: Survey): Promise<Run["orders"]> {
    const { basic, ids } = this.deps;
    const step = nextStep(survey);
    if (step.kind === "done") this.end("Unsafe recovery Finished");
    else if (this.journal.length < STAGES_MAX) this.noteStep(step);
    const lastId = idsFor(step) === 0 ? 0 : await ids.alloc(idsFor(step));
    if (lastId === undefined) return new Map();
    let knownVersion = 0;
    basic.tree.scan(EMPTY_BYTES, EMPTY_BYTES, ({ meta }) => {
      knownVersion = Math.max(knownVersion, meta.version);
      return true;
    });
    return ordersOf(step, survey, { storeIds: run.liveIds, lastId, knownVersion });
  }

  private noteStep(step: Exclude<Step, { readonly kind: "done" }>): void {
    const details = step.kind === "rescue" ? lossesOf(step.rescues) : [`${step.replicas.length} replicas`];
    this.note(`Unsafe recovery enters ${step.kind} stage`, details);
  }

  private checkFailed(failedIds: readonly number[]): string | undefined {
    const unknown = failedIds.find((id) => this.deps.basic.getStore(id) === undefined);
    if (unknown !== undefined) {
      return (
        `store ${unknown} doesn't exist. If it joined after the copy that PD runs on was made, ` +
        "leave it out and never start it again: replicas on unknown stores count as failed"
      );
    }
    const alive = failedIds.find((id) => !this.isAway(id));
    if (alive === undefined) return undefined;
    return `store ${alive} is up and connected: a store has failed after 20 s without a heartbeat`;
  }

  private checkLive(liveIds: readonly number[]): string | undefined {
    const silent = liveIds.find((id) => this.isAway(id));
    if (silent === undefined) return undefined;
    return `store ${silent} is disconnected too: start it, or name it as failed`;
  }

  private isAway(id: number): boolean {
    const store = this.deps.basic.getStore(id);
    return store === undefined || isRemoved(store.meta) || isDisconnected(store, this.deps.clock.monotonicMs());
  }

  private note(info: string, details: readonly string[]): void {
    const { clock, logger } = this.deps;
    this.journal.push({ info, details, timeMs: clock.nowMs() });
    logger.warn(info);
    for (const detail of details) logger.warn("unsafe recovery", { detail });
  }

  private end(info: string, details: readonly string[] = []): void {
    this.note(info, details);
    this.run = undefined;
    this.deps.halt(false);
  }
}
