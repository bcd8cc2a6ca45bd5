/**
 * max_ts of this store: raised by reads, refreshed from PD for each region that a peer here begins
 * to lead, and bounded by PD's clock. A new leader does not know the reads of earlier leaders; a
 * timestamp that PD gives after the election is above all of them.
 * Source: tikv components/concurrency_manager, raftstore/store/worker/pd.rs update_max_timestamp.
 */
import { assert, type Clock, type Logger, type Timers } from "../../../base/index.js";
import { composeTs, TS_MAX, tsPhysical } from "../../../format/codec/index.js";
import { serverIsBusy } from "../../../format/region/index.js";
import type { PdPort, ReadDelegate } from "../../raftstore/index.js";
import type { ConcurrencyManager } from "../../txn/index.js";
import { type Failure, regionFailure } from "../errors.js";
import type { TxnOptions } from "../options/txn.js";
import { invalidMaxTsFailure, type TxnFailure, txnRegionFailure } from "./errors.js";

export interface MaxTsDeps {
  readonly concurrencyManager: ConcurrencyManager;
  readonly pd: Pick<PdPort, "getTimestamps">;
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
  /** The timestamp that has synced it. */
  sinceTs?: bigint | undefined;
}

/** Leaderships that are remembered; beyond that all are forgotten, and PD is asked again. */
const LEADERSHIPS_MAX = 65_536;

/** While PD elects its leader, it is asked again so soon and so often. After that, only requests ask. */
const RETRY_MS = 100;
const RETRIES_MAX = 100;

const PD_SILENT = "pd has not confirmed a timestamp that is far ahead of its last one";

export class MaxTs {
  private readonly regions = new Map<number, Leadership>();
  /** Leaderships that wait for the next timestamp from PD. */
  private waiting: Leadership[] = [];
  private isAsking = false;
  /** PD's clock, ms, and when it was read by the monotonic clock. */
  private pdClock: { readonly physicalMs: bigint; readonly atMs: number } | undefined;
  private cancel: (() => void) | undefined;
  private cancelRetry: (() => void) | undefined;
  /** Requests that PD has failed since its last answer. */
  private failures = 0;
  private stopped = false;

  constructor(
    private readonly options: TxnOptions,
    private readonly deps: MaxTsDeps,
  ) {}

  /** Starts to read PD's clock, now and in intervals. */
  start(): void {
    void this.readClock();
  }

  stop(): void {
    this.stopped = true;
    this.cancel?.();
    this.cancelRetry?.();
  }

  /**
   * Raises max_ts to the timestamp of a read. A timestamp further ahead of PD's clock than
   * `maxTsDriftMs` is refused, after PD was asked once more: max_ts never falls, so every later 1PC
   * would commit in the future. Returns a promise only for such a timestamp.
   */
  raise(ts: bigint): undefined | Promise<TxnFailure | undefined> {
    return this.tryRaise(ts) ? undefined : this.raiseBeyond(ts);
  }

  /** As `raise`, but returns false, and raises nothing, if PD must be asked first. */
  tryRaise(ts: bigint): boolean {
    const { limit } = this;
    if (ts !== TS_MAX && limit !== undefined && ts > limit) return false;
    this.deps.concurrencyManager.updateMaxTs(ts);
    return true;
  }

  /** As `raise`, for requests outside transactions: resolves with their kind of failure. */
  async refusal(ts: bigint): Promise<Failure | undefined> {
    const refused = await this.raise(ts);
    return refused?.error.type === "region" ? regionFailure(refused.error.error) : undefined;
  }

  private async raiseBeyond(ts: bigint): Promise<TxnFailure | undefined> {
    const { concurrencyManager, logger } = this.deps;
    const hasAnswered = (await this.timestamp()) !== undefined;
    const limit = this.limit ?? ts;
    if (ts > limit) {
      // PD's timestamps may have leapt, so only PD can show that this one is invalid.
      if (!hasAnswered) return txnRegionFailure(serverIsBusy(PD_SILENT, PD_SILENT));
      logger.warn("a read is too far ahead of pd's clock", { ts, limit });
      return invalidMaxTsFailure(ts, limit);
    }
    concurrencyManager.updateMaxTs(ts);
    return undefined;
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

  /** The largest timestamp that a read may have; undefined until PD's clock is known. */
  get limit(): bigint | undefined {
    if (this.pdClock === undefined) return undefined;
    const { physicalMs, atMs } = this.pdClock;
    const passedMs = Math.ceil(this.deps.clock.monotonicMs() - atMs);
    return composeTs(physicalMs + BigInt(passedMs + this.options.maxTsDriftMs), 0n);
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
        leadership.sinceTs = ts;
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

  /** Reads PD's clock at intervals, for `limit`. */
  private async readClock(): Promise<void> {
    await this.timestamp();
    if (this.stopped) return;
    this.cancel = this.deps.timers.after(this.options.maxTsSyncIntervalMs, () => {
      void this.readClock();
    });
  }

  /** Returns a new timestamp from PD; undefined if PD does not answer. */
  async timestamp(): Promise<bigint | undefined> {
    const { clock, logger, pd } = this.deps;
    const askedMs = clock.monotonicMs();
    const reply = await pd.getTimestamps(1);
    if (!reply.ok) {
      if (this.failures++ === 0) logger.warn("max_ts cannot be refreshed", { err: reply.error.message });
      return undefined;
    }
    this.failures = 0;
    // Counted from before the request: the limit may be too high, never too low.
    this.pdClock = { physicalMs: tsPhysical(reply.value), atMs: askedMs };
    return reply.value;
  }
}
