/**
 * Keeps the writer of the continuous backup (src/tools/backup) running while this process's PD leads, and tells the
 * log and PD how the backup fares. alarm.ts decides what to say.
 */

import { errorMessage, type Logger, rethrowAssertion, type Timers, withoutSecrets } from "../../base/index.js";
import type { BackupSource } from "../../client/internal.js";
import type { BackupHealth, BackupRunner, BackupTerm } from "../../pd/index.js";
import type { ContinuousNews, ContinuousPlan, WriterOrder } from "../../tools/backup/index.js";
import { BackupAlarm, type Times } from "./alarm.js";

const LOOK_MS = 250;
/** The pause after an ended writer doubles up to the second value. */
const RESTART_MS = 250;
const RESTART_MS_MAX = 30_000;
/** A PD that has not led for so long has a successor, and ends its paused writer. */
const PAUSE_MS_MAX = 60_000;
/** When all commits are safe, a base and pruning get so long, so that short runs make progress on them. */
const CHORES_MS = 3000;
/** How long a writer has to save the progress of a base. */
const STOP_MS = 1000;

export interface WriterThread {
  send(order: WriterOrder): void;
  end(): Promise<unknown>;
}

/** What PD's kept settings change in the plan. */
export type KeptTimes = Pick<ContinuousPlan, "gcHoldMs" | "retentionMs">;

export interface SupervisorDeps {
  readonly logger: Logger;
  readonly timers: Timers;
  monotonicMs(): number;
  startThread(source: BackupSource, tell: (news: ContinuousNews) => void, kept?: KeptTimes): WriterThread;
}

export interface BackupHost {
  leads(): boolean;
  /** Whether no other PD can take the lead. */
  isAlone?(): boolean;
  source(): Promise<BackupSource>;
}

export class ContinuousBackup implements BackupRunner {
  private readonly alarm: BackupAlarm;
  private host: BackupHost | undefined;
  private pdMs: (() => number) | undefined;
  private kept: KeptTimes | undefined;
  private cancelLook = (): void => {};
  private thread: WriterThread | undefined;
  private order: WriterOrder = "run";
  private isStarting = false;
  private restart = { failures: 0, atMs: 0 };
  private pausedSinceMs: number | undefined;
  /** Hears the news, and undefined for a loss of the lead. */
  private listener: ((news: ContinuousNews | undefined) => void) | undefined;
  /** One catch-up or stop at a time. */
  private lastCatchUp: Promise<unknown> = Promise.resolve();
  private stopping: Promise<void> | undefined;

  constructor(
    private readonly plan: Pick<ContinuousPlan, "intervalMs" | "targetId">,
    private readonly deps: SupervisorDeps,
  ) {
    this.alarm = new BackupAlarm(plan.intervalMs);
  }

  /** 0 on a PD that leaves the backup to another. */
  get lagMs(): number {
    return this.pdMs === undefined || this.isReplaced ? 0 : this.health().lagMs;
  }

  onTerm({ kept, nowMs, restorableTs, sinceMs, target }: BackupTerm): void {
    this.onKept(kept);
    this.pdMs = nowMs;
    const known = target === this.plan.targetId ? restorableTs : undefined;
    this.alarm.onLead(known, sinceMs, this.deps.monotonicMs());
  }

  onKept(kept: BackupTerm["kept"]): void {
    const times = kept && { retentionMs: kept["backup.retention"], gcHoldMs: kept["backup.gc-hold-time"] };
    // A writer must not continue with values that a restore or another leader has replaced.
    if (times?.retentionMs !== this.kept?.retentionMs || times?.gcHoldMs !== this.kept?.gcHoldMs) void this.endThread();
    this.kept = times;
  }

  health(): BackupHealth {
    return this.alarm.health(this.times);
  }

  start(host: BackupHost): void {
    this.host = host;
    this.look();
  }

  /** Gives the backup `limitMs` to take all commits so far. Warns and returns false if it has not. */
  catchUp(limitMs: number): Promise<boolean> {
    const caughtUp = this.lastCatchUp.then(() => this.hurry(limitMs));
    this.lastCatchUp = caughtUp;
    return caughtUp;
  }

  /** Catches up, and ends the writer. The stores must still serve. */
  stop(limitMs: number): Promise<void> {
    this.stopping ??= (async () => {
      await this.catchUp(limitMs);
      this.cancelLook();
      this.host = undefined;
      this.send("stop");
      if (limitMs > 0 && this.thread !== undefined) await this.until("ended", STOP_MS);
      this.listener?.(undefined);
      await this.endThread();
    })();
    return this.stopping;
  }

  private get times(): Times {
    return { pdMs: this.pdMs?.() ?? 0, monotonicMs: this.deps.monotonicMs() };
  }

  private get isReplaced(): boolean {
    const nowMs = this.deps.monotonicMs();
    return nowMs - (this.pausedSinceMs ?? nowMs) > PAUSE_MS_MAX;
  }

  private async hurry(limitMs: number): Promise<boolean> {
    if (this.host?.leads() !== true) return true;
    const endMs = this.deps.monotonicMs() + limitMs;
    this.restart = { failures: 0, atMs: 0 };
    this.send("catchUp");
    const caughtUp = this.until("caughtUp", limitMs);
    this.look();
    const isCaughtUp = await caughtUp;
    if (isCaughtUp) await this.until("idle", Math.min(CHORES_MS, endMs - this.deps.monotonicMs()));
    else
      this.deps.logger.warn("the continuous backup lacks the last changes", {
        reason: this.alarm.lastReason,
      });
    if (this.order === "catchUp" && this.stopping === undefined) this.send("run");
    return isCaughtUp;
  }

  /** Returns false after `limitMs`, if the writer fails, or if this PD leads no more. */
  private until(kind: ContinuousNews["kind"], limitMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const settle = (isDone: boolean): void => {
        cancel();
        this.listener = undefined;
        resolve(isDone);
      };
      const cancel = this.deps.timers.after(Math.max(0, limitMs), () => settle(false));
      this.listener = (news) => {
        if (news?.kind === kind) settle(true);
        else if (news === undefined || (news.kind === "ended" && news.failure !== undefined)) settle(false);
      };
    });
  }

  private send(order: WriterOrder): void {
    this.order = order;
    this.thread?.send(order);
  }

  private look(): void {
    const { host } = this;
    const nowMs = this.deps.monotonicMs();
    this.scheduleLook();
    if (host?.leads() !== true) {
      this.pausedSinceMs ??= nowMs;
      if (this.order !== "pause") this.send("pause");
      this.listener?.(undefined);
      if (this.isReplaced) void this.endThread();
      return;
    }
    this.pausedSinceMs = undefined;
    if (this.order === "pause") this.send("run");
    if (this.thread === undefined && nowMs >= this.restart.atMs) void this.startThread(host);
    this.say();
  }

  /** While a writer runs under a PD that is alone, a look can only find that the backup lags. */
  private scheduleLook(): void {
    const { timers } = this.deps;
    const look = (): void => this.look();
    const rests = this.thread !== undefined && this.order === "run" && this.host?.isAlone?.() === true;
    this.cancelLook();
    if (rests) this.cancelLook = timers.after(Math.max(LOOK_MS, this.plan.intervalMs), look, "poll");
    else this.cancelLook = timers.after(LOOK_MS, look);
  }

  private say(): void {
    for (const { fields, level, message } of this.alarm.look(this.times)) this.deps.logger[level](message, fields);
  }

  private async startThread(host: BackupHost): Promise<void> {
    if (this.isStarting) return;
    this.isStarting = true;
    try {
      const source = await host.source();
      if (this.host === undefined) return;
      const tell = (news: ContinuousNews): void => {
        if (this.thread === thread) this.onNews(news);
      };
      const thread = this.deps.startThread(source, tell, this.kept);
      this.thread = thread;
      thread.send(this.order);
    } catch (error) {
      rethrowAssertion(error);
      this.onNews({ kind: "ended", failure: errorMessage(error) });
    } finally {
      this.isStarting = false;
    }
  }

  private onNews(news: ContinuousNews): void {
    const { logger, monotonicMs } = this.deps;
    // What fails because the lead is gone, or the store stops, is no fault of the backup.
    const isInCharge = this.host?.leads() === true;
    if (isInCharge || news.kind === "progress") this.alarm.onNews(news);
    if (news.kind === "note") logger.info(news.text, { detail: withoutSecrets(news.detail) });
    if (news.kind === "warning") logger.warn(news.text, { reason: withoutSecrets(news.detail) });
    if (news.kind === "caughtUp" || (news.kind === "progress" && news.obstacle === undefined))
      this.restart.failures = 0;
    if (news.kind === "ended") {
      void this.endThread();
      const pauseMs = Math.min(RESTART_MS * 2 ** this.restart.failures++, RESTART_MS_MAX);
      this.restart.atMs = monotonicMs() + pauseMs;
      if (this.host !== undefined) this.scheduleLook();
    }
    if (isInCharge) this.say();
    this.listener?.(news);
  }

  private async endThread(): Promise<void> {
    const { thread } = this;
    this.thread = undefined;
    await thread?.end();
  }
}
