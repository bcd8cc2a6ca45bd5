/**
 * Keeps the thread of the continuous backup (src/archive) running while this process's PD leads, and tells
 * the log, the metrics and PD's verdict when the backup lags.
 */
import { resolve } from "node:path";
import type { Worker } from "node:worker_threads";
import type { ContinuousNews, ContinuousPlan } from "../../archive/index.js";
import { errorMessage, type Logger, withoutSecrets } from "../../base/index.js";
import type { BackupSource } from "../../client/internal.js";
import type { PdConfig } from "../../config/index.js";
import { backupPlace, parseLocation, readBackupKey } from "../../external_storage/index.js";
import { startWorker } from "../../host/index.js";
import type { BackupLag } from "../../pd/index.js";
import { startInterval, startTimer, type Timer } from "../../timers/index.js";
import type { Environment } from "./environment.js";

const LOOK_MS = 250;
/** The pause after a failed thread doubles up to the second value. */
const RESTART_MS = 250;
const RESTART_MS_MAX = 30_000;
/** A backup lags when it is so many intervals behind, and so many ms. */
const LAG_INTERVALS = 6;
const LAG_MS_MIN = 3000;
/** The warning of a lag is repeated after this time. */
const REMIND_MS = 600_000;

export interface BackupHost {
  leads(): boolean;
  source(): Promise<BackupSource>;
}

/** Returns undefined if the configuration asks for none. Throws TikvError for a wrong target or key. */
export function continuousBackupOf(
  config: PdConfig,
  env: Environment,
): ContinuousBackup | undefined {
  const [given, keyPath] = [config["backup.continuous"].trim(), config["backup.key-path"]];
  if (given === "") return undefined;
  const location = parseLocation(given);
  const plan: ContinuousPlan = {
    target: location.kind === "local" ? resolve(location.path) : given,
    key: keyPath === "" ? undefined : readBackupKey(keyPath, "backup.key-path"),
    intervalMs: config["backup.interval"],
    retentionMs: config["backup.retention"],
    gcHoldMs: config["backup.gc-hold-time"],
  };
  return new ContinuousBackup(plan, env);
}

export class ContinuousBackup {
  private readonly logger: Logger;
  private host: BackupHost | undefined;
  private timer: Timer | undefined;
  private thread: Worker | undefined;
  private isStarting = false;
  private restart = { failures: 0, atMs: 0 };
  /** Up to when all commits are in the backup; undefined while this PD does not lead. */
  private safeMs: number | undefined;
  private reason = "";
  private warnedMs: number | undefined;
  private lastFault = "";
  /** Set while the thread is to catch up and end. */
  private onCaughtUp: ((isDone: boolean) => void) | undefined;
  private stopping: Promise<void> | undefined;

  constructor(
    private readonly plan: ContinuousPlan,
    private readonly env: Environment,
  ) {
    this.logger = env.logger.child({
      component: "backup",
      target: backupPlace(plan.target).pathOf(),
    });
    const lag = env.metrics.gauge({
      name: "rutile_backup_lag_seconds",
      help: "On the leading PD: the age of the newest moment that is safe in the continuous backup.",
    });
    env.metrics.onCollect(() => lag.set(this.lagMs / 1000));
  }

  /** Returns undefined while the backup is in time. */
  readonly lag = (): BackupLag | undefined => {
    const { lagMs } = this;
    const isLate = lagMs > Math.max(LAG_MS_MIN, LAG_INTERVALS * this.plan.intervalMs);
    return isLate
      ? { lagMs, reason: this.reason || "it waits for its target or for the cluster" }
      : undefined;
  };

  start(host: BackupHost): void {
    this.host = host;
    this.timer = startInterval(() => this.look(), LOOK_MS);
    this.timer.unref();
    this.look();
  }

  /** Gives the backup `limitMs` to take all commits so far, and ends it. The stores must still serve. */
  stop(limitMs: number): Promise<void> {
    this.stopping ??= this.catchUp(limitMs).finally(() => {
      this.timer?.stop();
      this.host = undefined;
      return this.endThread();
    });
    return this.stopping;
  }

  private get lagMs(): number {
    return this.safeMs === undefined ? 0 : Math.max(0, this.env.clock.nowMs() - this.safeMs);
  }

  private async catchUp(limitMs: number): Promise<void> {
    if (limitMs === 0 || this.host?.leads() !== true) return;
    const isCaughtUp = await new Promise<boolean>((settle) => {
      const timer = startTimer(() => settle(false), limitMs);
      this.onCaughtUp = (isDone) => {
        timer.stop();
        settle(isDone);
      };
      this.restart = { failures: 0, atMs: 0 };
      this.thread?.postMessage("end");
      this.look();
    });
    if (isCaughtUp) return;
    this.logger.warn("the continuous backup lacks the last changes", {
      reason: this.reason,
    });
  }

  private look(): void {
    const { clock } = this.env;
    if (this.host?.leads() !== true) {
      this.safeMs = undefined;
      this.onCaughtUp?.(false);
      void this.endThread();
      return;
    }
    this.safeMs ??= clock.nowMs();
    if (this.thread === undefined && clock.monotonicMs() >= this.restart.atMs)
      void this.startThread(this.host);
    const lag = this.lag();
    if (lag !== undefined && clock.monotonicMs() - (this.warnedMs ?? -REMIND_MS) >= REMIND_MS) {
      this.warnedMs = clock.monotonicMs();
      this.logger.warn("the continuous backup lags", { lag_ms: lag.lagMs, reason: lag.reason });
    } else if (lag === undefined && this.warnedMs !== undefined) {
      this.warnedMs = undefined;
      this.logger.info("the continuous backup has caught up");
    }
  }

  private async startThread(host: BackupHost): Promise<void> {
    if (this.isStarting) return;
    this.isStarting = true;
    try {
      const workerData = { source: await host.source(), plan: this.plan };
      if (this.host === undefined) return;
      const thread = startWorker(new URL("../../archive/thread/main.js", import.meta.url), {
        workerData,
      });
      this.thread = thread;
      const take = (news: ContinuousNews): void => {
        if (this.thread === thread) this.onNews(news);
      };
      const onEnd = (cause: unknown): void =>
        take({
          kind: "ended",
          isCaughtUp: false,
          failure: `its thread has ended: ${errorMessage(cause)}`,
        });
      thread.on("message", take).on("error", onEnd).on("exit", onEnd);
      if (this.onCaughtUp !== undefined) thread.postMessage("end");
    } catch (error) {
      this.onNews({ kind: "ended", isCaughtUp: false, failure: errorMessage(error) });
    } finally {
      this.isStarting = false;
    }
  }

  private onNews(news: ContinuousNews): void {
    switch (news.kind) {
      case "safe":
        this.safeMs = news.atMs;
        this.restart.failures = 0;
        this.reason = "";
        this.lastFault = "";
        return;
      case "waits":
        this.waitFor(news.reason, news.isFault);
        return;
      case "note":
        this.logger.info(news.text, { detail: withoutSecrets(news.detail) });
        return;
      case "ended":
        void this.endThread();
        if (news.failure !== undefined) this.waitFor(news.failure, true);
        if (news.isCaughtUp || news.failure !== undefined) this.onCaughtUp?.(news.isCaughtUp);
        this.restart.atMs =
          this.env.clock.monotonicMs() +
          Math.min(RESTART_MS * 2 ** this.restart.failures++, RESTART_MS_MAX);
    }
  }

  private waitFor(reason: string, isFault: boolean): void {
    this.reason = withoutSecrets(reason);
    if (!isFault || this.reason === this.lastFault) return;
    this.lastFault = this.reason;
    this.logger.warn("the continuous backup cannot go on", { reason: this.reason });
  }

  private async endThread(): Promise<void> {
    const { thread } = this;
    this.thread = undefined;
    await thread?.terminate();
  }
}
