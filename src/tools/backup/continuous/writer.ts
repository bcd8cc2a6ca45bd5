/**
 * Writes the log of a continuous backup: it gathers the cluster's changes, and appends a segment at each interval in
 * which there were some. It only carries out what rules/ decides, and does all I/O through WriterDeps, so that a seed
 * can replay it. Not here: audits, bases and retention (bases.ts).
 *
 * Invariants:
 * - A segment is appended only after the one before it was seen in the target.
 * - GC is held at the end of the last segment, and only a start or a new segment renews that hold.
 */
import { bufferBytes } from "../../../base/config/index.js";
import { errorMessage, KIB, rethrowAssertion, ToolError } from "../../../base/index.js";
import { BackupKeyError } from "../../../engine/external_storage/index.js";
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

/** Whether the log has yet to say that the first base is there. Until then, its loss would look like a new backup. */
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
    // The first segment shows that the log is ours.
    let wantedTs = log.fromTs + 1n;
    for (;;) {
      const { catchUp } = this;
      if (catchUp !== undefined) catchUp.endTs ??= await this.now();
      wantedTs = [catchUp?.endTs ?? 0n, bases.state.awaitedTs ?? 0n].reduce(greater, wantedTs);
      if (deniesBase(following)) wantedTs = greater(wantedTs, log.head.toTs + 1n);
      const isAwaited = wantedTs > log.head.toTs;
      if (isAwaited) tail.hurry(wantedTs);
      const isHurried = isAwaited || (catchUp !== undefined && catchUp.phase !== "over");
      await this.waits.nap(Math.min(isHurried ? HURRIED_MS : COLLECT_MS, plan.intervalMs));
      await this.waits.unpaused();
      const isTime = log.isStepDue(monotonicMs());
      const toTs = tail.collect(this.builder) ?? (isTime || isHurried ? await this.now() : log.fromTs);
      const isForced =
        (isAwaited && toTs >= wantedTs) || log.becomesWhole(toTs) || this.builder.bytes >= bufferBytes("backupSegment");
      if (isTime || isForced) await this.step(following, toTs, isForced);
      if (catchUp !== undefined) await this.advance(following, catchUp);
    }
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
    const runBefore = tail.liveRun;
    const [ledger, pd] = await waits.persistently(() => Promise.all([source.ledger(), source.state()]));
    // Another member has led meanwhile, or the keyspaces have changed.
    const isKnown = ({ id }: { id: string }): boolean => attachment.claims.some((it) => it.id === id);
    const isOvertaken = ledger.claims.some((it) => it.number > log.head.number && !isKnown(it));
    // The ledger is read after the changes, and knows of a recovery before a recovered range has any.
    const isRecovered = ledger.recoveryId !== attachment.generation.recoveryId;
    if (isOvertaken || isRecovered || pd === undefined) throw new Outdated();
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
    if (next !== undefined) await this.append(following, { ...next, hasSeveralStores });
    await bases.onHead(log.head);
    const [silent] = ledger.silentStoreIds;
    const reason = `store ${silent} runs an older version, so only bases are taken; upgrade it`;
    const { restorableTs } = bases.state;
    tell({
      ...{ kind: "progress", restorableTs },
      currentTs: bases.state.reaches(log.head) ? toTs : restorableTs,
      obstacle: silent === undefined ? bases.obstacle(log.head) : { reason, isFault: true },
    });
  }

  private async append(following: Following, next: Omit<SegmentHead, "id">): Promise<void> {
    const { bases, log, attachment } = following;
    const { monotonicMs, newId, plan, source } = this.deps;
    const intervalMs = this.catchUp === undefined ? plan.intervalMs : undefined;
    const hadNoBase = log.head.number === 0 ? attachment.generation.originTs === undefined : log.head.isBeforeBase;
    const isBeforeBase = (hadNoBase && bases.state.restorableTs === undefined) || undefined;
    const head: SegmentHead = { id: newId(), intervalMs, ...next, isBeforeBase };
    const bytes = await this.builder.finish(head);
    let isClaimed = false;
    const isOurs = await this.waits.persistently(async () => {
      await this.checkHead(following);
      // Also after a long time without the target, in which a restored store may have replaced this one.
      if (bases.isAuditDue) await bases.audit(log.head);
      if (!isClaimed) await source.claim(head, bases.state.restorableTs);
      isClaimed = true;
      return attachment.files.append(head, bytes);
    });
    if (!isOurs) throw new Outdated();
    log.onAppended(head, monotonicMs());
    this.builder = new SegmentBuilder();
    this.headBytes = bytes.length;
    await this.holdGc(bases, log.fromTs);
  }

  /** Throws Outdated unless the last segment is still there. */
  private async checkHead({ log: { head }, attachment: { files } }: Following): Promise<void> {
    const { place } = this.deps;
    if (head.id === "") return;
    const found =
      this.headBytes > READ_BACK_BYTES
        ? await files.has(head.number)
        : await orDamage(files.head(head.number)).then((it) => !(it instanceof ToolError) && it.id === head.id);
    if (!found) throw (await place.exists()) ? new Outdated() : targetGone(place);
  }

  /** Reports the progress of the order "catchUp". */
  private async advance(following: Following, catchUp: CatchUp): Promise<void> {
    const { bases, log } = following;
    const { tell } = this.deps;
    const isSafe = (): boolean => log.head.toTs >= (catchUp.endTs ?? 0n) && bases.state.reaches(log.head);
    if (catchUp.phase === "log" && isSafe()) {
      await this.waits.persistently(() => this.checkHead(following).then(() => bases.audit(log.head)));
      await bases.onHead(log.head);
      const { restorableTs } = bases.state;
      const obstacle = bases.obstacle(log.head);
      tell({ kind: "progress", restorableTs, currentTs: restorableTs, obstacle });
      if (!isSafe() || catchUp !== this.catchUp) return;
      catchUp.phase = "chores";
      tell({ kind: "caughtUp" });
    }
    if (catchUp.phase !== "chores" || !bases.isIdle || catchUp !== this.catchUp) return;
    if (deniesBase(following)) return;
    catchUp.phase = "over";
    tell({ kind: "idle" });
  }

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
