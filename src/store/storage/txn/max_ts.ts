/**
 * max_ts of this store: raised by reads, refreshed from PD for each region that a peer here begins
 * to lead, and bounded by PD's clock. A new leader does not know the reads of earlier leaders; a
 * timestamp that PD gives after the election is above all of them.
 *
 * An async commit or 1PC commits above max_ts. If that were ahead of PD, later transactions would not see the commit,
 * and the next leader's `leadsSince` would not cover it. Two checks prevent that:
 * - A read is compared with an estimate of PD's clock, and PD is asked only about a read beyond the estimate.
 * - No estimate is exact: PD's time advances in steps, and runs slow after a restart. So a commit relies only on
 *   milliseconds that PD has reached (`ConcurrencyManager.isUnconfirmed`). The logical part is not checked.
 *
 * Source: tikv components/concurrency_manager, raftstore/store/worker/pd.rs update_max_timestamp.
 */
import { assert, type Clock, type Logger, type Timers } from "../../../base/index.js";
import { composeTs, TS_MAX, tsPhysical } from "../../../format/codec/index.js";
import { serverIsBusy } from "../../../format/region/index.js";
import type { PdPort, ReadDelegate } from "../../raftstore/index.js";
import type { ConcurrencyManager } from "../../txn/index.js";
import { type Failure, regionFailure } from "../errors.js";
import type { TxnOptions } from "../options/txn.js";
import { aheadOfPdFailure, invalidMaxTsFailure, type TxnFailure, txnRegionFailure } from "./errors.js";

export interface MaxTsDeps {
  readonly concurrencyManager: ConcurrencyManager;
  readonly pd: Pick<PdPort, "getTimestamps">;
  /** Returns a new timestamp, if a PD in this process can give one at once. */
  readonly ownTimestamp?: (() => bigint | undefined) | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/**
 * The leadership of a region in one term and version. Once `synced`, max_ts covers all earlier
 * reads.
 */
interface Leadership {
  readonly term: bigint;
  readonly version: number;
  synced: boolean;
  asked: boolean;
  /** The end of the millisecond that has synced it. The logical parts of earlier commits may be ahead of PD's. */
  sinceTs?: bigint | undefined;
}

/** Leaderships that are remembered; beyond that all are forgotten, and PD is asked again. */
const LEADERSHIPS_MAX = 65_536;

/** While PD elects its leader, it is asked again so soon and so often. After that, only requests ask. */
const RETRY_MS = 100;
const RETRIES_MAX = 100;

/** A timestamp lags behind PD's clock by up to one step of 50 ms. The estimate allows for two. */
const ESTIMATE_SLACK_MS = 100;
/** How long requests wait for `confirm`. Clients may reach a PD that this store does not. */
const CONFIRM_PATIENCE_MS = 200;

const PD_SILENT = "pd has not confirmed a timestamp that is far ahead of its last one";

export class MaxTs {
  private readonly regions = new Map<number, Leadership>();
  /** Leaderships that wait for the next timestamp from PD. */
  private waiting: Leadership[] = [];
  private isAsking = false;
  /** PD's clock, ms, and when it was read by the monotonic clock. */
  private pdClock: { readonly physicalMs: bigint; readonly atMs: number } | undefined;
  private confirming: Promise<boolean> | undefined;
  /** When PD was last asked, by the monotonic clock. */
  private askedMs = Number.NEGATIVE_INFINITY;
  private cancelRetry: (() => void) | undefined;
  /** Requests that PD has failed since its last answer. */
  private failures = 0;
  private stopped = false;

  constructor(
    private readonly options: TxnOptions,
    private readonly deps: MaxTsDeps,
  ) {}

  /** Reads PD's clock for the first time. */
  start(): void {
    void this.timestamp();
  }

  stop(): void {
    this.stopped = true;
    this.cancelRetry?.();
  }

  /**
   * Raises max_ts to the timestamp of a read. A timestamp ahead of PD's clock is refused, after PD was asked once
   * more: up to `maxTsDriftMs` with an error that clients retry. Returns a promise only if PD must be asked.
   */
  raise(ts: bigint): undefined | Promise<TxnFailure | undefined> {
    return this.tryRaise(ts) ? undefined : this.raiseBeyond(ts);
  }

  /** As `raise`, but returns false, and raises nothing, if PD must be asked first. */
  tryRaise(ts: bigint): boolean {
    const isRaising = ts > this.deps.concurrencyManager.maxTs && ts !== TS_MAX;
    if (isRaising && tsPhysical(ts) > (this.pdClock?.physicalMs ?? 0n)) this.refreshClock();
    if (isRaising && ts > this.estimate(ESTIMATE_SLACK_MS)) return false;
    this.deps.concurrencyManager.updateMaxTs(ts);
    return true;
  }

  /**
   * A PD whose only store is in its process steps every millisecond. If commits had to ask it, readers would have
   * brought a later millisecond by the time of its answer. So the reads themselves are confirmed, by a function call.
   *
   * Any other PD is asked once per interval, and no read waits for that. Without reads, the estimate is not needed.
   */
  private refreshClock(): void {
    const { clock, ownTimestamp } = this.deps;
    const ts = ownTimestamp?.();
    if (ts !== undefined) this.noteIssued(ts, clock.monotonicMs());
    else if (clock.turnMs() - this.askedMs >= this.options.maxTsSyncIntervalMs) void this.timestamp();
  }

  private noteIssued(ts: bigint, atMs: number): void {
    this.deps.concurrencyManager.noteIssued(ts);
    this.pdClock = { physicalMs: tsPhysical(ts), atMs };
  }

  /** As `raise`, for requests outside transactions: resolves with their kind of failure. */
  async refusal(ts: bigint): Promise<Failure | undefined> {
    const refused = await this.raise(ts);
    return refused?.error.type === "region" ? regionFailure(refused.error.error) : undefined;
  }

  private async raiseBeyond(ts: bigint): Promise<TxnFailure | undefined> {
    const { concurrencyManager, logger } = this.deps;
    if (ts > (this.limit ?? 0n)) {
      // PD's timestamps may have leapt, so only a request that is sent now can show that this one is invalid.
      if ((await this.timestamp()) === undefined) return txnRegionFailure(serverIsBusy(PD_SILENT, PD_SILENT));
      const limit = this.estimate(this.options.maxTsDriftMs);
      if (ts > limit) {
        logger.warn("a read is too far ahead of pd's clock", { ts, limit });
        return invalidMaxTsFailure(ts, limit);
      }
    } else if (!(await this.confirm())) {
      // A new leader of PD may have a later clock. A store that cannot reach it must still serve its timestamps.
      concurrencyManager.updateMaxTs(ts);
    }
    return this.tryRaise(ts) ? undefined : aheadOfPdFailure(ts);
  }

  /**
   * Reads PD's clock, and resolves with whether PD has answered in time. Callers share the request in flight, so
   * nobody waits while that is overdue. Its answer may predate the call, which costs the caller a retry.
   */
  confirm(): Promise<boolean> {
    this.confirming ??= new Promise((resolve) => {
      const cancel = this.deps.timers.after(CONFIRM_PATIENCE_MS, () => resolve(false));
      void this.timestamp().then((ts) => {
        cancel();
        this.confirming = undefined;
        resolve(ts !== undefined);
      });
    });
    return this.confirming;
  }

  /** Whether max_ts covers what earlier leaders of the region have read; asks PD if not. */
  isSynced({ peer, term }: { readonly peer: ReadDelegate; readonly term: bigint }): boolean {
    const { regionId, region } = peer;
    const known = this.regions.get(regionId);
    if (known !== undefined && known.term === term && known.version === region.version) {
      if (!known.synced && !known.asked) this.ask(known);
      return known.synced;
    }
    if (this.regions.size >= LEADERSHIPS_MAX) this.regions.clear();
    const fresh = { term, version: region.version, synced: false, asked: false };
    this.regions.set(regionId, fresh);
    this.ask(fresh);
    return false;
  }

  /** Of a Region that `isSynced`: no record of an earlier leader has a later timestamp. */
  leadsSince({ regionId }: ReadDelegate): bigint {
    return this.regions.get(regionId)?.sinceTs ?? TS_MAX;
  }

  /** Forgets a region that left this store. */
  forget(regionId: number): void {
    this.regions.delete(regionId);
  }

  /** Milliseconds of the newest timestamp that this store has got from PD; 0 before the first. */
  get pdClockMs(): number {
    return Number(this.pdClock?.physicalMs ?? 0n);
  }

  /** Timestamps above this one are invalid; undefined until PD's clock is known. */
  get limit(): bigint | undefined {
    return this.pdClock && this.estimate(this.options.maxTsDriftMs);
  }

  /** Returns the timestamp that PD's clock should show in `aheadMs`. A clock that is not known yet stands at 0. */
  private estimate(aheadMs: number): bigint {
    const { pdClock } = this;
    const passedMs = pdClock === undefined ? 0 : Math.ceil(this.deps.clock.monotonicMs() - pdClock.atMs);
    return composeTs((pdClock?.physicalMs ?? 0n) + BigInt(passedMs + aheadMs), 0n);
  }

  private ask(leadership: Leadership): void {
    assert(!leadership.asked && !leadership.synced, "a leadership waits for one timestamp at a time");
    leadership.asked = true;
    this.waiting.push(leadership);
    if (!this.isAsking) void this.askAll();
  }

  /** Sends one request at a time; leaderships that are added meanwhile share the next one. */
  private async askAll(): Promise<void> {
    assert(!this.isAsking, "one request is under way at a time");
    this.isAsking = true;
    while (this.waiting.length > 0) {
      const batch = this.waiting;
      this.waiting = [];
      const ts = await this.timestamp();
      if (ts !== undefined) this.deps.concurrencyManager.updateMaxTs(ts);
      for (const leadership of batch) {
        leadership.synced = ts !== undefined;
        leadership.sinceTs = ts && composeTs(tsPhysical(ts) + 1n, 0n);
        leadership.asked = false;
      }
      if (ts === undefined) this.retry();
    }
    this.isAsking = false;
  }

  /** Without this, the first commit of each region would be refused after PD has come back. */
  private retry(): void {
    if (this.stopped || this.failures > RETRIES_MAX) return;
    this.cancelRetry ??= this.deps.timers.after(RETRY_MS, () => {
      this.cancelRetry = undefined;
      for (const known of this.regions.values()) if (!known.synced && !known.asked) this.ask(known);
    });
  }

  /** Returns a new timestamp from PD; undefined if PD does not answer. */
  async timestamp(): Promise<bigint | undefined> {
    const { clock, logger, pd } = this.deps;
    const askedMs = clock.monotonicMs();
    this.askedMs = askedMs;
    const reply = await pd.getTimestamps(1);
    if (!reply.ok) {
      if (this.failures++ === 0) logger.warn("max_ts cannot be refreshed", { err: reply.error.message });
      return undefined;
    }
    this.failures = 0;
    // Counted from before the request: the estimate may be too high, never too low.
    this.noteIssued(reply.value, askedMs);
    return reply.value;
  }
}
