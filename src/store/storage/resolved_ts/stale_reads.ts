/**
 * Advances the timestamps up to which replicas answer stale reads. For each region that this store leads, it
 * resolves a timestamp (resolver.ts) against the locks of one snapshot. The result holds for replicas that
 * have applied as far as that snapshot, whose apply state says how far that is. The snapshot keeps its
 * moment, so its locks can be read in many steps.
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
  readonly port: Pick<CheckLeaderPort, "send" | "sendSleepers" | "takesSleepers">;
  readonly clock: Clock;
  readonly metrics: Pick<ResolvedTsMetrics, "onFail" | "onScan" | "onSent">;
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
  private scanning: Promise<void> = Promise.resolve();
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
        .catch((error: unknown) => {
          rethrowAssertion(error);
          this.deps.logger.error("advance resolved ts", {}, error);
        })
        .finally(() => this.start());
    });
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
    const { ts } = resolver;
    if (peers() !== this.known) {
      this.known = peers();
      const here = new Set(this.known.map(({ regionId }) => regionId));
      progress.retain((regionId) => here.has(regionId));
    }
    // A flashback writes versions at a timestamp that it has taken before.
    const leading = peers().filter((peer) => peer.isLeader && peer.region.isInFlashback !== true);
    for (const peer of leading) resolver.onInterval(peer, this.interval.ms);
    const sleepers = this.sleepersAmong(leading);
    const awake = leading.filter((peer) => !peer.isHibernating);
    const isJoint = sleepers !== undefined && (await this.promiseJointly(sleepers, ts));
    const left = isJoint ? awake : leading;
    const leads = await resolver.confirm(left, isJoint ? undefined : sleepers?.set);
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

  /** Returns false if they must be resolved one by one. */
  private async promiseJointly(sleepers: Sleepers, ts: bigint): Promise<boolean> {
    const { port, progress, resolver } = this.deps;
    if (sleepers.list?.isUnchanged !== true)
      sleepers.list = SleeperList.of(sleepers.peers, (peer) => this.unlockedAt.get(peer) === peer.applied);
    const { list, set } = sleepers;
    if (list === undefined || !(await set.allLead()) || !list.isUnchanged) return false;
    if (![...list.byStore.keys()].every((storeId) => port.takesSleepers?.(storeId))) return false;
    // Locks in memory are rarely theirs, and one look at all of them usually shows that none matters.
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

  /** Synchronous, because leadership, the locks in memory and the snapshot must belong to one moment. */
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
      // A leader that hibernates has applied its whole log: the engine holds no later entry.
      if (peer.isHibernating && this.unlockedAt.get(peer) === peer.applied) {
        this.promise(peer, { appliedIndex: peer.applied, safeTs: limit }, round);
      } else claims.push({ peer, limit, range: dataRange(start, end) });
    }
    return claims.length === 0 ? undefined : { claims, snapshot: engine.snapshot() };
  }

  private async scan(snapshot: Snapshot, { limit, peer, range }: Claim, round: Round): Promise<void> {
    const { scheduler } = this.deps;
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
 * Lowers `ts` until none of these locks can commit a change at or below it. Pessimistic locks do not count,
 * as a prewrite follows them; neither do Lock records, which change no value.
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
