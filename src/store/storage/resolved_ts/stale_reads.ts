/**
 * Advances the timestamps up to which replicas answer stale reads. For each region that this store leads, a round makes
 * a promise (appliedIndex, safeTs): a replica that has applied that index has every change that will ever commit at or
 * below safeTs. That is a fact about the log, so it stays true if it arrives late or the leader changes.
 *
 * A round takes a timestamp from PD and raises max_ts to it, then confirms leadership, then reads the locks in memory
 * and takes a snapshot. A transaction that commits at or below that timestamp is by then either applied or holds a lock
 * in one of the two (resolver.ts has the proof). So safeTs is that timestamp, lowered to where none of those locks can
 * commit.
 *
 * A merge can bring in stored locks below the target's promise. So stale reads still check stored locks.
 */

import {
  type Clock,
  EMPTY_BYTES,
  type KeyRange,
  type Logger,
  reportedElsewhere,
  rethrowAssertion,
  type Timers,
  U64_MAX,
} from "../../../base/index.js";
import type { Engine, Snapshot } from "../../../engine/index.js";
import { dataRange, LOCK_TYPE, parseLock } from "../../../format/codec/index.js";
import { type JobScheduler, type Page, type Portion, readPage } from "../../jobs/index.js";
import { appliedIndexOf, type ReadDelegate } from "../../raftstore/index.js";
import { RoundInterval } from "../interval.js";
import { LeaderSet } from "./leader_set.js";
import { type CheckLeaderPort, LeaderInfos } from "./leaders.js";
import type { ResolvedTsMetrics } from "./metrics.js";
import type { ReadProgress, ReadState } from "./progress.js";
import type { Leads, TsResolver } from "./resolver.js";
import { SleeperList } from "./sleepers.js";

/** For fewer leaders, a question about each is cheaper than a second round trip. */
const SLEEPERS_MIN = 100;

export interface AdvanceDeps {
  readonly engine: Engine;
  readonly resolver: TsResolver;
  readonly scheduler: JobScheduler;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly progress: ReadProgress;
  readonly port: Pick<CheckLeaderPort, "send" | "sendSleepers">;
  readonly clock: Clock;
  readonly metrics: Pick<ResolvedTsMetrics, "onFail" | "onScan" | "onSent">;
  /** Returns the largest timestamp that PD has issued, if PD runs in this process and leads. */
  readonly newestIssued?: (() => bigint | undefined) | undefined;
  peers(): readonly ReadDelegate[];
}

interface Round {
  readonly ts: bigint;
  readonly leads: Leads;
  readonly infos: LeaderInfos;
}

/** A region as it was at the moment of a snapshot. Only its stored locks can lower `limit`. */
interface Claim {
  readonly peer: ReadDelegate;
  readonly range: KeyRange;
  readonly limit: bigint;
}

/** Regions that share a snapshot. */
interface Claims {
  readonly snapshot: Snapshot;
  readonly claims: readonly Claim[];
}

/** The leaders that hibernate. */
interface Sleepers {
  readonly peers: readonly ReadDelegate[];
  readonly set: LeaderSet;
  list?: SleeperList | undefined;
}

export class AdvanceTsWorker {
  readonly interval: RoundInterval;
  /** The applied index at which a leader was last seen without locks. */
  private readonly unlockedAt = new WeakMap<ReadDelegate, number>();
  private sleepers: Sleepers | undefined;
  /** The peers of the last round. */
  private known: readonly ReadDelegate[] = [];
  /** The timestamp of the last round. */
  private roundTs = 0n;
  private scanning: Promise<void> = Promise.resolve();
  private isStopped = false;

  constructor(
    intervalMs: number,
    private readonly deps: AdvanceDeps,
  ) {
    this.interval = new RoundInterval(intervalMs, deps.timers, "poll");
  }

  /** Runs a round after each interval; none for 0. */
  start(): void {
    if (this.interval.ms === 0 || this.isStopped) return;
    this.interval.wait(() => {
      if (this.isIdle()) return this.start();
      this.runOnce()
        .catch((error: unknown) => {
          rethrowAssertion(error);
          this.deps.logger.error("advance resolved ts", {}, error);
        })
        .finally(() => this.start());
    });
  }

  /**
   * Whether a round can wait, because its timestamp would make an idle PD write. That is so if no region has a replica
   * elsewhere, the last round has promised its whole timestamp everywhere, and PD has issued none since.
   * Whoever takes a timestamp and waits for the promise to pass it therefore gets another round.
   */
  private isIdle(): boolean {
    const { newestIssued, peers, progress } = this.deps;
    const isPromised = (peer: ReadDelegate): boolean =>
      peer.region.peers.length === 1 &&
      this.unlockedAt.get(peer) === peer.applied &&
      progress.safeTs(peer) >= this.roundTs;
    return this.roundTs > 0n && newestIssued?.() === this.roundTs && peers().every(isPromised);
  }

  /** Resolves when no snapshot is held, and none will be taken. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.interval.cancel();
    await this.scanning.catch(reportedElsewhere);
  }

  /** One round over all regions that this store leads. */
  async runOnce(): Promise<void> {
    const { metrics, peers, port, progress, resolver } = this.deps;
    if (!(await resolver.renew())) {
      metrics.onFail("tso");
      return;
    }
    // Read once, before leadership is confirmed. Change feeds renew the same resolver, and a confirmation says nothing
    // about a timestamp that was issued after it.
    const { ts } = resolver;
    this.roundTs = ts;
    if (peers() !== this.known) {
      this.known = peers();
      const here = new Set(this.known.map(({ regionId }) => regionId));
      progress.retain((regionId) => here.has(regionId));
    }
    // A flashback writes versions at a commit timestamp that was taken earlier, and does not lock each key first. A
    // promise made meanwhile could pass that timestamp while versions are still to come.
    const leading = peers().filter((peer) => peer.isLeader && peer.region.isInFlashback !== true);
    for (const peer of leading) resolver.onInterval(peer, this.interval.ms);
    const sleepers = this.sleepersAmong(leading);
    const awake = leading.filter((peer) => !peer.isHibernating);
    const isJoint = sleepers !== undefined && (await this.promiseJointly(sleepers, ts));
    const left = isJoint ? awake : leading;
    // The set must hold every leader that hibernates. One that has begun to during the wait above would otherwise
    // count as confirmed, although nobody was asked about it.
    const set = isJoint || awake.some((peer) => peer.isHibernating) ? undefined : sleepers?.set;
    const leads = await resolver.confirm(left, set);
    const round = { ts, leads, infos: new LeaderInfos() };
    this.scanning = this.advance(left, round);
    await this.scanning;
    if (this.isStopped) return;
    for (const [storeId, regions] of round.infos.byStore) {
      metrics.onSent(regions.length);
      port.send(storeId, regions);
    }
  }

  /** Returns the leaders that hibernate. While they stay the same, other stores are not asked about each. */
  private sleepersAmong(leaders: readonly ReadDelegate[]): Sleepers | undefined {
    const peers = leaders.filter((peer) => peer.isHibernating);
    const known = this.sleepers?.peers;
    if (peers.length < SLEEPERS_MIN) this.sleepers = undefined;
    else if (known?.length !== peers.length || known.some((peer, at) => peer !== peers[at]))
      this.sleepers = { peers, set: new LeaderSet(peers, this.deps.resolver) };
    return this.sleepers;
  }

  /**
   * Promises `ts` for all hibernating leaders at once, without a snapshot: each was seen without stored locks at the
   * index at which it still is. Returns false if they must be resolved one by one.
   */
  private async promiseJointly(sleepers: Sleepers, ts: bigint): Promise<boolean> {
    const { port, progress, resolver } = this.deps;
    if (sleepers.list?.isUnchanged !== true)
      sleepers.list = SleeperList.of(sleepers.peers, (peer) => this.unlockedAt.get(peer) === peer.applied);
    const { list, set } = sleepers;
    // Check the list again after the wait: a leader may have woken and applied a prewrite, whose lock is then no longer
    // in memory. From that check to the promise, nothing may be awaited.
    if (list === undefined || !(await set.allLead()) || !list.isUnchanged) return false;
    if (list.byStore.size > 0 && port.sendSleepers === undefined) return false;
    // A prewrite holds its memory lock before its proposal wakes the leader, so hibernation does not rule one out. One
    // check of the whole key space usually saves the check of each region.
    const isFree = (start: Uint8Array, end: Uint8Array): boolean =>
      resolver.belowMemoryLocks({ start, end }, ts) === ts;
    const areFree =
      isFree(EMPTY_BYTES, EMPTY_BYTES) || sleepers.peers.every(({ region }) => isFree(region.startKey, region.endKey));
    if (!areFree) return false;
    list.promise(ts, progress);
    for (const [storeId, bytes] of list.byStore) port.sendSleepers?.(storeId, bytes, ts);
    return true;
  }

  private async advance(left: ReadDelegate[], round: Round): Promise<void> {
    const { clock, metrics, scheduler } = this.deps;
    while (left.length > 0 && !this.isStopped) {
      const taken = await scheduler.step("resolved_ts", ({ items }) => this.claim(left.splice(0, items), round));
      if (taken === undefined) continue;
      const startedMs = clock.monotonicMs();
      try {
        // Their steps can share a slice. All must have ended before the snapshot closes.
        const scans = taken.claims.map((claim) => this.scan(taken.snapshot, claim, round));
        // Assertions: the next line throws it.
        await Promise.allSettled(scans);
        await Promise.all(scans);
      } finally {
        taken.snapshot.close();
        metrics.onScan(clock.monotonicMs() - startedMs);
      }
    }
  }

  /**
   * Checks leadership, reads the locks in memory and takes the snapshot in one synchronous step. With an earlier
   * snapshot, a 1PC could be applied and release its memory lock in between: the promise would cover its commit
   * timestamp, but name an index from before its write.
   */
  private claim(peers: readonly ReadDelegate[], round: Round): Claims | undefined {
    const { engine, metrics, resolver } = this.deps;
    const claims: Claim[] = [];
    for (const peer of peers) {
      if (!round.leads(peer)) {
        metrics.onFail("lease");
        continue;
      }
      const { endKey: end, startKey: start } = peer.region;
      const limit = resolver.belowMemoryLocks({ start, end }, round.ts);
      // The last scan found no lock at this index, and a hibernating leader has no later entry. For one that is awake,
      // `applied` can lag behind the engine, which may already hold a new lock.
      if (peer.isHibernating && this.unlockedAt.get(peer) === peer.applied) {
        this.promise(peer, { appliedIndex: peer.applied, safeTs: limit }, round);
      } else claims.push({ peer, limit, range: dataRange(start, end) });
    }
    return claims.length === 0 ? undefined : { claims, snapshot: engine.snapshot() };
  }

  private async scan(snapshot: Snapshot, { limit, peer, range }: Claim, round: Round): Promise<void> {
    const { scheduler } = this.deps;
    // The index comes from the snapshot, because `peer.applied` can lag behind it. If entry 8 commits a key and removes
    // its lock, a promise for index 7 would cover a commit that a replica at 7 does not have.
    const appliedIndex = await scheduler.read("resolved_ts", {
      snapshot,
      read: () => appliedIndexOf(snapshot, peer.regionId),
      use: (index) => index,
    });
    if (appliedIndex === undefined) return;
    let safeTs = U64_MAX;
    const use = ({ rest, values }: Page): KeyRange | undefined => {
      safeTs = belowLocks(values, safeTs);
      return rest;
    };
    let rest = snapshot.provenEmpty("lock", range.start, range.end) ? undefined : range;
    while (rest !== undefined) {
      if (this.isStopped) return;
      const unread: KeyRange = rest;
      const read = (portion: Portion): Page => readPage(snapshot, "lock", unread, portion);
      rest = await scheduler.read("resolved_ts", { snapshot, read, use });
    }
    if (safeTs === U64_MAX) this.unlockedAt.set(peer, appliedIndex);
    this.promise(peer, { appliedIndex, safeTs: safeTs < limit ? safeTs : limit }, round);
  }

  private promise(peer: ReadDelegate, state: ReadState, { infos }: Round): void {
    this.deps.progress.advance(peer.regionId, state);
    infos.add(peer, state);
  }
}

/**
 * Lowers `ts` until none of these locks can commit a change at or below it. Pessimistic locks do not count: their
 * prewrite is either among the locks in memory, or leads to a commit above the round's timestamp. Neither do locks of
 * type Lock, which change no value.
 */
function belowLocks(records: readonly Uint8Array[], ts: bigint): bigint {
  let safeTs = ts;
  for (const record of records) {
    const { type, startTs } = parseLock(record);
    const changes = type === LOCK_TYPE.put || type === LOCK_TYPE.delete;
    if (changes && startTs <= safeTs) safeTs = startTs - 1n;
  }
  return safeTs;
}
