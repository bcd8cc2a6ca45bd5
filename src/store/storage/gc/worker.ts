/**
 * GC on a store: asks PD for the GC safe point and, when it has moved, deletes the versions that no
 * read at or above it can see, in every region with a replica here. Each replica does this by
 * itself: the deletes are writes to the engine, not proposals.
 *
 * Why this is safe while log entries are applied: the writes that are not in a slice's snapshot come
 * from later log entries. Those add no
 * version that is already hidden (locks below the safe point were resolved before PD published it)
 * and rewrite none without a fence (gc_fence).
 *
 * Why while a snapshot is applied: a region whose data is being replaced is skipped, and the peer
 * says so before the new data is submitted. A slice hands its deletes to the engine only if its peer
 * still has the region as it was at the snapshot, since a Raft snapshot may bring old versions back.
 *
 * Why while clients read: the store's safe point (raftstore/shared/gc_safe_point.ts) is raised
 * before the first delete of a pass, and reads below it are refused.
 *
 * A pass reads little where there is nothing to collect. It skims the keys (mvcc/gc_skim.ts), and
 * remembers for each region the safe point at which a version could first be deleted. Until then it
 * does not read the region again, unless a log entry or a snapshot has been applied there.
 *
 * A pass goes in key order and stores its position. After a restart it goes on from there, so it
 * ends even if no process lives long enough for all of it. Raw data is not collected here.
 * Source: tikv src/server/gc_worker/gc_manager.rs; the slices are ours, TiKV has a thread for it.
 */

import {
  type Clock,
  EMPTY_BYTES,
  errorMessage,
  type Logger,
  rethrowAssertion,
  type Timers,
} from "../../../base/index.js";
import type { Engine, MayBeCold } from "../../../engine/index.js";
import { dataKey, decodeU64, encodeU64, GC_DONE_KEY, GC_DUTY_KEY, TS_MAX } from "../../../format/codec/index.js";
import type { PdReply } from "../../../format/region/index.js";
import type { JobScheduler, Portion } from "../../jobs/index.js";
import { type GcSkim, GcSkimmer, type GcSlice, gcSlice, type MvccSnapshot, Statistics } from "../../mvcc/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";
import { DutyRecord, peersFrom, positionIn } from "../duty_record.js";
import { RoundInterval } from "../interval.js";
import { pruneGaps } from "../region/feed_gaps.js";
import type { GcMetrics } from "./metrics.js";

/** Skimming so many entries takes about as long as collecting one key. */
const SKIMMED_PER_KEY = 4;
/** Bounds the versions of a slice. Their records are short, so the bytes of a portion would be too many. */
const BYTES_PER_KEY = 256;

/** A snapshot of one region, limited to the region's keys. */
export interface GcView extends MayBeCold {
  readonly snapshot: MvccSnapshot;
  close(): void;
}

export interface GcWorkerDeps {
  readonly engine: Engine;
  readonly router: Pick<RegionRouter, "delegates" | "delegate" | "gcSafePoint" | "send">;
  /** Asks PD; 0n until PD has a safe point. */
  readonly getGcSafePoint: () => Promise<PdReply<bigint>>;
  readonly view: (peer: ReadDelegate) => GcView;
  /** The largest timestamp that a request may have; undefined while PD's clock is not known. */
  readonly newestTs: () => bigint | undefined;
  /** Brings `newestTs` up to date. It lags on an idle store whose machine was suspended. */
  readonly readPdClock?: () => Promise<unknown>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly scheduler: JobScheduler;
  readonly logger: Logger;
  readonly metrics: GcMetrics;
}

/** A state of a region in which GC can delete nothing below the safe point `dueTs`. */
interface Settled {
  readonly version: number;
  readonly applied: number;
  readonly dueTs: bigint;
  /** All locks of that state are older. */
  readonly seenTs: bigint;
}

interface Pass {
  readonly safePoint: bigint;
  readonly skimmer: GcSkimmer;
  /** Where it has begun in this process. */
  readonly start: Uint8Array;
  /** What `done` becomes at its end: the keys before `start` may have had an earlier safe point. */
  readonly doneTs: bigint;
  hasFailed: boolean;
}

/** How far a pass has come in one region. */
interface Sweep {
  readonly safePoint: bigint;
  readonly skimmer: GcSkimmer;
  from: Uint8Array | undefined;
  fromTs: bigint | undefined;
  dueTs: bigint;
}

/** What one step has read. */
interface Found {
  readonly skim: GcSkim;
  readonly slice: GcSlice | undefined;
  readonly statistics: Statistics;
  readonly startedMs: number;
}

export class GcWorker {
  /** By peer, so that an entry ends with its peer. */
  private readonly settled = new WeakMap<ReadDelegate, Settled>();
  readonly interval: RoundInterval;
  private stopped = false;
  private round: Promise<void> = Promise.resolve();
  /** Invariant: every region that was here when the pass began has been through it. */
  private done: bigint;
  /** The last safe point that was logged as ahead of PD's clock. */
  private ahead = 0n;
  /** It is of an unfinished pass if its stamp is above `done`. */
  private readonly progress: DutyRecord;

  constructor(
    /** How often PD is asked, milliseconds. */
    pollIntervalMs: number,
    private readonly deps: GcWorkerDeps,
  ) {
    this.interval = new RoundInterval(pollIntervalMs, deps.timers, "poll");
    this.progress = new DutyRecord(deps.engine, GC_DUTY_KEY);
    const record = deps.engine.get("raft", GC_DONE_KEY);
    this.done = record === undefined ? 0n : decodeU64(record);
    if (record !== undefined) deps.metrics.onSafePoint(this.done);
  }

  /** The safe point of the last pass that is complete; 0n before the first. */
  get safePoint(): bigint {
    return this.done;
  }

  /**
   * A GC round below this safe point would find no version to delete and no lock to resolve on this store. It is 0n
   * after a write, until a pass has had a safe point beyond that write.
   */
  get dueTs(): bigint {
    let leastTs = TS_MAX;
    for (const peer of this.deps.router.delegates()) {
      const settled = this.settledOf(peer);
      if (settled === undefined || settled.seenTs > this.done) return 0n;
      if (settled.dueTs < leastTs) leastTs = settled.dueTs;
    }
    return leastTs;
  }

  /** Asks PD after each interval, and runs a pass when the safe point has moved. */
  start(): void {
    if (this.stopped) return;
    this.interval.wait(() => void this.runDue().then(() => this.start()));
  }

  /** Polls after the round that is under way, which may have an older safe point. A failure is logged. */
  runDue(): Promise<void> {
    this.round = this.round
      .then(() => (this.stopped ? undefined : this.poll()))
      .catch((error: unknown) => {
        rethrowAssertion(error);
        this.deps.metrics.failures++;
        this.deps.logger.error("gc failed", {}, error);
      });
    return this.round;
  }

  /** Resolves when no pass is under way and none will follow. */
  async stop(): Promise<void> {
    this.stopped = true;
    this.interval.cancel();
    await this.round;
    if (this.progress.stamp > this.done) await this.progress.save();
  }

  /** Asks PD once. While it cannot be reached nothing is deleted. */
  async poll(): Promise<void> {
    const { logger } = this.deps;
    const reply = await this.deps.getGcSafePoint();
    if (!reply.ok) {
      logger.debug("gc safe point is not known", { reason: reply.error.message });
      return;
    }
    const { value: safePoint } = reply;
    if (safePoint <= this.done) return;
    if (safePoint > (this.deps.newestTs() ?? 0n)) await this.deps.readPdClock?.();
    if (this.stopped || this.isAhead(safePoint)) return;
    const { done } = this;
    await this.collect(safePoint);
    // That has ended an interrupted pass, whose first part had an earlier safe point.
    if (done < this.done && this.done < safePoint) await this.collect(safePoint);
  }

  /**
   * Whether a safe point lies in the future. If accepted, it would refuse all requests until then.
   */
  private isAhead(safePoint: bigint): boolean {
    const newest = this.deps.newestTs();
    if (newest === undefined || safePoint <= newest) return false;
    if (safePoint !== this.ahead) {
      this.deps.logger.error("the gc safe point is ahead of pd's clock, nothing is collected", {
        safe_point: safePoint,
      });
    }
    this.ahead = safePoint;
    return true;
  }

  /** Collects all regions, or the rest of an interrupted pass. A region that fails is left to the next pass. */
  async collect(safePoint: bigint): Promise<void> {
    const { clock, engine, logger, metrics, router } = this.deps;
    const started = clock.monotonicMs();
    // Before the first delete: from now on no request reads what will be deleted.
    router.gcSafePoint.raise(safePoint);
    metrics.onPass(safePoint);
    logger.info("gc starts", { safe_point: safePoint });
    const seen = new Set<number>();
    const { position, stamp } = this.progress;
    const resumes = this.done < stamp && stamp <= safePoint;
    const pass: Pass = {
      safePoint,
      skimmer: new GcSkimmer(),
      start: resumes ? position : EMPTY_BYTES,
      doneTs: resumes ? stamp : safePoint,
      hasFailed: false,
    };
    // A split during the pass creates a new region: repeat until there is none.
    for (;;) {
      const fresh = peersFrom(router.delegates(), pass.start).filter(({ regionId }) => !seen.has(regionId));
      if (fresh.length === 0) break;
      for (const { region, regionId } of fresh) {
        if (this.stopped) return;
        seen.add(regionId);
        try {
          await this.collectRegion(region.id, pass);
        } catch (error) {
          rethrowAssertion(error);
          pass.hasFailed = true;
          // The next pass begins anew, or a region that always fails would keep GC from all before it.
          this.progress.advance(EMPTY_BYTES, 0n);
          await this.progress.save();
          metrics.failures++;
          logger.error("gc of a region failed", { region_id: region.id }, error);
        }
      }
    }
    metrics.onPassEnd();
    await pruneGaps(engine, safePoint, () => this.stopped);
    if (this.stopped || pass.hasFailed) return;
    // The engine keeps a prefix of its writes, so the record survives a crash only with the deletes.
    const batch = engine.newWriteBatch();
    batch.put("raft", GC_DONE_KEY, encodeU64(pass.doneTs));
    await engine.write(batch, { sync: false });
    this.done = pass.doneTs;
    const seconds = (clock.monotonicMs() - started) / 1000;
    logger.info("gc is complete", { safe_point: this.done, regions: seen.size, seconds });
  }

  private async collectRegion(regionId: number, pass: Pass): Promise<void> {
    const { safePoint, skimmer } = pass;
    const { clock, metrics, router } = this.deps;
    const started = clock.monotonicMs();
    const sweep: Sweep = { safePoint, skimmer, from: undefined, fromTs: undefined, dueTs: TS_MAX };
    /** The peer's state before the first read: the engine holds at least that. */
    let first: { readonly peer: ReadDelegate; version: number; applied: number } | undefined;
    while (!this.stopped) {
      const peer = router.delegate(regionId);
      if (peer === undefined || !peer.dataReady) {
        metrics.onRegion("skipped", clock.monotonicMs() - started);
        return;
      }
      if (first === undefined && (this.settledOf(peer)?.dueTs ?? 0n) > safePoint) break;
      if (first === undefined) {
        first = { peer, version: peer.region.version, applied: peer.applied };
        sweep.from = positionIn(peer, pass.start);
        // Nothing is known of the keys before it, so the region does not count as settled.
        if (sweep.from !== undefined) sweep.dueTs = 0n;
      }
      const isOver = await this.step(peer, sweep);
      const reached = isOver ? peer.region.endKey : (sweep.from ?? EMPTY_BYTES);
      if (!pass.hasFailed && reached.length > 0) this.progress.advance(reached, pass.doneTs);
      if (isOver) {
        this.settled.set(first.peer, {
          version: first.version,
          applied: first.applied,
          dueTs: sweep.dueTs,
          seenTs: this.deps.newestTs() ?? TS_MAX,
        });
        break;
      }
    }
    metrics.onRegion("collected", clock.monotonicMs() - started);
  }

  /** Takes a sweep one slice further, and returns whether it has ended. An error names the key. */
  private async step(peer: ReadDelegate, sweep: Sweep): Promise<boolean> {
    const { metrics, router, scheduler } = this.deps;
    const { region, regionId } = peer;
    const from = sweep.from ?? region.startKey;
    const view = this.deps.view(peer);
    const use = async ({ skim, slice, startedMs, statistics }: Found): Promise<boolean> => {
      metrics.scanned.add(statistics);
      if (router.delegate(regionId) !== peer || !peer.dataReady || peer.region !== region) return false;
      // What a slice leaves is not known, so the next pass looks again.
      if (slice !== undefined) sweep.dueTs = 0n;
      else if (skim.dueTs < sweep.dueTs) sweep.dueTs = skim.dueTs;
      sweep.from = (slice ?? skim).nextKey;
      sweep.fromTs = slice?.nextTs;
      if (slice !== undefined) await this.deleteVersions(regionId, slice, startedMs);
      return sweep.from === undefined;
    };
    try {
      return await scheduler.read("gc", {
        snapshot: view,
        read: (portion) => this.find(view, { ...sweep, from, upper: region.endKey }, portion),
        ahead: ({ items }) => items * SKIMMED_PER_KEY,
        use,
      });
    } catch (error) {
      rethrowAssertion(error);
      throw new Error(`gc at key ${Buffer.from(from).toString("hex")}: ${errorMessage(error)}`, {
        cause: error,
      });
    } finally {
      view.close();
    }
  }

  private find(
    { snapshot }: GcView,
    at: Sweep & { readonly from: Uint8Array; readonly upper: Uint8Array },
    { items }: Portion,
  ): Found {
    const startedMs = this.deps.clock.monotonicMs();
    const statistics = new Statistics();
    const source = { snapshot, statistics };
    // A skim would begin at the newest version of a key that is half collected.
    const skim: GcSkim =
      at.fromTs === undefined
        ? at.skimmer.skim(source, at, items * SKIMMED_PER_KEY)
        : { nextKey: at.from, isDue: true, dueTs: TS_MAX };
    const from = skim.isDue ? skim.nextKey : undefined;
    const slice = from && gcSlice(source, { ...at, from, maxKeys: items, maxBytes: items * BYTES_PER_KEY });
    return { skim, slice, statistics, startedMs };
  }

  /** Returns undefined if the region has changed since it was last read. */
  private settledOf(peer: ReadDelegate): Settled | undefined {
    const settled = this.settled.get(peer);
    return settled?.applied === peer.applied && settled.version === peer.region.version ? settled : undefined;
  }

  /** Must be called in the step that has checked the peer: nothing can be submitted between the two. */
  private async deleteVersions(regionId: number, slice: GcSlice, startedMs: number): Promise<void> {
    const { clock, engine, metrics, router } = this.deps;
    const batch = engine.newWriteBatch();
    for (const { cf, key } of slice.deletes) batch.delete(cf, dataKey(key));
    const written = batch.count === 0 ? undefined : engine.write(batch, { sync: false });
    metrics.onSlice(slice, clock.monotonicMs() - startedMs);
    if (written === undefined) return;
    await written;
    router.send(regionId, { kind: "deleted", deleted: { keys: slice.deletes.length } });
  }
}
