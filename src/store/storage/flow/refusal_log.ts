/**
 * Logs why requests are refused: once when refusals begin and once when they end, however many
 * there are. Not here: a full disk, which raftstore's DiskMonitor logs.
 */
import type { Clock, Logger, Timers } from "../../../base/index.js";

/** A cause has ended after this long without a refusal. */
const QUIET_MS = 10_000;

const CAUSES_MAX = 32;

interface Episode {
  count: number;
  readonly sinceMs: number;
  lastMs: number;
}

export class RefusalLog {
  /**
   * By cause. Causes are few, but some contain text from PD: beyond CAUSES_MAX new ones are not
   * logged.
   */
  private readonly episodes = new Map<string, Episode>();
  private cancelTimer: (() => void) | undefined;

  constructor(
    private readonly deps: {
      readonly clock: Clock;
      readonly timers: Timers;
      readonly logger: Logger;
    },
  ) {}

  /** Notes one refused request. */
  note(cause: string): void {
    const nowMs = this.deps.clock.monotonicMs();
    const episode = this.episodes.get(cause);
    if (episode !== undefined) {
      episode.count++;
      episode.lastMs = nowMs;
      return;
    }
    if (this.episodes.size >= CAUSES_MAX) return;
    this.episodes.set(cause, { count: 1, sinceMs: nowMs, lastMs: nowMs });
    this.deps.logger.warn("requests are refused", { cause });
    this.cancelTimer ??= this.deps.timers.after(QUIET_MS, () => this.logEnds());
  }

  close(): void {
    this.cancelTimer?.();
  }

  private logEnds(): void {
    this.cancelTimer = undefined;
    const nowMs = this.deps.clock.monotonicMs();
    for (const [cause, { count, lastMs, sinceMs }] of this.episodes) {
      if (nowMs - lastMs < QUIET_MS) continue;
      this.episodes.delete(cause);
      const fields = { cause, refused: count, lasted_ms: Math.round(lastMs - sinceMs) };
      this.deps.logger.info("requests are no longer refused", fields);
    }
    if (this.episodes.size > 0) {
      this.cancelTimer = this.deps.timers.after(QUIET_MS, () => this.logEnds());
    }
  }
}
