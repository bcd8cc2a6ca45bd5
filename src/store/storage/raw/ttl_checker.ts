/**
 * The background pass over raw data with a TTL: removes expired entries, which reads already hide.
 * In V2 it also removes versions below the newest, and tombstones with what they cover, unless change
 * feeds need them (region/raw_history.ts). The leader of a region does it, through Raft.
 *
 * A key is removed only if it still holds the value that was found: the pass takes the key's latch,
 * waits until no write of the region is under way (`exclusive`), reads again, and submits the
 * delete before any later write. Without that, a put between read and delete would be lost. V2
 * needs no such care: a version is never overwritten. But in V2 the long values of transactions lie
 * in the same column family, so the pass keeps to the raw keys.
 *
 * Bounded: one slice of keys at a time, as a step of the scheduler.
 * Source of the config and metrics: tikv src/server/ttl/ttl_checker.rs (which compacts files).
 */
import {
  assert,
  type Clock,
  compareBytes,
  EMPTY_BYTES,
  equalBytes,
  type Logger,
  nextKey,
  ok,
  reportedElsewhere,
  rethrowAssertion,
  type Timers,
} from "../../../base/index.js";
import type { WriteBatch } from "../../../engine/index.js";
import { dataKey, keyModeOf, keyTruncateTs } from "../../../format/codec/index.js";
import type { JobScheduler, Portion } from "../../jobs/index.js";
import type { ReadDelegate, RequestHeader } from "../../raftstore/index.js";
import { type RawFormat, removable, removableUpTo, sameUserKey } from "../../raw/index.js";
import { type DutyRecord, peersFrom, positionIn } from "../duty_record.js";
import { RoundInterval } from "../interval.js";
import type { StorageMetrics } from "../metrics.js";
import type { RegionSnapshot } from "../region/kv_engine.js";
import type { RaftKv } from "../region/raft_kv.js";
import type { Reply } from "../request.js";
import type { LatchQueue } from "../txn/latches.js";
import type { CausalTs } from "./causal_ts.js";
import { nowSeconds } from "./context.js";
import { withStored } from "./stored.js";

/** In V2, raw keys are those that begin with "r". */
const V2_RAW_START = Uint8Array.of(0x72);
const V2_RAW_END = Uint8Array.of(0x73);

/** The writes of a Region wait while keys are read again. If that takes longer, the next pass removes them. */
const SECTION_WAIT = { maxExecutionMs: 10_000 };

export interface TtlCheckerDeps {
  readonly format: RawFormat;
  readonly kv: RaftKv;
  /** When the last round ended, and how far the next has come. */
  readonly record: DutyRecord;
  readonly causalTs: Pick<CausalTs, "passedTs" | "refresh">;
  readonly latches: LatchQueue;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly scheduler: JobScheduler;
  readonly logger: Logger;
  readonly metrics: StorageMetrics;
  peers(): readonly ReadDelegate[];
}

interface Found {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface SlicePlan {
  readonly from: Uint8Array;
  readonly before: Uint8Array | undefined;
  /** The history above this timestamp stays. */
  readonly upToTs: bigint | undefined;
}

/** Where a round enters a region, and where it notes its progress. */
interface RoundPart {
  readonly from: Uint8Array | undefined;
  readonly record: DutyRecord;
}

interface Slice {
  readonly dead: readonly Found[];
  readonly last: Uint8Array | undefined;
  readonly ended: boolean;
}

export class TtlChecker {
  readonly interval: RoundInterval;
  private stopped = false;
  private round: Promise<void> = Promise.resolve();
  /** The end of the last sweep that was asked for. */
  private lastSweep: Promise<unknown> = Promise.resolve();

  constructor(
    intervalMs: number,
    private readonly deps: TtlCheckerDeps,
  ) {
    this.interval = new RoundInterval(intervalMs, deps.timers);
  }

  private get isOn(): boolean {
    return this.interval.ms > 0 && this.deps.format.ttlEnabled && !this.stopped;
  }

  /** Runs a round an interval after the last one; none for 0 or for data without TTL. */
  start(): void {
    const { clock, record } = this.deps;
    if (this.isOn) this.waitForRound(record.begin(this.interval.ms, clock.nowMs()));
  }

  /** Runs a round now if one is due. */
  runDue(): Promise<void> {
    const { clock, record } = this.deps;
    return this.enqueue(async () => {
      if (record.dueInMs(this.interval.ms, clock.nowMs()) <= 0) await this.runRound();
    });
  }

  /** Checks the given regions now, after the round that is under way. */
  runOn(peers: readonly ReadDelegate[]): Promise<void> {
    return this.enqueue(async () => {
      for (const peer of peers) await this.sweep(peer);
    });
  }

  private waitForRound(delayMs?: number): void {
    if (this.isOn) this.interval.wait(() => void this.enqueue(() => this.runRound()), delayMs);
  }

  private runRound(): Promise<void> {
    this.interval.cancel();
    return this.runOnce().finally(() => this.waitForRound());
  }

  private enqueue(work: () => Promise<void>): Promise<void> {
    this.round = this.round
      .then(() => (this.isOn ? work() : undefined))
      .catch((error: unknown) => {
        rethrowAssertion(error);
        this.deps.metrics.ttlActions.add("error");
        this.deps.logger.error("ttl checker failed", {}, error);
      });
    return this.round;
  }

  /** Resolves when no round is under way and none will follow. */
  async stop(): Promise<void> {
    this.stopped = true;
    this.interval.cancel();
    await this.round;
    await this.lastSweep;
    await this.deps.record.save();
  }

  /** Checks all regions that this store leads, or the rest of a round that a restart has interrupted. */
  async runOnce(): Promise<void> {
    const { clock, metrics, peers, record } = this.deps;
    const { position } = record;
    metrics.ttlProcessedRegions.value = 0;
    try {
      for (const peer of peersFrom(peers(), position)) {
        await this.sweep(peer, { from: positionIn(peer, position), record });
        if (this.stopped) return;
        record.advance(peer.region.endKey);
        metrics.ttlProcessedRegions.value++;
      }
    } finally {
      if (!this.stopped) await record.saveRun(clock.nowMs(), EMPTY_BYTES);
    }
    metrics.ttlActions.add("finish");
  }

  /**
   * Checks one region, if this store leads it. Sweeps run one at a time, because a region has only
   * one exclusive section at a time.
   */
  sweep(peer: ReadDelegate, part?: RoundPart): Promise<void> {
    const swept = this.lastSweep.then(async () => {
      const { format, kv } = this.deps;
      if (peer.isLeader && format.versioned && !(await kv.rawHistory.refresh())) return;
      if (peer.isLeader) await this.checkRegion(peer.regionId, headerOf(peer), part);
    });
    this.lastSweep = swept.catch(reportedElsewhere);
    return swept;
  }

  /**
   * Stops at the end of the region, or when its epoch or leader has changed; the next round does
   * the rest.
   */
  private async checkRegion(regionId: number, header: RequestHeader, part?: RoundPart): Promise<void> {
    let from = part?.from;
    let before: Uint8Array | undefined;
    let lossTs: bigint | undefined;
    while (!this.stopped) {
      const { causalTs, format, kv, scheduler } = this.deps;
      const upToTs = kv.rawHistory.keptAboveTs ?? lossTs;
      const opened = await kv.read({ ...header, replicaRead: false, staleRead: false }, (peer) =>
        ok({ snapshot: kv.snapshot(peer), start: from ?? peer.region.startKey }),
      );
      if (!opened.ok) return;
      const { snapshot, start } = opened.value;
      const read = (portion: Portion): Slice => this.readSlice(snapshot, { from: start, before, upToTs }, portion);
      const { dead, last, ended } = await scheduler
        .read("ttl_check", { snapshot, read, ahead: ({ items }) => items, use: (slice) => slice })
        .finally(() => snapshot.close());
      if (dead.length > 0 && format.versioned && upToTs === undefined) {
        // The first watch may have begun during the pass. One that begins after this question has a
        // timestamp above `lossTs`, or is refused. So the slice is read again, up to that.
        if (!(await causalTs.refresh())) return;
        lossTs = causalTs.passedTs;
        if (!(await kv.rawHistory.refresh(lossTs))) return;
        continue;
      }
      if (dead.length > 0) {
        const removed = format.versioned
          ? await this.removeVersions(header, dead)
          : await this.removeIfUnchanged(regionId, header, dead);
        if (!removed.ok) return;
      }
      if (ended || last === undefined) return;
      assert(before === undefined || compareBytes(before, last) < 0, "each slice gets further");
      before = last;
      from = nextKey(last);
      // A round resumes at the newest version of a key: it would take an older one for the current value.
      part?.record.advance(format.versioned ? keyTruncateTs(last) : from);
    }
  }

  private readSlice(snapshot: RegionSnapshot, { before, from, upToTs }: SlicePlan, { bytes, items }: Portion): Slice {
    const { clock, format } = this.deps;
    const lower = format.versioned && compareBytes(from, V2_RAW_START) < 0 ? V2_RAW_START : from;
    const upper = format.versioned ? V2_RAW_END : EMPTY_BYTES;
    const cursor = snapshot.cursor("default", lower, upper, false);
    try {
      cursor.seekToFirst();
      const taken = cursor.take(items, bytes);
      const ended = !cursor.valid;
      // The last key's versions may continue in the next slice. That slice then starts with the
      // first of them, unless they fill this one.
      const head = format.versioned && !ended ? lastUserKey(taken.keys) : 0;
      const cut = head === 0 ? taken.keys.length : head;
      const slice = {
        keys: taken.keys.slice(0, cut),
        values: taken.values.slice(0, cut),
        before,
        ended: ended || head > 0,
      };
      const indexes =
        upToTs === undefined
          ? removable(format, slice, nowSeconds(clock))
          : removableUpTo(format, slice, upToTs, nowSeconds(clock));
      const dead = indexes.map((i) => ({
        key: slice.keys[i] as Uint8Array,
        value: slice.values[i] as Uint8Array,
      }));
      return { dead, last: slice.keys[cut - 1], ended };
    } finally {
      cursor.close();
    }
  }

  private removeIfUnchanged(regionId: number, header: RequestHeader, found: readonly Found[]): Promise<Reply<void>> {
    const { latches, kv, metrics } = this.deps;
    const keys = found.map(({ key }) => key);
    const deletesOf = (current: readonly (Uint8Array | undefined)[]): WriteBatch | undefined => {
      const batch = kv.newBatch();
      current.forEach((value, i) => {
        const { key, value: expected } = found[i] as Found;
        if (value !== undefined && equalBytes(value, expected)) batch.delete("default", dataKey(key));
      });
      metrics.ttlActions.add("changed", found.length - batch.count);
      if (batch.count === 0) return undefined;
      this.onSubmit(batch);
      return batch;
    };
    const section = (peer: ReadDelegate) => {
      const read = withStored(this.deps, { ctx: SECTION_WAIT, peer, cf: "default", keys }, (current) =>
        ok(deletesOf(current)),
      );
      const batchOf = (reply: Reply<WriteBatch | undefined>) => (reply.ok ? reply.value : undefined);
      return read instanceof Promise ? read.then(batchOf) : batchOf(read);
    };
    return latches.with(keys, () => kv.exclusive(header, regionId, section));
  }

  private async removeVersions(header: RequestHeader, found: readonly Found[]): Promise<Reply<void>> {
    const { format, kv } = this.deps;
    assert(header.term > 0n, "versions are removed in the term in which they were found");
    const isRaw = ({ key }: Found): boolean => keyModeOf(format.version, key) === "raw";
    assert(found.every(isRaw), "the pass removes no value of a transaction");
    const peer = kv.check(header);
    if (!peer.ok) return peer;
    const batch = kv.newBatch();
    for (const { key } of found) batch.delete("default", dataKey(key));
    this.onSubmit(batch);
    return kv.write(peer.value, header, batch, { frees: true, isGc: true });
  }

  private onSubmit(batch: WriteBatch): void {
    this.deps.metrics.ttlActions.add("delete");
    this.deps.metrics.ttlActions.add("removed", batch.count);
  }
}

/** A leader's own header: refused once the region has another epoch or has been led by another. */
function headerOf({ region, self, term }: ReadDelegate): RequestHeader {
  const { id, confVer, version } = region;
  return { regionId: id, confVer, version, peerId: self.id, storeId: self.storeId, term };
}

/** The index of the first version of the last user key. */
function lastUserKey(keys: readonly Uint8Array[]): number {
  let head = keys.length - 1;
  const last = keys[head];
  if (last === undefined) return 0;
  while (head > 0 && sameUserKey(keys[head - 1] as Uint8Array, last)) head--;
  return head;
}
