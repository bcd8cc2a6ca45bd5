/**
 * Writes the log of a continuous backup: it gathers the cluster's changes, and appends a segment at each
 * interval in which there were some. Not here: bases and retention (bases.ts).
 *
 * Invariants:
 * - A segment ends at a resolved timestamp, and PD's ledger is read after that. So each unlogged write that
 *   lies before its end is known when it is written.
 * - GC is held at the end of the last segment, and only a start or a new segment renews that hold.
 */
import { randomUUID } from "node:crypto";
import { type Capability, errorMessage, MIB, TikvError } from "../../base/index.js";
import { WatchTooOldError } from "../../client/index.js";
import { tsPhysical } from "../../codec/index.js";
import { backupPlace } from "../../external_storage/index.js";
import type { LedgerView } from "../../pd/index.js";
import { BACKUP_SERVICE_ID } from "../../region/index.js";
import { sleep, startTimer } from "../../timers/index.js";
import { patiently } from "../../transfer/index.js";
import { SegmentBuilder, type SegmentHead } from "../log/segment.js";
import { LogTarget } from "../log/target.js";
import type { Session } from "../snapshot/backup.js";
import { type Access, accessTo } from "../snapshot/parts.js";
import { keyspacesOf, type PdState, readPdState } from "../snapshot/pd_state.js";
import { BaseKeeper } from "./bases.js";
import { claim, ledgerOf, ownHead } from "./ownership.js";
import type { ContinuousPlan, TellNews } from "./plan.js";
import { FeedTail, loggedParts } from "./tail.js";

/** A segment ends early at this size. */
const SEGMENT_BYTES = 16 * MIB;
/** An idle log gets an empty segment after so many intervals, so that their moments can be restored. */
const IDLE_INTERVALS = 12;
const PRUNE_INTERVALS = 720;
/** How often changes are taken from the watches, and how often while something waits for them. */
const COLLECT_MS = 250;
const HURRIED_MS = 20;
const RETRY_MS = 1000;
/** The writer repeats a request by itself, and meanwhile tells why it waits. */
const S3_TRIES = 2;

/** What comes before the first segment. */
const NO_HEAD: SegmentHead = {
  ...{ number: 0, id: "", previousId: "", logBytes: 0, lastId: 0 },
  ...{ fromTs: 0n, toTs: 0n, wholeSinceTs: 0n },
};

const greater = (a: bigint, b: bigint): bigint => (a > b ? a : b);

/** Barriers move all the time, and a base has them. */
const settingsOf = ({ barriers: _, ...settings }: PdState): string => JSON.stringify(settings);

/** What the writer has when it follows the cluster. */
interface Following {
  readonly access: Access;
  readonly layout: string;
  readonly tail: FeedTail;
  readonly bases: BaseKeeper;
}

export class LogWriter {
  private readonly target: LogTarget;
  private head = NO_HEAD;
  /** Where the next segment begins. Above the end of the last one if GC has taken what lies between. */
  private fromTs = 0n;
  private wholeSinceTs = 0n;
  private builder = new SegmentBuilder();
  /** The run of the tail when the ledger last showed no unlogged write ahead. */
  private cleanRun: string | undefined;
  /** PD's settings in the log, and up to when they are known to have held. */
  private settings = { text: "", untilTs: 0n };
  private readonly lastMs = { step: 0, append: 0, prune: Number.NEGATIVE_INFINITY };
  private isEnding = false;
  private wake = (): void => {};

  constructor(
    private readonly plan: ContinuousPlan,
    private readonly session: Session,
    private readonly tell: TellNews,
  ) {
    this.target = new LogTarget(backupPlace(plan.target, { key: plan.key, triesMax: S3_TRIES }));
  }

  /** Makes `run` resolve once all commits so far are in the backup. */
  end(): void {
    this.isEnding = true;
    this.wake();
  }

  /** Resolves to true after `end`. If it rejects, or the keyspaces have changed, a new writer must go on. */
  async run(): Promise<boolean> {
    const following = await this.follow();
    const { bases, tail } = following;
    // The first segment shows that the log is ours.
    let wantedTs = this.fromTs + 1n;
    let endTs: bigint | undefined;
    for (;;) {
      if (this.isEnding) endTs ??= await this.now();
      wantedTs = [endTs ?? 0n, bases.awaitedTs ?? 0n].reduce(greater, wantedTs);
      const isAwaited = wantedTs > this.head.toTs;
      if (isAwaited) tail.hurry(wantedTs);
      const isHurried = isAwaited || this.isEnding || bases.isTaking;
      await this.nap(isHurried ? HURRIED_MS : COLLECT_MS);
      const isTime = performance.now() - this.lastMs.step >= this.plan.intervalMs;
      const resolvedTs =
        tail.collect(this.builder) ?? (isTime || isHurried ? await this.now() : this.fromTs);
      const isForced =
        (isAwaited && resolvedTs >= wantedTs) ||
        bases.awaitsSegment(this.head, resolvedTs) ||
        this.builder.bytes >= SEGMENT_BYTES;
      if (!isTime && !isForced) continue;
      if (!(await this.step(following, resolvedTs, isForced))) return false;
      if (endTs !== undefined && this.head.toTs >= endTs && bases.obstacle(this.head) === undefined)
        break;
    }
    await tail.close();
    return true;
  }

  /** Finds the end of the log, and subscribes there. */
  private async follow(): Promise<Following> {
    const { config, pd } = this.session;
    const { plan, target } = this;
    const access = await accessTo(pd, config);
    const head = await this.persistently(async () => ownHead(target, await ledgerOf(pd)));
    const bases = await this.persistently(() =>
      BaseKeeper.open(target, plan, this.session, this.tell),
    );
    if (head === undefined) await this.persistently(() => target.log.make());
    // Stores keep the history of raw keys only from then on.
    if (access.mode === "V2")
      await patiently(() => pd.agreeOnCapabilities(["raw-feed" satisfies Capability]));
    const parts = loggedParts(access, await keyspacesOf(pd));
    const following = { access, bases, layout: JSON.stringify(parts) };
    this.tell({ kind: "waits", reason: "it is reading what has changed", isFault: false });
    if (head !== undefined) {
      this.head = head;
      this.fromTs = head.toTs;
      this.wholeSinceTs = head.wholeSinceTs;
      await this.holdGc();
      try {
        return { ...following, tail: await FeedTail.open(access, parts, head.toTs) };
      } catch (error) {
        if (!(error instanceof WatchTooOldError)) throw error;
        this.tell({
          kind: "note",
          text: "the continuous backup needs a new base",
          detail: error.message,
        });
      }
    }
    this.fromTs = await this.now();
    await this.holdGc();
    this.wholeSinceTs = greater(this.wholeSinceTs, this.fromTs);
    return { ...following, tail: await FeedTail.open(access, parts, this.fromTs) };
  }

  /** Appends a segment up to `toTs` if there is a reason. Returns false if the parts have changed. */
  private async step(
    { access, bases, layout, tail }: Following,
    toTs: bigint,
    isForced: boolean,
  ): Promise<boolean> {
    const { lastMs, plan, session } = this;
    lastMs.step = performance.now();
    if (toTs <= this.fromTs || toTs <= this.settings.untilTs) {
      const reason =
        "the change feed stands still, as behind a long transaction or a Region without a leader";
      this.tell({ kind: "waits", reason, isFault: false });
      return true;
    }
    const runBefore = tail.liveRun;
    const [ledger, pd] = await Promise.all([
      ledgerOf(session.pd),
      readPdState(session.pd, () => {}),
    ]);
    if (JSON.stringify(loggedParts(access, pd.keyspaces)) !== layout) return false;
    const breakTs = this.noteUnlogged(
      ledger,
      toTs,
      runBefore === tail.liveRun ? runBefore : undefined,
    );
    const isNewState = settingsOf(pd) !== this.settings.text;
    const isStale = lastMs.step - lastMs.append >= IDLE_INTERVALS * plan.intervalMs;
    if (isForced || isStale || isNewState || breakTs !== undefined || !this.builder.isEmpty) {
      const state = isNewState
        ? { pd, pdAfterTs: greater(this.settings.untilTs, this.fromTs) }
        : {};
      await this.append({ toTs, breakTs, lastId: ledger.lastId, ...state });
    }
    this.settings = { text: settingsOf(pd), untilTs: toTs };
    const hasNewBase = (bases.awaitedTs ?? toTs + 1n) <= this.head.toTs;
    await this.persistently(() => bases.onHead(this.head, this.isEnding));
    if (hasNewBase || lastMs.step - lastMs.prune >= PRUNE_INTERVALS * plan.intervalMs) {
      lastMs.prune = lastMs.step;
      bases.prune(this.head);
    }
    const [silent] = ledger.silentStoreIds;
    const obstacle =
      silent === undefined
        ? bases.obstacle(this.head)
        : {
            reason: `store ${silent} runs an older version, so only bases are taken; upgrade it`,
            isFault: true,
          };
    this.tell(
      obstacle ? { kind: "waits", ...obstacle } : { kind: "safe", atMs: Number(tsPhysical(toTs)) },
    );
    return true;
  }

  /**
   * Raises `wholeSinceTs` beyond the unlogged writes of the ledger. If it does, it returns up to where the log
   * before them holds. That is their beginning only if the changes came live: a later scan of the stores
   * would miss those that a range delete has taken.
   */
  private noteUnlogged(
    { silentStoreIds, windows }: LedgerView,
    toTs: bigint,
    run: string | undefined,
  ): bigint | undefined {
    const known = windows.map(({ fromTs, untilTs }) => ({
      fromTs: BigInt(fromTs),
      untilTs: BigInt(untilTs),
    }));
    if (silentStoreIds.length > 0) known.unshift({ fromTs: 0n, untilTs: toTs + 1n });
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

  private async append(
    own: Pick<SegmentHead, "breakTs" | "lastId" | "pd" | "pdAfterTs" | "toTs">,
  ): Promise<void> {
    const { builder, fromTs, head: last, target, wholeSinceTs } = this;
    const { pd } = this.session;
    const head: SegmentHead = {
      ...{ number: last.number + 1, id: randomUUID(), previousId: last.id },
      ...{ fromTs, wholeSinceTs, logBytes: last.logBytes + builder.bytes },
      ...own,
      // After a gap, the log before it does not go on.
      breakTs: fromTs === last.toTs ? own.breakTs : undefined,
    };
    const bytes = await builder.finish(head);
    await claim(pd, target, head);
    if (!(await this.persistently(() => target.append(head, bytes))))
      throw new Error(`another writer has made ${target.pathOf(head.number)}`);
    this.head = head;
    this.fromTs = head.toTs;
    this.builder = new SegmentBuilder();
    this.lastMs.append = performance.now();
    await this.holdGc();
  }

  private async holdGc(): Promise<void> {
    const seconds = Math.ceil(this.plan.gcHoldMs / 1000);
    await patiently(() =>
      this.session.pd.updateServiceGcSafePoint(BACKUP_SERVICE_ID, seconds, this.fromTs),
    );
  }

  /** Repeats `work` for as long as the target fails. A new writer would have to scan the stores again. */
  private async persistently<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof TikvError) || error.code !== "RUTILE:ExternalStorage:Failed")
          throw error;
        this.tell({ kind: "waits", reason: errorMessage(error), isFault: true });
        await sleep(Math.min(RETRY_MS, this.plan.intervalMs));
      }
    }
  }

  private now(): Promise<bigint> {
    return patiently(() => this.session.pd.getTimestamps(1));
  }

  private nap(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = startTimer(resolve, Math.min(ms, this.plan.intervalMs));
      this.wake = () => {
        timer.stop();
        resolve();
      };
    });
  }
}
