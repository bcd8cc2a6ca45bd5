/**
 * What this store knows of PD's FeedTerms. It asks PD at intervals, before it removes the history of raw keys, and
 * before it makes writes that the change feed does not show.
 */

import { err, ok, type Timers } from "../../../base/index.js";
import type { FeedQuestion, FeedTerms, PdReply } from "../../../format/region/index.js";
import type { StoreMarks } from "../shared/marks.js";
import type { SchedulePort } from "../types/pd_port.js";

export interface StoreFeedTermsDeps {
  readonly pd: Pick<SchedulePort, "agreeOnFeeds">;
  readonly timers: Timers;
  readonly marks: Pick<StoreMarks, "memory" | "noteRawHistory">;
}

/** Why the history of raw keys is not kept. `isPassing`: a retry may succeed. */
export interface HistoryRefusal {
  readonly message: string;
  readonly isPassing: boolean;
}

export class StoreFeedTerms {
  /** From PD's last answer; undefined before the first one. */
  private demandsNotices: boolean | undefined;
  /** The request to keep the history that is in flight. */
  private keeping: Promise<PdReply<unknown>> | undefined;
  private cancelPause = (): void => {};
  private isStopped = false;
  /** Whether there were unlogged writes of which PD has no notice. The next question tells of them. */
  hasUnnoticed = false;

  constructor(
    private readonly intervalMs: number,
    private readonly deps: StoreFeedTermsDeps,
  ) {}

  /** Asks PD now and then at intervals, until `stop`. */
  start(): void {
    if (this.deps.pd.agreeOnFeeds === undefined) return;
    void this.ask({}).then(() => {
      if (!this.isStopped) this.cancelPause = this.deps.timers.after(this.intervalMs, () => this.start(), "poll");
    });
  }

  stop(): void {
    this.isStopped = true;
    this.cancelPause();
  }

  /** Makes all stores keep the history of raw keys. Resolves with the reason if that is not possible. */
  async keepRawHistory(): Promise<HistoryRefusal | undefined> {
    if (this.isKnownKept() || this.deps.pd.agreeOnFeeds === undefined) return undefined;
    this.keeping ??= this.ask({ wantsRawHistory: true }).finally(() => {
      this.keeping = undefined;
    });
    const reply = await this.keeping;
    if (this.isKnownKept()) return undefined;
    const what = "PD has not agreed to keep the history of raw keys";
    if (reply.ok) return { message: `${what}: use this version of Rutile's PD`, isPassing: false };
    return { message: `${what}: ${reply.error.message}`, isPassing: reply.error.kind === "unavailable" };
  }

  /**
   * Asks PD whether the history of raw keys is kept. Resolves with undefined if PD cannot tell. If it resolves to
   * false, PD has noted that this store removes the history up to `rawLossTs`.
   */
  async isRawHistoryKept(rawLossTs = 0n): Promise<boolean | undefined> {
    if (this.isKnownKept()) return true;
    const reply = await this.ask({ rawLossTs });
    if (this.isKnownKept()) return true;
    return reply.ok && reply.value?.isUncertain !== true ? false : undefined;
  }

  /** See FeedTerms. It is final once this store knows that the history is kept. */
  get rawLostTs(): bigint {
    return this.deps.marks.memory.rawLostTs ?? 0n;
  }

  /** Whether a continuous backup may run, which must hear of unlogged writes before they are made. */
  get owesNotices(): boolean {
    return this.deps.pd.agreeOnFeeds !== undefined && this.demandsNotices !== false;
  }

  /** Tells PD that unlogged writes may follow for `ms`. Resolves to whether PD has answered. */
  async giveNotice(ms: number): Promise<boolean> {
    return (await this.ask({ unloggedMs: ms })).ok || !this.owesNotices;
  }

  private isKnownKept(): boolean {
    return this.deps.marks.memory.keepsRawHistory === true;
  }

  private async ask(question: FeedQuestion): Promise<PdReply<FeedTerms | undefined>> {
    // A PD that was rebuilt, or put back from a copy, learns again that the history is kept.
    const { wantsRawHistory = this.isKnownKept(), unloggedMs = Number(this.hasUnnoticed) } = question;
    this.hasUnnoticed = false;
    const reply = (await this.deps.pd.agreeOnFeeds?.({ ...question, wantsRawHistory, unloggedMs })) ?? ok(undefined);
    if (this.isStopped) return err({ kind: "unavailable", message: "the store has stopped" });
    this.hasUnnoticed ||= !reply.ok && unloggedMs > 0;
    if (!reply.ok) return reply;
    this.demandsNotices = reply.value?.demandsNotices === true;
    if (reply.value !== undefined) this.deps.marks.noteRawHistory(reply.value);
    return reply;
  }
}
