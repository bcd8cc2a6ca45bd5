/** Takes the bases of a continuous backup beside its log, and removes what the retention no longer needs. */
import { errorMessage } from "../../base/index.js";
import { patiently } from "../../transfer/index.js";
import type { SegmentHead } from "../log/segment.js";
import { type BaseMark, baseNameAt, isDamage, type LogTarget } from "../log/target.js";
import { backUp, type Session } from "../snapshot/backup.js";
import { readManifest } from "../snapshot/manifest.js";
import { oldestNeeded, pauseMs, reachesEnd, wantsBase } from "./base_rules.js";
import type { ContinuousPlan, TellNews } from "./plan.js";

/** If unlogged writes go on for so many intervals, a base is taken during them. */
const PATIENT_INTERVALS = 12;
/** The wait after a failed base doubles up to so many intervals. */
const RETRY_INTERVALS_MAX = 64;

export class BaseKeeper {
  isTaking = false;
  /** A base that is complete. It gets its mark when the log has passed it, which shows that the log is ours. */
  private taken: BaseMark | undefined;
  private wantedSinceMs: number | undefined;
  private failure:
    | { readonly reason: string; readonly count: number; readonly untilMs: number }
    | undefined;
  private pruning: Promise<void> | undefined;

  private constructor(
    private readonly target: LogTarget,
    private readonly plan: ContinuousPlan,
    private readonly session: Session,
    private readonly tell: TellNews,
    private marks: readonly BaseMark[],
    /** What earlier writers have not finished. */
    private leftovers: readonly string[],
  ) {}

  static async open(
    target: LogTarget,
    plan: ContinuousPlan,
    session: Session,
    tell: TellNews,
  ): Promise<BaseKeeper> {
    const { marks, unfinished } = await target.listBases();
    const newest = marks.at(-1);
    const isLost = newest !== undefined && !(await hasFiles(target, newest));
    const known = isLost ? marks.with(-1, { ...newest, isWhole: false }) : marks;
    return new BaseKeeper(target, plan, session, tell, known, unfinished);
  }

  /** The log must reach this timestamp before a base counts. */
  get awaitedTs(): bigint | undefined {
    return this.taken?.firstTs;
  }

  /** Returns why the end of the log cannot be restored; undefined if it can. */
  obstacle(head: SegmentHead): { readonly reason: string; readonly isFault: boolean } | undefined {
    if (reachesEnd(this.marks, head)) return undefined;
    if (this.failure !== undefined)
      return { reason: `its base has failed: ${this.failure.reason}`, isFault: true };
    const isBusy = this.isTaking || this.taken !== undefined || this.marks.length === 0;
    const reason = isBusy
      ? "it is writing a base"
      : "it needs a new base, because a range delete, a bulk load or raw keys of API V1 have bypassed its log";
    return { reason, isFault: false };
  }

  /** Returns whether the log should get a segment although nothing has changed, because a base can begin after it. */
  awaitsSegment(head: SegmentHead, resolvedTs: bigint): boolean {
    return head.toTs < head.wholeSinceTs && resolvedTs >= head.wholeSinceTs;
  }

  /** Call it when `head` is the last segment, and this writer has appended it. */
  async onHead(head: SegmentHead, isEnding: boolean): Promise<void> {
    const { taken } = this;
    if (taken !== undefined && head.toTs >= taken.firstTs) {
      await this.target.addMark(taken);
      this.marks = [...this.marks, taken];
      this.taken = undefined;
      this.tell({ kind: "note", text: "the continuous backup has a new base", detail: taken.name });
    }
    if (this.isDue(head, isEnding)) void this.take(head);
  }

  /** Removes files in the background. */
  prune(head: SegmentHead): void {
    this.pruning ??= this.removeOld(head)
      .catch((error: unknown) => {
        this.tell({
          kind: "note",
          text: "the continuous backup cannot remove old files",
          detail: errorMessage(error),
        });
      })
      .finally(() => {
        this.pruning = undefined;
      });
  }

  private isDue(head: SegmentHead, isEnding: boolean): boolean {
    if (this.isTaking || this.taken !== undefined) return false;
    const isWanted = isEnding
      ? !reachesEnd(this.marks, head)
      : wantsBase(this.marks, head, this.plan);
    const nowMs = performance.now();
    this.wantedSinceMs = isWanted ? (this.wantedSinceMs ?? nowMs) : undefined;
    if (this.wantedSinceMs === undefined || nowMs < (this.failure?.untilMs ?? 0)) return false;
    const isQuiet = head.toTs >= head.wholeSinceTs;
    if (!isQuiet && nowMs - this.wantedSinceMs < PATIENT_INTERVALS * this.plan.intervalMs)
      return false;
    return (isEnding && isQuiet) || pauseMs(this.marks, head, this.plan) === 0;
  }

  private async take(head: SegmentHead): Promise<void> {
    const { key, target, intervalMs } = this.plan;
    const now = (): Promise<bigint> => patiently(() => this.session.pd.getTimestamps(1));
    this.isTaking = true;
    let name: string | undefined;
    try {
      name = baseNameAt(await now());
      const { files, timestamp } = await backUp(target, this.session, {
        key,
        folders: ["bases", name],
      });
      this.taken = {
        name,
        number: head.number + 1,
        previousId: head.id,
        fromTs: head.toTs,
        isWhole: head.toTs >= head.wholeSinceTs,
        snapshotTs: BigInt(timestamp),
        firstTs: await now(),
        bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
        logBytes: head.logBytes,
      };
      this.failure = undefined;
    } catch (error) {
      const count = (this.failure?.count ?? 0) + 1;
      const untilMs =
        performance.now() + intervalMs * Math.min(2 ** (count - 1), RETRY_INTERVALS_MAX);
      this.failure = { reason: errorMessage(error), count, untilMs };
      if (name !== undefined) this.leftovers = [...this.leftovers, name];
      this.prune(head);
    }
    this.isTaking = false;
    this.wantedSinceMs = undefined;
  }

  private async removeOld(head: SegmentHead): Promise<void> {
    const { target } = this;
    for (const name of this.leftovers) {
      await target.removeBase(name);
      this.leftovers = this.leftovers.filter((other) => other !== name);
    }
    await target.log.removeUnfinished();
    const needed = oldestNeeded(this.marks, head.toTs, this.plan);
    if (needed === undefined || !(await hasFiles(target, needed))) return;
    const older = this.marks.filter(({ firstTs }) => firstTs < needed.firstTs);
    for (const mark of older) {
      await target.removeBase(mark.name);
      this.marks = this.marks.filter((other) => other !== mark);
    }
    // The oldest first: a copy of this cluster that knows only a removed segment must not find it last.
    for (const number of await target.numbers())
      if (number < needed.number) await target.removeSegment(number);
  }
}

async function hasFiles(target: LogTarget, { name }: BaseMark): Promise<boolean> {
  const place = target.bases.below(name);
  try {
    for (const file of (await readManifest(place)).files)
      if ((await place.input(file.name))?.size !== file.size) return false;
    return true;
  } catch (error) {
    if (isDamage(error)) return false;
    throw error;
  }
}
