/**
 * Delays the commits that clients send in the background until the next command arrives, so that both share a log
 * entry. For a caller that runs one transaction after another across stores, that halves the log writes and messages.
 *
 * A delayed commit holds no latch and has read nothing, so it is like one that the network delivers late, and no
 * guarantee depends on this class. But its locks stay for longer. So nothing is delayed unless commands have been
 * following commits closely, and none has recently had to wait for another.
 */
import type { Clock, Timers } from "../../../base/index.js";

/** A near client's next prewrite arrives within this time. */
const DELAY_MAX_MS = 5;
/** Nothing is delayed for so long after a request has had to wait. */
const CONTENDED_MS = 1000;
/** A further commit releases them all. */
const DELAYED_MAX = 256;

export class CommitDelay {
  private delayed: (() => void)[] = [];
  private cancelTimer: (() => void) | undefined;
  /** The arrival of the oldest commit that no command has followed yet. */
  private unfollowedMs: number | undefined;
  private wasFollowedSoon = false;
  private contendedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly deps: { readonly clock: Clock; readonly timers: Timers }) {}

  /** Calls `commit`, which must not throw, at once or within DELAY_MAX_MS. */
  run(commit: () => void): void {
    const nowMs = this.deps.clock.turnMs();
    this.unfollowedMs ??= nowMs;
    this.delayed.push(commit);
    if (!this.wasFollowedSoon || nowMs < this.contendedUntilMs || this.delayed.length > DELAYED_MAX) this.release();
    else this.cancelTimer ??= this.deps.timers.after(DELAY_MAX_MS, this.release);
  }

  /** Call it before any command but a commit takes its latches. The delayed commits take theirs first. Hot path. */
  onCommand(): void {
    if (this.unfollowedMs === undefined) return;
    this.wasFollowedSoon = this.deps.clock.turnMs() - this.unfollowedMs <= DELAY_MAX_MS;
    this.unfollowedMs = undefined;
    this.release();
  }

  /** Call it when a request has to wait for a latch or a lock. */
  onContention(): void {
    this.contendedUntilMs = this.deps.clock.turnMs() + CONTENDED_MS;
    this.release();
  }

  readonly release = (): void => {
    if (this.delayed.length === 0) return;
    const { delayed } = this;
    this.delayed = [];
    this.cancelTimer?.();
    this.cancelTimer = undefined;
    for (const commit of delayed) commit();
  };
}
