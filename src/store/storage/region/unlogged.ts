/**
 * The writes that the change feed does not show: range deletes, bulk loads, flashbacks, and raw writes outside
 * API V2. A continuous backup must not take its log for whole across one, so PD hears of them first
 * (pd/server/backup/ledger.ts). One notice covers all writes of a short window.
 *
 * Invariant: while such a backup runs, no such write begins outside a window that is on PD's disk.
 */
import { type Clock, leaseTimeMs, type Timers } from "../../../base/index.js";
import type { RegionRouter } from "../../raftstore/index.js";
import { busyFailure, type Failure } from "../errors.js";

const WINDOW_MS = 2000;
/** While writes run, their window is extended at this interval. */
const EXTEND_MS = 1000;

const NO_NOTICE = "PD must hear of this write first, because a continuous backup runs";

export interface UnloggedDeps {
  readonly router: Pick<RegionRouter, "backupNotices">;
  readonly clock: Clock;
  readonly timers: Timers;
}

export class UnloggedWrites {
  private windowEndMs = Number.NEGATIVE_INFINITY;
  private asking: Promise<boolean> | undefined;
  private running = 0;
  private isExtending = false;

  constructor(private readonly deps: UnloggedDeps) {}

  /** Returns whether a write needs no `guard`. Hot path. */
  passes(): boolean {
    const notices = this.deps.router.backupNotices;
    if (notices === undefined) return true;
    if (notices.owesNotices) return false;
    // A backup may have begun since PD's last answer.
    notices.hasUnnoticed = true;
    return true;
  }

  /** Runs `write` inside a window. Writes keep the order of their calls. */
  guard<T>(write: () => Promise<T>): Promise<T | Failure> {
    return this.passes() ? write() : this.noticed(write);
  }

  /** Resolves to whether a window is open. */
  private async cover(): Promise<boolean> {
    return leaseTimeMs(this.deps.clock) < this.windowEndMs || this.ask();
  }

  private async noticed<T>(write: () => Promise<T>): Promise<T | Failure> {
    if (!(await this.cover())) return busyFailure(NO_NOTICE);
    this.running++;
    this.extendLater();
    const reply = await write().finally(() => this.running--);
    // After a pause of the process, the write may have come later than its window.
    await this.cover();
    return reply;
  }

  private ask(): Promise<boolean> {
    this.asking ??= this.giveNotice().finally(() => {
      this.asking = undefined;
    });
    return this.asking;
  }

  private async giveNotice(): Promise<boolean> {
    const { clock, router } = this.deps;
    const sentMs = leaseTimeMs(clock);
    if ((await router.backupNotices?.giveNotice(WINDOW_MS)) === false) return false;
    this.windowEndMs = sentMs + WINDOW_MS;
    return true;
  }

  private extendLater(): void {
    if (this.isExtending) return;
    this.isExtending = true;
    this.deps.timers.after(EXTEND_MS, () => {
      this.isExtending = false;
      if (this.running === 0) return;
      void this.ask();
      this.extendLater();
    });
  }
}
