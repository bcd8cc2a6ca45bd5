/**
 * Knows how far a continuous backup is behind, and decides when to say so. Pure.
 *
 * Ages go by PD's time, in which the points in time are measured. Waits go by the monotonic clock, so that neither a
 * start after a long rest nor a leap of the clock counts as a fault before the writer has had its chance.
 */

import { withoutSecrets } from "../../base/index.js";
import { tsPhysical } from "../../format/codec/index.js";
import type { BackupHealth } from "../../pd/index.js";
import type { ContinuousNews } from "../../tools/backup/index.js";

/** A backup lags when it is so many intervals behind, and so many ms. */
const LAG_INTERVALS = 6;
const LAG_MS_MIN = 3000;
/** A writer that starts has a thread to load and the stores to look through. */
const START_MS = 30_000;
/** A warning is repeated after this time. One with other words comes sooner, but ever more rarely. */
const REMIND_MS = 600_000;
const OTHER_WORDS_MS = 500;

export interface Times {
  readonly pdMs: number;
  readonly monotonicMs: number;
}

export interface AlarmLine {
  readonly level: "info" | "warn";
  readonly message: string;
  readonly fields: { readonly reason?: string; readonly lag_ms?: number };
}

export class BackupAlarm {
  private restorableTs: bigint | undefined;
  /** Up to when all commits are in the backup, by PD's time. */
  private currentMs = 0;
  /** When the backup was first asked for. It stands for the newest point in time as long as there is none. */
  private sinceMs = 0;
  /** When the backup was last in time. */
  private inTimeMs = 0;
  /** Until then only a fault counts, unless the writer is in time before. */
  private startedMs = 0;
  private reason = "";
  private isFault = false;
  private warned: { readonly atMs: number; readonly reason: string; readonly count: number } | undefined;
  private lagWarnedMs: number | undefined;
  private readonly lagMsMax: number;

  constructor(intervalMs: number) {
    this.lagMsMax = Math.max(LAG_MS_MIN, LAG_INTERVALS * intervalMs);
  }

  get lastReason(): string {
    return this.reason || "it is waiting for its target or for the cluster";
  }

  /** Takes what PD's ledger knows, when this PD begins to lead. */
  onLead(restorableTs: bigint | undefined, sinceMs: number, monotonicMs: number): void {
    this.sinceMs = sinceMs;
    this.startedMs = monotonicMs + START_MS;
    // After a lapse of the lease, the writer may know more than it has told the ledger.
    if (this.restorableTs === undefined || (restorableTs ?? 0n) > this.restorableTs)
      this.reach(restorableTs, restorableTs);
  }

  onNews(news: ContinuousNews): void {
    if (news.kind === "progress") {
      this.reach(news.restorableTs, news.currentTs);
      if (news.obstacle === undefined) this.startedMs = 0;
      this.waitFor(news.obstacle?.reason ?? "", news.obstacle?.isFault ?? false);
    } else if (news.kind === "waits") {
      if (news.isFault || !this.isFault) this.waitFor(news.reason, news.isFault);
    } else if (news.kind === "ended" && news.failure !== undefined) this.waitFor(news.failure, true);
  }

  health({ monotonicMs, pdMs }: Times): BackupHealth {
    const lagMs = Math.max(0, pdMs - this.currentMs);
    const fault = this.lags(lagMs, monotonicMs) || this.isFault ? this.lastReason : undefined;
    return { restorableTs: this.restorableTs, lagMs, fault };
  }

  /** Call it often. Returns what to log. */
  look(times: Times): AlarmLine[] {
    const { monotonicMs } = times;
    const { fault, lagMs } = this.health(times);
    const isLate = lagMs > this.lagMsMax;
    // A lag of one moment has begun `lagMsMax` ago.
    if (!isLate) this.inTimeMs = Math.max(this.inTimeMs, monotonicMs - lagMs);
    if (fault === undefined) {
      const hasWarned = this.warned !== undefined || this.lagWarnedMs !== undefined;
      if (isLate || !hasWarned || this.reason !== "") return [];
      [this.warned, this.lagWarnedMs] = [undefined, undefined];
      return [{ level: "info", message: "the continuous backup has caught up", fields: {} }];
    }
    const lines: AlarmLine[] = [];
    if (this.isFault && this.isFaultDue(monotonicMs)) {
      this.warned = { atMs: monotonicMs, reason: fault, count: (this.warned?.count ?? 0) + 1 };
      lines.push({
        level: "warn",
        message: "the continuous backup has a fault",
        fields: { reason: fault },
      });
    }
    if (this.lags(lagMs, monotonicMs) && monotonicMs - (this.lagWarnedMs ?? -REMIND_MS) >= REMIND_MS) {
      this.lagWarnedMs = monotonicMs;
      const fields = { lag_ms: lagMs, reason: fault };
      lines.push({ level: "warn", message: "the continuous backup lags", fields });
    }
    return lines;
  }

  private lags(lagMs: number, monotonicMs: number): boolean {
    const lastedMs = Math.min(lagMs, monotonicMs - this.inTimeMs);
    return lastedMs > this.lagMsMax && monotonicMs >= this.startedMs;
  }

  private isFaultDue(monotonicMs: number): boolean {
    const { warned } = this;
    if (warned === undefined) return true;
    const soonMs = warned.reason === this.reason ? REMIND_MS : OTHER_WORDS_MS * 2 ** warned.count;
    return monotonicMs - warned.atMs >= Math.min(REMIND_MS, soonMs);
  }

  private reach(restorableTs: bigint | undefined, currentTs: bigint | undefined): void {
    this.restorableTs = restorableTs;
    this.currentMs = currentTs === undefined ? this.sinceMs : Number(tsPhysical(currentTs));
  }

  private waitFor(reason: string, isFault: boolean): void {
    [this.reason, this.isFault] = [withoutSecrets(reason), isFault];
  }
}
