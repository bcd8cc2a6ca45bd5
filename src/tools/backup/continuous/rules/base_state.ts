/**
 * Decides when a base is written and when it counts, and knows what can be restored. Pure.
 *
 *   none → begun → writing → written → none, with a new mark
 *            ↑________| after a failure, a pause or the end of a run
 */
import { assert } from "../../../../base/index.js";
import type { SegmentHead } from "../../log/segment.js";
import type { BaseMark } from "../../log/target.js";
import type { Obstacle } from "../plan.js";
import { pauseMs, reachesEnd, type Timing, wantsBase } from "./base_times.js";

/** The statements that make TiDB write past the log. */
export const IN_TIDB_TEXT =
  "(in TiDB: CREATE INDEX, ADD INDEX, IMPORT INTO, or the GC of what was dropped or truncated)";

/** If unlogged writes continue for this many intervals, a base is taken during them. */
const PATIENT_INTERVALS = 12;
/** The wait after a failed base doubles up to this many intervals. */
const RETRY_INTERVALS_MAX = 64;

/** What is known of a base from its beginning. PERSISTED in PD's ledger, so that the next run continues with it. */
export interface BegunBase
  extends Pick<BaseMark, "fromTs" | "isWhole" | "logBytes" | "name" | "number" | "previousId"> {
  /** Only this member resumes it: a former leader may still be writing into its folder. */
  readonly member: string;
}

type Phase =
  | { readonly kind: "none" }
  | { readonly kind: "begun" | "writing"; readonly base: BegunBase }
  | { readonly kind: "written"; readonly base: BegunBase; readonly mark: BaseMark };

export interface Audited {
  readonly marks: readonly BaseMark[];
  /** What the newest base or its log lacks. */
  readonly loss: string | undefined;
  /** The latest point in time that the files can restore. */
  readonly newestTs: bigint | undefined;
}

export class BaseState {
  private phase: Phase;
  private audited: Audited = { marks: [], loss: undefined, newestTs: undefined };
  private restorableTs_: bigint | undefined;
  private wantedSinceMs: number | undefined;
  private failure: { readonly reason: string; readonly count: number; readonly untilMs: number } | undefined;

  constructor(
    private readonly timing: Timing,
    begun: BegunBase | undefined,
  ) {
    this.phase = begun === undefined ? { kind: "none" } : { kind: "begun", base: begun };
  }

  get restorableTs(): bigint | undefined {
    return this.restorableTs_;
  }

  /** The base that has no mark yet. */
  get begun(): BegunBase | undefined {
    return this.phase.kind === "none" ? undefined : this.phase.base;
  }

  get isWriting(): boolean {
    return this.phase.kind === "writing";
  }

  /** The log must reach this timestamp before a base counts. */
  get awaitedTs(): bigint | undefined {
    return this.phase.kind === "written" ? this.phase.mark.firstTs : undefined;
  }

  /** GC must keep this for a base to resume. A base that fails forever must not hold GC forever. */
  get heldTs(): bigint | undefined {
    return this.hasFailedAgain ? undefined : this.begun?.fromTs;
  }

  /** Returns whether the end of the log can be restored. */
  reaches(head: SegmentHead): boolean {
    return this.audited.loss === undefined && reachesEnd(this.audited.marks, head);
  }

  /** Returns why the end of the log cannot be restored, or the log grows without a new base. */
  obstacle(head: SegmentHead): Obstacle | undefined {
    const { loss, marks } = this.audited;
    const failed = this.failure && `its base has failed: ${this.failure.reason}`;
    if (failed !== undefined && this.hasFailedAgain) return { reason: failed, isFault: true };
    if (loss !== undefined) return { reason: `${loss}; it takes a new base`, isFault: true };
    if (this.reaches(head)) return undefined;
    const reason =
      this.phase.kind !== "none" || marks.length === 0
        ? "it is writing a base"
        : "it needs a new base, because a range delete, a bulk load or raw keys of API V1 have bypassed its log " +
          IN_TIDB_TEXT;
    return { reason: failed ?? reason, isFault: false };
  }

  onAudit(audited: Audited, head: SegmentHead): void {
    const { phase } = this;
    // A loss is reported until a new base fixes it, even if the next audit finds nothing missing.
    const [before, newest] = [this.audited.marks.at(-1), audited.marks.at(-1)];
    const isFixed = (newest?.firstTs ?? 0n) > (before?.firstTs ?? 0n) || reachesEnd(audited.marks, head);
    const loss = audited.loss ?? (isFixed ? undefined : this.audited.loss);
    this.audited = { ...audited, loss };
    this.restorableTs_ = audited.newestTs;
    if (phase.kind === "none" || phase.kind === "writing") return;
    if (audited.marks.some(({ name }) => name === phase.base.name)) this.phase = { kind: "none" };
  }

  /** Call it for each segment. Returns the mark to add; the log has passed it, which shows that the log is ours. */
  onHead(head: SegmentHead): BaseMark | undefined {
    if (this.reaches(head)) this.restorableTs_ = head.toTs;
    const { phase } = this;
    if (phase.kind !== "written" || head.toTs < phase.mark.firstTs) return undefined;
    this.phase = { kind: "none" };
    return phase.mark;
  }

  /** Returns what to do for a base now: to begin one after `head`, or to resume one. */
  due(head: SegmentHead, nowMs: number, isCatchingUp: boolean): "begin" | BegunBase | undefined {
    const { audited, phase, timing } = this;
    if (phase.kind === "writing" || phase.kind === "written") return undefined;
    const isFirstRetry = isCatchingUp && !this.hasFailedAgain;
    if (nowMs < (this.failure?.untilMs ?? 0) && !isFirstRetry) return undefined;
    const isQuiet = head.toTs >= head.wholeSinceTs;
    if (phase.kind === "begun") {
      const { fromTs, isWhole } = phase.base;
      const canReach = isWhole && fromTs >= head.wholeSinceTs;
      return canReach || !isQuiet ? phase.base : "begin";
    }
    const isNeeded = !this.reaches(head);
    const isWanted = isNeeded || wantsBase(audited.marks, head, timing);
    this.wantedSinceMs = isWanted ? (this.wantedSinceMs ?? nowMs) : undefined;
    if (this.wantedSinceMs === undefined) return undefined;
    if (!isQuiet && nowMs - this.wantedSinceMs < PATIENT_INTERVALS * timing.intervalMs) return undefined;
    const isUrgent = isCatchingUp && isNeeded && isQuiet;
    return isUrgent || pauseMs(audited.marks, head, timing) === 0 ? "begin" : undefined;
  }

  onWriting(base: BegunBase): void {
    assert(!this.isWriting, "one base is written at a time");
    this.phase = { kind: "writing", base };
    this.wantedSinceMs = undefined;
  }

  onWritten(mark: BaseMark): void {
    assert(this.phase.kind === "writing", "a base is written before it is complete");
    this.phase = { kind: "written", base: this.phase.base, mark };
    this.failure = undefined;
  }

  /** Without a reason it was only interrupted. `mayBeSpoilt`: the cause may lie in its folder. */
  onEnded(nowMs: number, reason?: string, mayBeSpoilt = false): void {
    assert(this.phase.kind === "writing", "a base is written before it fails");
    this.phase = { kind: "begun", base: this.phase.base };
    if (reason === undefined) return;
    const count = (this.failure?.count ?? 0) + 1;
    const waitMs = this.timing.intervalMs * Math.min(2 ** (count - 1), RETRY_INTERVALS_MAX);
    this.failure = { reason, count, untilMs: nowMs + waitMs };
    if (mayBeSpoilt && this.hasFailedAgain) this.phase = { kind: "none" };
  }

  /** One failure may be a change of PD's leader, so it logs no warning and keeps the files. */
  private get hasFailedAgain(): boolean {
    return (this.failure?.count ?? 0) > 1;
  }
}
