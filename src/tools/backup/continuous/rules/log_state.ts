/**
 * Decides when the log gets a segment, and what its head says. Pure.
 *
 * A restore replays segments onto a base (a full backup), and must never replay across a change that the log lacks.
 * There are two causes: a gap between segments, and unlogged writes, such as range deletes and bulk loads, which the
 * change feed (the tail) does not show. Either raises `wholeSinceTs` beyond the missing changes, and it never falls. A
 * base that began before a segment's `wholeSinceTs` is rolled forward only to its `breakTs`, or without one not into
 * that segment at all.
 *
 * It assumes that a store begins an unlogged write only inside a window of timestamps that PD has saved in its ledger,
 * and that the caller reads the ledger after the feed has reached `toTs`. So each unlogged write before the end of a
 * segment is known when its head is made.
 */
import { assert } from "../../../../base/index.js";
import type { LedgerView } from "../../../../pd/index.js";
import type { SegmentHead } from "../../log/segment.js";
import type { PdState } from "../../snapshot/pd_state.js";

/** An idle log gets an empty segment after this many intervals, so that their points in time can be restored. */
const IDLE_INTERVALS = 12;

export const greater = (a: bigint, b: bigint): bigint => (a > b ? a : b);

/** GC barriers are left out: they move all the time, so each step would append a segment. A base has them. */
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
  /** The size of their keys and values; undefined if there are none. */
  readonly bytes: number | undefined;
  readonly ledger: Pick<LedgerView, "lastId" | "windows">;
  readonly pd: PdState;
  /**
   * Identifies a period in which the feed has delivered changes live, without a rescan of the stores. Undefined unless
   * it was the same before and after the ledger was read.
   */
  readonly run: string | undefined;
  readonly isForced: boolean;
}

export class LogState {
  private head_: SegmentHead;
  /** Above the end of the last segment if GC has deleted what lies between, or if `head` is a placeholder. */
  private fromTs_: bigint;
  private wholeSinceTs: bigint;
  /** The `run` of the last step in which the ledger had no window beyond `wholeSinceTs`. */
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
    return this.stepDueInMs(nowMs) === 0;
  }

  stepDueInMs(nowMs: number): number {
    return Math.max(0, this.stepMs + this.intervalMs - nowMs);
  }

  /** Whether the change feed has moved since the last step. */
  hasMoved(toTs: bigint): boolean {
    return toTs > this.fromTs && toTs > this.settings.untilTs;
  }

  /** Whether the last segment ends after every gap and unlogged write that is known. */
  get isWhole(): boolean {
    return this.head.toTs >= this.head.wholeSinceTs;
  }

  /** Returns whether a base could begin after a segment up to `toTs`, and after no earlier one. */
  becomesWhole(toTs: bigint): boolean {
    return !this.isWhole && toTs >= this.head.wholeSinceTs;
  }

  /** Returns false if the change feed has not moved since the last step. */
  beginStep(nowMs: number, toTs: bigint): boolean {
    this.stepMs = nowMs;
    return this.hasMoved(toTs);
  }

  /**
   * Returns the head of the segment to append, if there is a reason for one. `beginStep` must have returned true. The
   * caller must append that segment and call `onAppended`, or discard this object: a break or a change of settings is
   * returned only once.
   */
  step(facts: StepFacts): Omit<SegmentHead, "id"> | undefined {
    const { bytes, isForced, ledger, nowMs, pd, toTs } = facts;
    const { fromTs, head: last, settings } = this;
    assert(toTs > fromTs, "a segment ends after it begins");
    const breakTs = this.noteUnlogged(facts);
    this.settings = { text: settingsOf(pd), untilTs: toTs };
    // True in a writer's first step, which therefore always appends. The time of a change is unknown, so `pdAfterTs`
    // dates it from the step before.
    const isNewState = this.settings.text !== settings.text;
    const isStale = nowMs - this.appendMs >= IDLE_INTERVALS * this.intervalMs;
    if (!isForced && !isStale && !isNewState && breakTs === undefined && bytes === undefined) return undefined;
    // After a gap there is no `breakTs`. It is at least `fromTs`, so it would let an older base roll across the gap.
    return {
      ...{ number: last.number + 1, previousId: last.id, lastId: ledger.lastId },
      ...{ fromTs, toTs, wholeSinceTs: this.wholeSinceTs, logBytes: last.logBytes + (bytes ?? 0) },
      ...(isNewState ? { pd, pdAfterTs: greater(settings.untilTs, fromTs) } : {}),
      breakTs: fromTs === last.toTs ? breakTs : undefined,
    };
  }

  onAppended(head: SegmentHead, nowMs: number): void {
    assert(head.number === this.head.number + 1, "a writer leaves out no number");
    assert(head.previousId === this.head.id, "a segment names the one before it");
    assert(head.wholeSinceTs >= this.head.wholeSinceTs, "wholeSinceTs never falls");
    [this.head_, this.fromTs_, this.appendMs] = [head, head.toTs, nowMs];
  }

  /**
   * Raises `wholeSinceTs` beyond the windows of the ledger, which are ordered by their start. If it does, it returns up
   * to where the log before them is valid.
   */
  private noteUnlogged({ ledger, run, toTs }: StepFacts): bigint | undefined {
    const known = ledger.windows.map(({ fromTs, untilTs }) => ({
      fromTs: BigInt(fromTs),
      untilTs: BigInt(untilTs),
    }));
    const fresh = known.filter(({ untilTs }) => untilTs > this.wholeSinceTs);
    const [first] = fresh;
    if (first === undefined) {
      this.cleanRun = run;
      return undefined;
    }
    // The log is valid up to the start of the window only if the feed has been live since before the window appeared.
    // Suppose that a key is put at 10 while the feed is disconnected, a range delete removes it at 20, and the feed
    // then rescans from 5. It never sees the put, so a restore to 15 would lack the key. After a rescan, nothing beyond
    // `fromTs` is trusted, even if the window starts after `toTs`.
    const wasLive = run !== undefined && run === this.cleanRun;
    // This segment ends before the window, which stays in the ledger for a later step.
    if (wasLive && first.fromTs >= toTs) return undefined;
    this.wholeSinceTs = fresh.map(({ untilTs }) => untilTs).reduce(greater);
    return wasLive ? greater(first.fromTs, this.fromTs) : this.fromTs;
  }
}
