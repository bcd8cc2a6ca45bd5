/**
 * Resolves timestamps for stale reads and change feeds: finds a timestamp at or below which no unknown transaction can
 * still commit in a region. Callers must take these steps in order:
 *
 * 1. `renew` takes a timestamp T from PD, and raises max_ts to it. T does not expire: an old one only promises less.
 * 2. The store confirms that it leads the region: by the lease, or else by `confirm`. A later leader then syncs its
 *    max_ts with PD after T was issued, and so computes commit timestamps above T. In the opposite order, a leader
 *    elected between the two steps could commit below T without this store's knowledge.
 * 3. `belowMemoryLocks` lowers T, and in the same synchronous step the caller captures the applied locks. If it did so
 *    earlier, a prewrite could be applied and release its memory lock in between, and be seen in neither place.
 *
 * Then whatever commits at or below T has been applied, or has one of those locks:
 * - Two phases: the commit timestamp came from PD before T. So all prewrites were acknowledged, and applied by the
 *   leader of that time, before T was issued.
 * - Async commit and 1PC: the commit timestamp is computed above max_ts, so it is above T unless the lock was published
 *   in memory before step 1. That memory lock is held until the write is applied or has failed.
 *
 * Source: tikv components/resolved_ts/src/{advance,resolver}.rs, which always ask a quorum.
 *
 * The locks are scanned each time. Tracking each lock, as TiKV does, would pay off only with very many locks.
 */
import { assert, type Clock, type KeyRange, type Timers } from "../../../base/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { ConcurrencyManager } from "../../txn/index.js";
import { type CheckLeaderPort, LeaderInfos, NO_PROMISE } from "./leaders.js";
import { isBacked, untilEnough } from "./quorums.js";

/**
 * A missing lease usually comes with the next heartbeat, or its leader steps down. But after a failed
 * transfer a leader has none for the rest of its term, so after this time the log has to confirm it.
 */
const LEASE_PATIENCE_MS = 2000;
/** How long a round waits for the logs. A region that takes longer is `overdue`, and later rounds skip it. */
const LOG_WAIT_MS = 1000;

export interface ResolverDeps {
  readonly concurrencyManager: ConcurrencyManager;
  readonly port: CheckLeaderPort;
  readonly clock: Clock;
  readonly timers: Timers;
  /** See RegionRouter.viewStamp. */
  viewStamp(): bigint;
  /** A timestamp of PD's; undefined when PD does not answer. */
  tso(): Promise<bigint | undefined>;
  /** Makes a leader that hibernates ask its followers through Raft. */
  wake(peer: ReadDelegate): void;
  /** Resolves with whether the log confirms the leader in its present term and epoch, as for a read. */
  askLog(peer: ReadDelegate): Promise<boolean>;
}

/** Whether a peer holds a lease now, or was confirmed by `confirm` and still leads in that term and epoch. */
export type Leads = (peer: ReadDelegate) => boolean;

export class TsResolver {
  private ts_ = 0n;
  /** For how long the rounds have found a leader awake and without a lease. */
  private readonly leaselessMs = new WeakMap<ReadDelegate, number>();
  /** Leaders whose log has not answered in time, and still owes its answer. */
  private readonly overdue = new WeakSet<ReadDelegate>();

  constructor(readonly deps: ResolverDeps) {}

  /** The newest timestamp of PD, or 0n. Invariant: max_ts has been raised to it. */
  get ts(): bigint {
    return this.ts_;
  }

  /** Resolves with whether PD has answered. */
  async renew(): Promise<boolean> {
    const { concurrencyManager, tso } = this.deps;
    const ts = await tso();
    if (ts === undefined) return false;
    concurrencyManager.noteIssued(ts);
    // Before T is published. Otherwise a 1PC that starts after step 3 could compute a commit timestamp at or below T.
    concurrencyManager.updateMaxTs(ts);
    // Calls may overlap, and their answers may arrive out of order.
    if (ts > this.ts_) this.ts_ = ts;
    return true;
  }

  /**
   * Returns the minimum of `ts` and the start_ts of the locks in memory on these encoded keys. A transaction commits
   * above its start_ts, so none of those commits at or below the result.
   */
  belowMemoryLocks({ end, start }: KeyRange, ts: bigint): bigint {
    assert(ts <= this.ts_, "max_ts is raised before a promise");
    const least = this.deps.concurrencyManager.minLockTs(start, end) ?? ts;
    return least < ts ? least : ts;
  }

  /** Notes that the interval of a periodic round has passed for a leader. */
  onInterval(peer: ReadDelegate, intervalMs: number): void {
    if (peer.isHibernating || peer.canReadLocally()) this.leaselessMs.delete(peer);
    else this.leaselessMs.set(peer, (this.leaselessMs.get(peer) ?? 0) + intervalMs);
  }

  /** Notes that a watch waits for a leader without a lease. The next heartbeat would be too late for it. */
  hurry(peer: ReadDelegate): void {
    this.leaselessMs.set(peer, LEASE_PATIENCE_MS);
  }

  /** Returns whether a leader without a lease is not about to get one. */
  needsConfirming(peer: ReadDelegate): boolean {
    return peer.isHibernating || (this.leaselessMs.get(peer) ?? 0) >= LEASE_PATIENCE_MS;
  }

  /**
   * Confirms those of the leaders that need it. The test that it returns also accepts a lease. `sleepers` stands
   * for those that hibernate, and may confirm them all at once.
   */
  async confirm(
    leaders: readonly ReadDelegate[],
    sleepers?: { allLead(): boolean | Promise<boolean> },
  ): Promise<Leads> {
    const asked = leaders.filter((peer) => this.needsConfirming(peer));
    // An answer holds only for the term and range that were asked about. During the waits below, a peer may lose and
    // regain its leadership, or take over keys by a merge, so the returned test compares with this state.
    const before = new Map(asked.map((peer) => [peer, { term: peer.term, region: peer.region }]));
    const asleep = asked.filter((peer) => peer.isHibernating);
    const allLead = sleepers !== undefined && (await sleepers.allLead());
    // Asking the followers' stores leaves a region asleep, but proves only who leads. A leader that is awake may also
    // have committed entries left to apply, so it needs a read index, which waits for them.
    const answers = await Promise.all([
      allLead ? asleep : this.askFollowers(asleep.filter((peer) => peer.isHibernating)),
      this.askLogs(asked.filter((peer) => !peer.isHibernating && !this.overdue.has(peer))),
    ]);
    const confirmed = new Set(answers.flat());
    return (peer) => {
      const then = confirmed.has(peer) ? before.get(peer) : undefined;
      const isSame = peer.isLeader && then?.term === peer.term && then.region === peer.region;
      return isSame || peer.canReadLocally();
    };
  }

  /**
   * Returns those of the hibernating leaders that a majority still follows: no other was elected before the
   * question. Such a leader has applied its whole log, and is in no joint state, split or merge.
   */
  private async askFollowers(leaders: readonly ReadDelegate[]): Promise<ReadDelegate[]> {
    const { port, wake } = this.deps;
    const questions = new LeaderInfos();
    for (const peer of leaders) questions.add(peer, NO_PROMISE);
    const following = new Map<number, ReadonlySet<number>>();
    const isFollowed = (peer: ReadDelegate): boolean =>
      isBacked(peer, (id) => following.get(id)?.has(peer.regionId) === true);
    await untilEnough(
      [...questions.byStore].map(async ([storeId, regions]) => {
        following.set(storeId, new Set(await port.ask(storeId, regions)));
      }),
      () => leaders.every(isFollowed),
    );
    const confirmed: ReadDelegate[] = [];
    for (const peer of leaders) {
      if (isFollowed(peer)) confirmed.push(peer);
      // A leader that is cut off steps down only when it is awake. That ends its feeds, which would
      // otherwise fall silent for ever.
      else wake(peer);
    }
    return confirmed;
  }

  private async askLogs(leaders: readonly ReadDelegate[]): Promise<ReadDelegate[]> {
    if (leaders.length === 0) return [];
    const confirmed: ReadDelegate[] = [];
    const open = new Set(leaders);
    const answers = leaders.map(async (peer) => {
      if (await this.deps.askLog(peer)) confirmed.push(peer);
      open.delete(peer);
      this.overdue.delete(peer);
    });
    await new Promise<unknown>((resolve, reject) => {
      const cancel = this.deps.timers.after(LOG_WAIT_MS, () => resolve(undefined));
      Promise.all(answers).finally(cancel).then(resolve, reject);
    });
    for (const peer of open) this.overdue.add(peer);
    return confirmed;
  }
}
