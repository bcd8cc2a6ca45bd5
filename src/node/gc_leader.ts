/**
 * PD's own GC leader, for clusters in which no TiDB does this. At an interval it resolves the locks
 * of transactions that are older than the data's life time; only then does it publish the safe
 * point up to which stores delete old versions. It runs until a safe point is moved from outside.
 *
 * Order of a round: target = now - life time, at most the lowest barrier → locks resolved in all
 * regions → below the oldest transaction that is alive → at most the oldest read that goes on → txn
 * safe point → GC safe point. A round that fails at any step publishes nothing and is repeated. It
 * keeps no state, so a crash between two steps changes nothing.
 *
 * Why locks come first: deletion removes the record that says how a transaction ended, if a newer
 * version hides it. A lock of a committed transaction that is still there could then not be told
 * from a lock of a rolled-back one.
 *
 * A round writes to PD and to each store. So it is skipped while the only store says that it would find nothing.
 *
 * PD stops leading even if it refuses the outside request. A TiDB that keeps versions for a day first asks for a safe
 * point older than PD's; if PD continued, it would delete versions that this TiDB needs.
 *
 * The stores are asked for their oldest readers. A barrier for each reader would cost a write for each renewal, and
 * would also hold back GC when another program leads it.
 *
 * Source of the order: tidb pkg/store/gcworker/gc_worker.go.
 */
import { setMaxListeners } from "node:events";
import { errorMessage, firstWaitMs, LOGICAL_BITS, type Logger, rethrowAssertion } from "../base/index.js";
import { startTimer, type Timer } from "../base/timers/index.js";
import { tsPhysical } from "../format/codec/index.js";
import { READ_PAUSE_MAX_MS } from "../format/region/index.js";
import type { PdGc } from "../pd/index.js";

export interface GcLeaderOptions {
  /** Milliseconds from the end of a round to the start of the next. */
  readonly runIntervalMs: number;
  /** Milliseconds for which versions stay readable after they are overwritten. */
  readonly lifeTimeMs: number;
  /** Milliseconds beyond that for which they stay for a read that goes on without a barrier. */
  readonly maxWaitMs: number;
}

export interface GcLeaderDeps {
  readonly pd: PdGc;
  /** Resolves locks; see GcLocks.resolve of the client. Rejects if one could not be resolved. */
  readonly resolveLocks: (
    safePoint: bigint,
  ) => Promise<{ readonly resolvedLocks: number; readonly oldestAlive: bigint | undefined }>;
  /** Returns GcWorker.dueTs of the store in this process, if there is one. */
  readonly storeDueTs?: (() => bigint | undefined) | undefined;
  readonly logger: Logger;
}

/** The outcome of a round; `safePoint` is where the published one has got to. */
export type GcRound =
  | { readonly kind: "off"; readonly reason: "disabled" | "outside" | "notBootstrapped" }
  | { readonly kind: "nothing" }
  | { readonly kind: "failed"; readonly reason: string }
  | { readonly kind: "published"; readonly safePoint: bigint };

function least(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}

function before(ts: bigint, ms: number): bigint {
  return ts - least(ts, BigInt(ms) << LOGICAL_BITS);
}

export class GcLeader {
  private timer: Timer | undefined;
  private readonly stopping = new AbortController();
  private running: Promise<unknown> = Promise.resolve();
  /** Why the last round failed, so that the same reason is not logged repeatedly. */
  private lastFailure = "";

  constructor(
    private readonly options: GcLeaderOptions,
    private readonly deps: GcLeaderDeps,
  ) {
    // The call to each store listens to it.
    setMaxListeners(0, this.stopping.signal);
  }

  /** Runs a round an interval after the last one, which may have been that of another process. */
  start(): void {
    const { runIntervalMs } = this.options;
    const waitMs = firstWaitMs(runIntervalMs, 0);
    this.after(waitMs, () => this.runDue(runIntervalMs - waitMs));
  }

  /** Runs a round if one is due, and else sets the timer to when it is, but to at most `waitMaxMs`. */
  runDue(waitMaxMs = this.options.runIntervalMs): Promise<GcRound> {
    return this.enqueue(async () => {
      const waitMs = Math.min(await this.dueInMs(), waitMaxMs);
      if (waitMs <= 0) return this.roundAndWait();
      this.after(waitMs, () => this.runUnlessIdle());
      return { kind: "nothing" };
    });
  }

  /** Runs a round after the one that is under way. */
  runNow(): Promise<GcRound> {
    return this.enqueue(() => this.roundAndWait());
  }

  private runUnlessIdle(): Promise<GcRound> {
    return this.enqueue(() => this.roundAndWait(this.isIdle()));
  }

  private isIdle(): boolean {
    const { pd, storeDueTs } = this.deps;
    const dueTs = pd.hasOneStore === true ? storeDueTs?.() : undefined;
    if (dueTs === undefined || pd.nowMs === undefined) return false;
    return pd.nowMs - this.lifeTimeMs < Number(tsPhysical(dueTs));
  }

  private async roundAndWait(skips = false): Promise<GcRound> {
    this.timer?.stop();
    const round: GcRound = skips ? { kind: "nothing" } : await this.round();
    this.after(this.options.runIntervalMs, () => this.runUnlessIdle());
    return round;
  }

  private enqueue(work: () => Promise<GcRound>): Promise<GcRound> {
    const outcome = this.running
      .then<GcRound>(() => (this.stopping.signal.aborted ? { kind: "nothing" } : work()))
      .catch((error: unknown): GcRound => {
        rethrowAssertion(error);
        this.deps.logger.error("gc leader failed", {}, error);
        this.after(this.options.runIntervalMs, () => this.runNow());
        return { kind: "failed", reason: errorMessage(error) };
      });
    this.running = outcome;
    return outcome;
  }

  private after(ms: number, run: () => Promise<GcRound>): void {
    this.timer?.stop();
    if (this.stopping.signal.aborted) return;
    this.timer = startTimer(() => void run(), ms);
    this.timer.unref();
  }

  /**
   * A round publishes its own time less the life time, so the safe point tells when the last one ran. If something
   * has held that round back, the next is due earlier.
   */
  private async dueInMs(): Promise<number> {
    const { pd } = this.deps;
    const now = pd.isBootstrapped && !pd.isLedOutside && !pd.isDisabled ? await pd.now() : undefined;
    if (now === undefined) return this.options.runIntervalMs;
    const { gcSafePoint } = await pd.state();
    const lastMs = Math.max(Number(tsPhysical(gcSafePoint)) + this.lifeTimeMs, pd.createdMs ?? 0);
    return lastMs + this.options.runIntervalMs - Number(tsPhysical(now));
  }

  /**
   * Starts no more rounds and waits for the running one. To end that early, close what resolves its
   * locks.
   */
  async stop(): Promise<void> {
    this.stopping.abort();
    this.timer?.stop();
    await this.running;
  }

  /** Runs one round. */
  async round(): Promise<GcRound> {
    const { pd } = this.deps;
    if (pd.isDisabled) return { kind: "off", reason: "disabled" };
    if (pd.isLedOutside) return { kind: "off", reason: "outside" };
    if (!pd.isBootstrapped) return { kind: "off", reason: "notBootstrapped" };
    // Before the first await: once PD's term has ended, only the configured value is left, which may be shorter.
    const { lifeTimeMs } = this;
    const now = await pd.now();
    if (now === undefined) return this.failed("no timestamp");
    const { barriers, gcSafePoint } = await pd.state();
    const target = barriers.reduce(least, before(now, lifeTimeMs));
    if (target <= gcSafePoint) return { kind: "nothing" };
    let below: bigint;
    try {
      const { oldestAlive, resolvedLocks } = await this.deps.resolveLocks(target);
      below = oldestAlive === undefined ? target : least(target, oldestAlive - 1n);
      this.deps.logger.info("gc resolved locks", { target, resolved_locks: resolvedLocks });
    } catch (error) {
      rethrowAssertion(error);
      return this.failed(errorMessage(error));
    }
    // Last, because a read may begin while locks are resolved.
    return this.publish(await this.behindReads(below, now), gcSafePoint);
  }

  private get lifeTimeMs(): number {
    return this.deps.pd.lifeTimeMs ?? this.options.lifeTimeMs;
  }

  /** Returns how far towards `target` the reads without a barrier let the safe point go. */
  private async behindReads(target: bigint, now: bigint): Promise<bigint> {
    const { lifeTimeMs } = this;
    const { maxWaitMs } = this.options;
    const { logger, pd } = this.deps;
    const bound = before(now, lifeTimeMs + maxWaitMs);
    if (target <= bound) return target;
    // With a pause above the life time, even the shortest reads would hold GC back.
    const read = await pd.oldestRead(Math.min(lifeTimeMs, READ_PAUSE_MAX_MS), this.stopping.signal);
    if (read === undefined || read.ts >= target) return target;
    if (read.ts === 0n || read.ts >= bound) logger.info("gc is waiting for reads", { ...read });
    else logger.warn("gc no longer waits for a read that has run longer than gc.max-wait-time", { ...read });
    return read.ts > bound ? read.ts : bound;
  }

  private async publish(below: bigint, gcSafePoint: bigint): Promise<GcRound> {
    const { pd } = this.deps;
    // Another GC leader may have taken over while locks were resolved.
    if (this.stopping.signal.aborted || pd.isLedOutside) return { kind: "off", reason: "outside" };
    if (below <= gcSafePoint) return { kind: "nothing" };
    const reached = await pd.publish(below);
    if (!reached.ok) return this.failed(reached.error);
    this.lastFailure = "";
    return reached.value > gcSafePoint ? { kind: "published", safePoint: reached.value } : { kind: "nothing" };
  }

  private failed(reason: string): GcRound {
    const { logger } = this.deps;
    if (reason !== this.lastFailure) logger.info("gc publishes nothing", { reason });
    this.lastFailure = reason;
    return { kind: "failed", reason };
  }
}
