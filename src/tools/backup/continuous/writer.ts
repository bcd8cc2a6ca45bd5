/**
 * Writes the log of a continuous backup: it gathers the cluster's changes, and appends a segment at each interval in
 * which there were some. It only carries out what rules/ decides, and does all I/O through WriterDeps, so that a seed
 * can replay it. Not here: audits, bases and retention (bases.ts).
 *
 * A restore replays segments onto a base, which is a full backup. Both lie in the target, a folder or bucket. The tail
 * is the change feed. The ledger is PD's record of the segments that this cluster has claimed, and of the writes that
 * bypass the feed.
 *
 * Invariants:
 * - A segment has all changes of the feed in (fromTs, toTs]. Only `keepLog` fills the builder, and it awaits each step,
 *   so nothing is added between the choice of `toTs` and the upload.
 * - The log does not fork, although the writer of a deposed PD may still run. The target must create a file only if it
 *   is absent, so one writer wins each number. The other ends with Outdated.
 * - A segment is appended only after it was claimed in the ledger, and the one before it was seen in the target.
 * - GC is held at or before the end of the last segment, so the next writer can read again what this one has not
 *   uploaded. Only a start or a new segment renews the hold, so it expires if the writer is stuck.
 *
 * `waits.persistently` repeats its work during an outage, so that work must be safe to repeat.
 */
import { bufferBytes } from "../../../base/config/index.js";
import { assert, errorMessage, KIB, rethrowAssertion, ToolError } from "../../../base/index.js";
import { BackupKeyError } from "../../../engine/external_storage/index.js";
import { isPresent } from "../log/generations.js";
import { SegmentBuilder, type SegmentHead } from "../log/segment.js";
import { orDamage } from "../log/target.js";
import { type Attachment, askPredecessor, attach, Outdated, targetGone } from "./attach.js";
import { BaseKeeper } from "./bases.js";
import type { WriterOrder } from "./plan.js";
import { greater, LogState } from "./rules/log_state.js";
import type { Tail, WriterDeps } from "./source.js";
import { Waits } from "./waits.js";

/** A segment up to this size is read back before the next one. Of a larger one, only the name is. */
const READ_BACK_BYTES = 256 * KIB;
/** How often changes are taken from the watches, and how often while something waits for them. */
const COLLECT_MS = 250;
const HURRIED_MS = 20;
/** How often a resting feed is asked to move while the writer depends on that, and how long a step waits for it. */
const ASK_MS = 1000;

/** The progress of the order "catchUp". */
interface CatchUp {
  endTs?: bigint;
  phase: "log" | "chores" | "over";
}

/** The writer's state while it follows the change feed. */
interface Following {
  readonly attachment: Attachment;
  readonly log: LogState;
  readonly tail: Tail;
  readonly bases: BaseKeeper;
}

/**
 * Whether the first base exists while the last segment still says `isBeforeBase`. Another segment is needed then: if
 * the base were lost, the target would look like a backup that never had one, and not like a damaged one.
 */
function deniesBase({ bases, log }: Following): boolean {
  return log.head.isBeforeBase === true && bases.state.restorableTs !== undefined;
}

export class LogWriter {
  private readonly waits: Waits;
  private builder = new SegmentBuilder();
  private bases: BaseKeeper | undefined;
  private catchUp: CatchUp | undefined;
  /** The size of the last segment, if this writer has appended it. */
  private headBytes = Number.POSITIVE_INFINITY;
  /** When the feed was last asked for the present. */
  private askedMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly deps: WriterDeps) {
    this.waits = new Waits(deps);
  }

  obey(order: WriterOrder): void {
    this.catchUp = order === "catchUp" ? { phase: "log" } : undefined;
    if (order === "pause" || order === "stop") void this.bases?.interrupt();
    this.waits.obey(order);
  }

  /** Resolves after it has reported "ended". */
  async run(): Promise<void> {
    const error = await this.follow()
      .then((following) => this.keepLog(following))
      // Assertions: the work of this thread ends, and its owner reports the message.
      .catch((cause: unknown) => cause);
    await this.bases?.interrupt();
    const advice = error instanceof BackupKeyError ? "; a new key needs a new target" : "";
    const failure = error instanceof Outdated ? undefined : errorMessage(error) + advice;
    this.deps.tell({ kind: "ended", failure });
  }

  /** Finds the end of the log, and subscribes there. */
  private async follow(): Promise<Following> {
    const { deps, waits } = this;
    const { source, tell } = deps;
    const attachment = await waits.persistently(() => attach(deps));
    const { generation, head } = attachment;
    // This store may be a restored copy whose original still runs but is idle. The original gets time to append a
    // segment, which makes this generation of the log a branch. Otherwise restores would prefer the copy.
    if (head.number === 0) await waits.sleep(await waits.persistently(() => askPredecessor(deps, generation)));
    const bases = new BaseKeeper(deps, waits, attachment);
    this.bases = bases;
    await waits.persistently(async () => {
      await attachment.files.log.removeUnfinished().catch(rethrowAssertion);
      await bases.audit(head);
    });
    const { restorableTs } = bases.state;
    const found = bases.obstacle(head);
    const obstacle = found?.isFault ? found : { reason: "it is reading what has changed", isFault: false };
    tell({ kind: "progress", restorableTs, currentTs: restorableTs, obstacle });
    for (let fromTs = head.id === "" ? await this.now() : head.toTs; ; fromTs = await this.now()) {
      // The hold comes first, or GC could remove versions that the feed has yet to scan. If GC has passed `fromTs`
      // already, there is no tail: the log continues from the present, and LogState records the gap.
      await this.holdGc(bases, fromTs);
      const tail = await waits.persistently(() => source.follow(fromTs));
      if (tail !== undefined) return { attachment, bases, tail, log: new LogState(head, fromTs, deps.plan.intervalMs) };
      const detail = "GC has passed the end of its log";
      tell({ kind: "note", text: "the continuous backup needs a new base", detail });
    }
  }

  private async keepLog(following: Following): Promise<never> {
    const { bases, log, tail } = following;
    const { monotonicMs, plan } = this.deps;
    // A segment is forced as soon as the feed reaches `wantedTs`. The first is wanted at once, even if it is empty:
    // only a successful append shows that no other writer has continued the log.
    let wantedTs = log.fromTs + 1n;
    // Without changes, the writer sleeps until its next step.
    let hasChanges = true;
    tail.onChanges(() => {
      if (!hasChanges) this.waits.wake();
      hasChanges = true;
    });
    for (;;) {
      const { catchUp } = this;
      // The timestamp is taken after the order, so it covers every commit that was acknowledged before the order.
      if (catchUp !== undefined) catchUp.endTs ??= await this.now();
      wantedTs = [catchUp?.endTs ?? 0n, bases.state.awaitedTs ?? 0n].reduce(greater, wantedTs);
      if (deniesBase(following)) wantedTs = greater(wantedTs, log.head.toTs + 1n);
      const isAwaited = wantedTs > log.head.toTs;
      if (isAwaited) tail.hurry(wantedTs);
      const isHurried = isAwaited || (catchUp !== undefined && catchUp.phase !== "over");
      // A store without writes resolves timestamps only on request. Reaching `wantedTs` is not enough: a step needs a
      // timestamp that no earlier step has had, and a base must begin after the window of an unlogged write.
      const needsTime = isHurried || !log.isWhole;
      if (needsTime && monotonicMs() - this.askedMs >= ASK_MS) await this.askForPresent(tail);
      const mayRest = !hasChanges && !needsTime && bases.isIdle && this.waits.order === "run";
      const restMs = mayRest ? Math.ceil(log.stepDueInMs(monotonicMs())) : COLLECT_MS;
      await this.waits.nap(Math.min(isHurried ? HURRIED_MS : restMs, plan.intervalMs));
      await this.waits.unpaused();
      const isTime = log.isStepDue(monotonicMs());
      if (isTime && !isHurried) await this.advanceIdleFeed(following);
      if (isTime) hasChanges = !this.builder.isEmpty;
      const toTs = tail.collect(this.builder) ?? (isTime || isHurried ? await this.now() : log.fromTs);
      const isForced =
        (isAwaited && toTs >= wantedTs) || log.becomesWhole(toTs) || this.builder.bytes >= bufferBytes("backupSegment");
      if (isTime || isForced) await this.step(following, toTs, isForced);
      if (catchUp !== undefined) await this.advance(following, catchUp);
    }
  }

  /** Otherwise the step would take a resting feed for stalled, and would not answer the probe of a restored copy. */
  private async advanceIdleFeed({ log, tail }: Following): Promise<void> {
    const { deps, waits } = this;
    const isStill = (): boolean => {
      const toTs = tail.collect(this.builder);
      return toTs !== undefined && !log.hasMoved(toTs);
    };
    if (!isStill()) return;
    await this.askForPresent(tail);
    while (waits.order === "run" && deps.monotonicMs() - this.askedMs < ASK_MS && isStill())
      await waits.nap(Math.min(COLLECT_MS, deps.plan.intervalMs));
    await waits.unpaused();
  }

  private async askForPresent(tail: Tail): Promise<void> {
    tail.hurry(await this.now());
    this.askedMs = this.deps.monotonicMs();
  }

  /** Appends a segment up to `toTs` if there is a reason. */
  private async step(following: Following, toTs: bigint, isForced: boolean): Promise<void> {
    const { bases, log, attachment, tail } = following;
    const { builder, deps, waits } = this;
    const { monotonicMs, source, tell } = deps;
    if (!log.beginStep(monotonicMs(), toTs)) {
      const reason = "the change feed is stalled, for example by a long transaction or a Region without a leader";
      return tell({ kind: "waits", reason, isFault: false });
    }
    // The ledger is read after the changes were collected. In the other order, a store could announce and run a range
    // delete after the read and below `toTs`, and the segment would pass for complete without it.
    const runBefore = tail.liveRun;
    const [ledger, pd] = await waits.persistently(() => Promise.all([source.ledger(), source.state()]));
    // A claim beyond our last segment is another writer's, so another PD has led meanwhile. Claims that were there at
    // the start do not count: they may be of uploads that failed, and would then end every new writer.
    const isKnown = ({ id }: { id: string }): boolean => attachment.claims.some((it) => it.id === id);
    const isOvertaken = ledger.claims.some((it) => it.number > log.head.number && !isKnown(it));
    // An unsafe recovery may lose writes that the log has, so later changes belong in a new generation. The ledger
    // records it before a recovered range has changes, so if the builder has any of those, this read shows it.
    const isRecovered = ledger.recoveryId !== attachment.generation.recoveryId;
    // Without `pd`, the keyspaces are no longer those that the tail follows.
    if (isOvertaken || isRecovered || pd === undefined) throw new Outdated();
    // LogState takes `run` to mean that the feed was live when PD read the ledger. A rescan that ended during the call
    // could have missed versions because of a range delete that this ledger does not show yet.
    const run = runBefore === tail.liveRun ? runBefore : undefined;
    const bytes = builder.isEmpty ? undefined : builder.bytes;
    const isAsked = (): Promise<boolean> => attachment.files.isAskedFor(log.head.number + 1);
    const hasSeveralStores = (ledger.storeCount ?? 0) > 1 || undefined;
    const hasNews = bytes !== undefined || hasSeveralStores !== log.head.hasSeveralStores;
    const isWanted = isForced || hasNews || (await waits.persistently(isAsked));
    const next = log.step({
      nowMs: monotonicMs(),
      toTs,
      bytes,
      ledger,
      pd,
      run,
      isForced: isWanted,
    });
    assert(next !== undefined || bytes === undefined, "collected changes are appended before progress is reported");
    if (next !== undefined) await this.append(following, { ...next, hasSeveralStores });
    await bases.onHead(log.head);
    const { restorableTs } = bases.state;
    tell({
      ...{ kind: "progress", restorableTs },
      currentTs: bases.state.reaches(log.head) ? toTs : restorableTs,
      obstacle: bases.obstacle(log.head),
    });
  }

  private async append(following: Following, next: Omit<SegmentHead, "id">): Promise<void> {
    const { bases, log, attachment } = following;
    const { monotonicMs, newId, plan, source } = this.deps;
    const intervalMs = this.catchUp === undefined ? plan.intervalMs : undefined;
    const hadNoBase = log.head.number === 0 ? attachment.generation.originTs === undefined : log.head.isBeforeBase;
    const isBeforeBase = (hadNoBase && bases.state.restorableTs === undefined) || undefined;
    // All attempts use one id. If an upload succeeds but its answer is lost, the retry finds the file and recognizes it
    // by that id.
    const head: SegmentHead = { id: newId(), intervalMs, ...next, isBeforeBase };
    const bytes = await this.builder.finish(head);
    let isClaimed = false;
    const isOurs = await this.waits.persistently(async () => {
      await this.checkHead(following);
      // Checked in each attempt: during a long outage of the target, a restored store may have replaced this one.
      if (bases.isAuditDue) await bases.audit(log.head);
      // The claim precedes the upload. After a crash in the other order, the next writer would find a last segment
      // without a claim, take it for another cluster's, and refuse the target.
      if (!isClaimed) await source.claim(head, bases.state.restorableTs);
      isClaimed = true;
      return attachment.files.append(head, bytes);
    });
    if (!isOurs) throw new Outdated();
    log.onAppended(head, monotonicMs());
    this.builder = new SegmentBuilder();
    this.headBytes = bytes.length;
    // The hold advances only after the upload. Otherwise GC could remove these versions while their only copy is in
    // this process, and a crash would leave a gap.
    await this.holdGc(bases, log.fromTs);
  }

  /**
   * Throws unless the last segment is still there. If the target was emptied or replaced, creating the next file would
   * succeed all the same, and the writer would report progress on a log that cannot be restored.
   */
  private async checkHead({ log: { head }, attachment: { files } }: Following): Promise<void> {
    const { place } = this.deps;
    if (head.id === "") return;
    const found =
      this.headBytes > READ_BACK_BYTES
        ? await files.has(head.number)
        : await orDamage(files.head(head.number)).then((it) => !(it instanceof ToolError) && it.id === head.id);
    if (!found) throw (await isPresent(place)) ? new Outdated() : targetGone(place);
  }

  /** Reports the progress of the order "catchUp". */
  private async advance(following: Following, catchUp: CatchUp): Promise<void> {
    const { bases, log } = following;
    const { tell } = this.deps;
    const isSafe = (): boolean => log.head.toTs >= (catchUp.endTs ?? 0n) && bases.state.reaches(log.head);
    if (catchUp.phase === "log" && isSafe()) {
      // The process may exit on "caughtUp", and `isSafe` rests on the last audit, so the files are checked again.
      await this.waits.persistently(() => this.checkHead(following).then(() => bases.audit(log.head)));
      await bases.onHead(log.head);
      const { restorableTs } = bases.state;
      const obstacle = bases.obstacle(log.head);
      tell({ kind: "progress", restorableTs, currentTs: restorableTs, obstacle });
      // The audit may have found a loss. Or a new order has arrived during the awaits, and this answer would be taken
      // for its own, although it needs a later `endTs`.
      if (!isSafe() || catchUp !== this.catchUp) return;
      catchUp.phase = "chores";
      tell({ kind: "caughtUp" });
    }
    if (catchUp.phase !== "chores" || !bases.isIdle || catchUp !== this.catchUp) return;
    if (deniesBase(following)) return;
    catchUp.phase = "over";
    tell({ kind: "idle" });
  }

  /**
   * Holds GC at `fromTs`, or at the start of an unfinished base if that is earlier, so that the base can resume. If GC
   * has passed that start, the log still needs its hold.
   */
  private holdGc({ state }: BaseKeeper, fromTs: bigint): Promise<unknown> {
    const { source } = this.deps;
    const { heldTs = fromTs } = state;
    return this.waits.persistently(
      async () => (heldTs < fromTs && (await source.holdGc(heldTs))) || source.holdGc(fromTs),
    );
  }

  private now(): Promise<bigint> {
    return this.waits.persistently(() => this.deps.source.now());
  }
}
