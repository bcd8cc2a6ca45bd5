/**
 * Decides when the log gets a segment, and what its head says. Pure.
 *
 * Invariant: a segment ends at a resolved timestamp, and PD's ledger is read after that. So each unlogged write
 * that lies before its end is known when it is written.
 */
import { assert } from "../../../../base/index.js";
import type { LedgerView } from "../../../../pd/index.js";
import type { SegmentHead } from "../../log/segment.js";
import type { PdState } from "../../snapshot/pd_state.js";

/** An idle log gets an empty segment after this many intervals, so that their points in time can be restored. */
const IDLE_INTERVALS = 12;

export const greater = (a: bigint, b: bigint): bigint => (a > b ? a : b);

/** Barriers move all the time, and a base has them. */
const settingsOf = ({ barriers: _, ...settings }: PdState): string => JSON.stringify(settings);

/** A placeholder for the segment `number`, which is lost, or for the time before the first. */
export function noHead(number: number): SegmentHead {
  const times = { fromTs: 0n, toTs: 0n, wholeSinceTs: 0n };
  return { number, id: "", previousId: "", logBytes: 0, lastId: 0, ...times };
}

export interface StepFacts {
  readonly nowMs: number;
  /** All changes up to here have been gathered. */
  readonly toTs: bigint;
  /** Their keys and values; undefined if there are none. */
  readonly bytes: number | undefined;
  readonly ledger: Pick<LedgerView, "lastId" | "silentStoreIds" | "windows">;
  readonly pd: PdState;
  /** The run of the tail, if it was the same before and after the ledger was read. */
  readonly run: string | undefined;
  readonly isForced: boolean;
}

export class LogState {
  private head_: SegmentHead;
  /** Above the end of the last segment if GC has deleted what lies between. */
  private fromTs_: bigint;
  private wholeSinceTs: bigint;
  /** The run of the tail when the ledger last showed no unlogged write ahead. */
  private cleanRun: string | undefined;
  /** PD's settings in the log, and up to when they are known to have held. */
  private settings = { text: "", untilTs: 0n };
  private stepMs = Number.NEGATIVE_INFINITY;
  private appendMs = Number.NEGATIVE_INFINITY;

  /** The tail begins at `fromTs`. */
  constructor(
    head: SegmentHead,
    fromTs: bigint,
    private readonly intervalMs: number,
  ) {
    assert(fromTs >= head.toTs, "a log goes on at or after its end");
    this.head_ = head;
    this.fromTs_ = fromTs;
    this.wholeSinceTs = fromTs === head.toTs ? head.wholeSinceTs : greater(head.wholeSinceTs, fromTs);
  }

  get head(): SegmentHead {
    return this.head_;
  }

  /** Where the next segment begins. */
  get fromTs(): bigint {
    return this.fromTs_;
  }

  isStepDue(nowMs: number): boolean {
    return nowMs - this.stepMs >= this.intervalMs;
  }

  /** Returns whether a base could begin after a segment up to `toTs`, and after no earlier one. */
  becomesWhole(toTs: bigint): boolean {
    const { head } = this;
    return head.toTs < head.wholeSinceTs && toTs >= head.wholeSinceTs;
  }

  /** Returns false if the change feed has not moved since the last step. */
  beginStep(nowMs: number, toTs: bigint): boolean {
    this.stepMs = nowMs;
    return toTs > this.fromTs && toTs > this.settings.untilTs;
  }

  /** Returns the head of the segment to append, if there is a reason for one. Then call `onAppended`. */
  step(facts: StepFacts): Omit<SegmentHead, "id"> | undefined {
    const { bytes, isForced, ledger, nowMs, pd, toTs } = facts;
    const { fromTs, head: last, settings } = this;
    const breakTs = this.noteUnlogged(facts);
    this.settings = { text: settingsOf(pd), untilTs: toTs };
    const isNewState = this.settings.text !== settings.text;
    const isStale = nowMs - this.appendMs >= IDLE_INTERVALS * this.intervalMs;
    if (!isForced && !isStale && !isNewState && breakTs === undefined && bytes === undefined) return undefined;
    return {
      ...{ number: last.number + 1, previousId: last.id, lastId: ledger.lastId },
      ...{ fromTs, toTs, wholeSinceTs: this.wholeSinceTs, logBytes: last.logBytes + (bytes ?? 0) },
      ...(isNewState ? { pd, pdAfterTs: greater(settings.untilTs, fromTs) } : {}),
      // After a gap, the earlier log cannot be continued.
      breakTs: fromTs === last.toTs ? breakTs : undefined,
    };
  }

  onAppended(head: SegmentHead, nowMs: number): void {
    assert(head.number === this.head.number + 1, "a writer leaves out no number");
    [this.head_, this.fromTs_, this.appendMs] = [head, head.toTs, nowMs];
  }

  /**
   * Raises `wholeSinceTs` beyond the unlogged writes of the ledger. If it does, it returns up to where the log before
   * them is valid. That is their beginning only if the changes came live: a later scan of the stores would miss those
   * that a range delete has removed.
   */
  private noteUnlogged({ ledger, run, toTs }: StepFacts): bigint | undefined {
    const known = ledger.windows.map(({ fromTs, untilTs }) => ({
      fromTs: BigInt(fromTs),
      untilTs: BigInt(untilTs),
    }));
    if (ledger.silentStoreIds.length > 0) known.unshift({ fromTs: 0n, untilTs: toTs + 1n });
    const fresh = known.filter(({ untilTs }) => untilTs > this.wholeSinceTs);
    const [first] = fresh;
    if (first === undefined) {
      this.cleanRun = run;
      return undefined;
    }
    const wasLive = run !== undefined && run === this.cleanRun;
    if (wasLive && first.fromTs >= toTs) return undefined;
    this.wholeSinceTs = fresh.map(({ untilTs }) => untilTs).reduce(greater);
    return wasLive ? greater(first.fromTs, this.fromTs) : this.fromTs;
  }
}
