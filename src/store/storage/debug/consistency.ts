/**
 * Compares the replicas of a region while it is written. The leader puts a mark into the log, at which
 * every replica sums up its data; a second mark carries the leader's sum. TiKV ends a store that differs.
 * Here it logs an error: the leader may be the one that is wrong.
 * Source: tikv raftstore/store/worker/consistency_check.rs.
 */
import {
  type Clock,
  type Counter,
  EMPTY_BYTES,
  type Logger,
  type MetricsRegistry,
  rethrowAssertion,
  type Timers,
  utf8,
  utf8Decode,
} from "../../../base/index.js";
import type { RegionRouter } from "../../raftstore/index.js";
import { type DutyRecord, peersFrom } from "../duty_record.js";
import type { StoreDebug } from "./store.js";

/** Results that are kept; a further one replaces the oldest. */
const KEPT_MAX = 1024;

/** Sums compare at the same index and GC safe point only. */
export interface ReplicaSum {
  readonly index: number;
  readonly safePoint: string;
  readonly checksum: string;
}

export interface ConsistencyDeps {
  readonly router: RegionRouter;
  readonly debug: StoreDebug;
  readonly record: DutyRecord;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
}

export class ConsistencyCheck {
  /** The newest of each region; undefined if the store could not compute it. */
  private readonly sums = new Map<number, Promise<ReplicaSum | undefined>>();
  private readonly outcomes: Counter;
  private isStopped = false;
  private cancel = (): void => {};

  constructor(private readonly deps: ConsistencyDeps) {
    this.outcomes = deps.metrics.counter({
      name: "tikv_raftstore_hash_total",
      help: "Comparisons of a replica with its leader: matched, mismatch, or miss if there was no sum to compare.",
      labelNames: ["type", "result"],
    });
    deps.router.watchMarks?.((regionId, index, note) => {
      if (this.isStopped) return;
      if (note.length === 0) this.keep(regionId, this.compute(regionId, index));
      else void this.verify(regionId, note);
    });
  }

  /** Checks one led region an interval after the last one, in key order; 0: none. */
  start(intervalMs: number): void {
    if (intervalMs === 0) return;
    const { clock, debug, record, router, timers } = this.deps;
    const checkNext = (): void => {
      const led = router.delegates().filter(({ isLeader }) => isLeader);
      const next = peersFrom(led, record.position)[0] ?? peersFrom(led, EMPTY_BYTES)[0];
      if (next !== undefined && debug.isIdle && this.begin(next.regionId))
        void record.saveRun(clock.nowMs(), next.region.endKey);
      this.cancel = timers.after(intervalMs, checkNext);
    };
    this.cancel = timers.after(record.begin(intervalMs, clock.nowMs()), checkNext);
  }

  stop(): void {
    this.isStopped = true;
    this.cancel();
  }

  /** Begins a check; false unless the region is led here. */
  begin(regionId: number): boolean {
    return this.mark(regionId, EMPTY_BYTES);
  }

  /** Returns this replica's sum of the newest check, once it is computed. */
  async sumOf(regionId: number): Promise<ReplicaSum | undefined> {
    return this.sums.get(regionId);
  }

  private mark(regionId: number, note: Uint8Array): boolean {
    const { router } = this.deps;
    return router.delegate(regionId)?.isLeader === true && router.send(regionId, { kind: "mark", note }) === "sent";
  }

  private keep(regionId: number, sum: Promise<ReplicaSum | undefined>): void {
    this.sums.delete(regionId);
    const [oldest] = this.sums.keys();
    if (this.sums.size >= KEPT_MAX && oldest !== undefined) this.sums.delete(oldest);
    this.sums.set(regionId, sum);
  }

  /** Takes its snapshot before it returns. */
  private async compute(regionId: number, index: number): Promise<ReplicaSum | undefined> {
    const { debug, logger } = this.deps;
    if (debug.isBusy) return undefined;
    try {
      const found = await debug.regionProperties(regionId, new AbortController());
      if (found?.["region.applied_index"] !== index) return undefined;
      const [safePoint, checksum] = [`${found["gc.safe_point"]}`, `${found.checksum}`];
      // PERSISTED in the log.
      this.mark(regionId, utf8(`${index} ${safePoint} ${checksum}`));
      return { index, safePoint, checksum };
    } catch (error) {
      rethrowAssertion(error);
      if (!this.isStopped) logger.error("cannot compute the checksum of a region", { region_id: regionId }, error);
      return undefined;
    }
  }

  private async verify(regionId: number, note: Uint8Array): Promise<void> {
    const [index, safePoint, checksum] = utf8Decode(note).split(" ");
    const own = await this.sumOf(regionId);
    let result = "miss";
    if (own?.index === Number(index) && own.safePoint === safePoint) {
      result = own.checksum === checksum ? "matched" : "mismatch";
    }
    this.outcomes.inc(1, { type: "verify", result });
    if (result !== "mismatch") return;
    const advice = `rutile ctl consistency-check ${regionId} shows which replica differs`;
    this.deps.logger.error("replica differs from its leader", {
      region_id: regionId,
      index,
      advice,
    });
  }
}
