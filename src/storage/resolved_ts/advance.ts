/**
 * Advances the timestamps up to which replicas answer stale reads. For each region that this store
 * leads: take a timestamp T from PD, raise max_ts to it, then, while the lease holds, scan the
 * locks of one snapshot. Whatever commits at or below T is in that snapshot, or has a lock in it or
 * in memory:
 * - Two phases: the commit timestamp came from PD before T. So all prewrites were acknowledged, and
 *   applied by the leader of that time, before T was requested.
 * - Async commit and 1PC: the commit timestamp is computed above max_ts, unless the lock was
 *   published in memory before T. That memory lock is removed when the write is applied, so it is
 *   seen here or in the snapshot.
 *
 * The result holds for replicas that have applied as far as the snapshot, whose apply state says
 * how far that is. A later leader asks PD for its max_ts after the lease has ended, so it commits
 * above T. A leader that hibernates has no lease: a majority confirms it after T (confirm.ts).
 * Source: tikv components/resolved_ts/src/{advance,resolver}.rs, which follow locks by observing
 * applies and ask a quorum instead of relying on the lease.
 */
import { assert, type Clock, type Logger, type Timers, U64_MAX } from "../../base/index.js";
import { dataEndKey, dataKey, LOCK_TYPE, parseLock } from "../../codec/index.js";
import type { Engine, Snapshot } from "../../engine/index.js";
import { appliedIndexOf, type ReadDelegate } from "../../raftstore/index.js";
import type { ConcurrencyManager } from "../../txn/index.js";
import { RoundInterval } from "../interval.js";
import { confirmLeaders } from "./confirm.js";
import { type CheckLeaderPort, LeaderInfos } from "./leaders.js";
import type { ResolvedTsMetrics } from "./metrics.js";
import type { ReadProgress, ReadState } from "./progress.js";

export interface AdvanceDeps {
  readonly engine: Engine;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly concurrencyManager: ConcurrencyManager;
  readonly progress: ReadProgress;
  readonly port: CheckLeaderPort;
  readonly clock: Clock;
  readonly metrics: Pick<ResolvedTsMetrics, "onFail" | "onScan" | "onSent">;
  peers(): readonly ReadDelegate[];
  /** A timestamp of PD's; undefined when PD does not answer. */
  tso(): Promise<bigint | undefined>;
}

/** Regions of one turn; they share a snapshot. */
const REGIONS_PER_TURN = 64;
const LOCKS_PER_TAKE = 256;
const TAKE_MAX_BYTES = 256 * 1024;

export class AdvanceTsWorker {
  readonly interval: RoundInterval;
  /** The applied index at which a leader was last seen without locks. */
  private readonly unlockedAt = new WeakMap<ReadDelegate, number>();
  private isStopped = false;

  constructor(
    intervalMs: number,
    private readonly deps: AdvanceDeps,
  ) {
    this.interval = new RoundInterval(intervalMs, deps.timers);
  }

  /** Runs a round after each interval; none for 0. */
  start(): void {
    if (this.interval.ms === 0 || this.isStopped) return;
    this.interval.wait(() => {
      this.runOnce()
        .catch((error: unknown) => this.deps.logger.error("advance resolved ts", {}, error))
        .finally(() => this.start());
    });
  }

  stop(): void {
    this.isStopped = true;
    this.interval.cancel();
  }

  /** One round over all regions that this store leads. */
  async runOnce(): Promise<void> {
    const { concurrencyManager, metrics, peers, port, progress, tso } = this.deps;
    const ts = await tso();
    if (ts === undefined) {
      metrics.onFail("tso");
      return;
    }
    concurrencyManager.updateMaxTs(ts);
    const here = new Set(peers().map(({ regionId }) => regionId));
    progress.retain((regionId) => here.has(regionId));
    const infos = new LeaderInfos();
    const leading = peers().filter((peer) => peer.isLeader);
    const sleeping = leading.filter((peer) => peer.isHibernating);
    const isConfirmed = sleeping.length === 0 ? () => false : await confirmLeaders(sleeping, port);
    for (let from = 0; from < leading.length && !this.isStopped; from += REGIONS_PER_TURN) {
      if (from > 0) await this.turn();
      this.advance(leading.slice(from, from + REGIONS_PER_TURN), ts, isConfirmed, infos);
    }
    if (this.isStopped) return;
    for (const [storeId, regions] of infos.byStore) {
      metrics.onSent(regions.length);
      port.send(storeId, regions);
    }
  }

  private turn(): Promise<void> {
    return new Promise((resolve) => void this.deps.timers.after(0, resolve));
  }

  /**
   * Advances some regions. Synchronous: lease, memory locks and snapshot must belong to one moment.
   */
  private advance(
    peers: readonly ReadDelegate[],
    ts: bigint,
    isConfirmed: (peer: ReadDelegate) => boolean,
    infos: LeaderInfos,
  ): void {
    const { clock, concurrencyManager, engine, metrics, progress } = this.deps;
    // U64_MAX means "newest" and raises nothing.
    assert(ts <= concurrencyManager.maxTs || ts === U64_MAX, "max_ts is raised before a promise");
    const startedMs = clock.monotonicMs();
    const inMemory = concurrencyManager.globalMinLockTs();
    const limit = inMemory === undefined || inMemory > ts ? ts : inMemory - 1n;
    const snapshot = engine.snapshot();
    try {
      for (const peer of peers) {
        if (!peer.canReadLocally() && !isConfirmed(peer)) {
          metrics.onFail("lease");
          continue;
        }
        const state = this.readState(snapshot, peer, limit);
        if (state === undefined) continue;
        assert(peer.isLeader && state.safeTs <= ts, "a leader promises at most what PD has given");
        progress.advance(peer.regionId, state);
        infos.add(peer, state);
      }
    } finally {
      snapshot.close();
      metrics.onScan(clock.monotonicMs() - startedMs);
    }
  }

  /**
   * Returns what a replica may answer once it has applied this snapshot; undefined if the region has
   * no state in it.
   */
  private readState(snapshot: Snapshot, peer: ReadDelegate, limit: bigint): ReadState | undefined {
    // A leader that hibernates has applied its whole log: the engine holds no later entry.
    if (peer.isHibernating && this.unlockedAt.get(peer) === peer.applied) {
      return { appliedIndex: peer.applied, safeTs: limit };
    }
    const appliedIndex = appliedIndexOf(snapshot, peer.regionId);
    if (appliedIndex === undefined) return undefined;
    const safeTs = safeTsOf(snapshot, peer.region);
    if (safeTs === U64_MAX) this.unlockedAt.set(peer, appliedIndex);
    return { appliedIndex, safeTs: safeTs < limit ? safeTs : limit };
  }
}

/**
 * Returns the largest timestamp at or below which no lock can commit a change.
 * Pessimistic locks do not count, as a prewrite follows them; neither do Lock records, which change
 * no value.
 */
function safeTsOf(snapshot: Snapshot, { startKey, endKey }: ReadDelegate["region"]): bigint {
  const bounds = { lower: dataKey(startKey), upper: dataEndKey(endKey), fillCache: false };
  const iter = snapshot.iterate("lock", bounds);
  let safeTs = U64_MAX;
  try {
    iter.seekToFirst();
    while (iter.valid) {
      for (const record of iter.take(LOCKS_PER_TAKE, TAKE_MAX_BYTES).values) {
        const { type, startTs } = parseLock(record);
        const changes = type === LOCK_TYPE.put || type === LOCK_TYPE.delete;
        if (changes && startTs <= safeTs) safeTs = startTs - 1n;
      }
    }
  } finally {
    iter.close();
  }
  return safeTs;
}
