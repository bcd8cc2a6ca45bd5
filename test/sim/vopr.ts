/**
 * One run from one seed: boot, a safety phase with faults and clients, a heal, and a liveness phase
 * in which everything must come to rest. Checkers run after every event. Named after TigerBeetle's
 * simulator.
 */

import { assert, type Prng } from "../../src/base/index.js";
import { MessageCodec } from "../../src/store/raftstore/wire/codec.js";
import { CallsWorkload } from "./calls/workload.js";
import { newCheckers, OneLeader, stuckReasons, zombieReasons } from "./checkers/index.js";
import { SimCluster, type StoreKind } from "./cluster/cluster.js";
import { sharedKernels } from "./cluster/kernels.js";
import { checkReshapesEnd, countReshapes } from "./cluster/reshaping.js";
import { SimStoreProcess } from "./cluster/store.js";
import { allPeers, type Checker, CheckFailed, type ClusterView, isSameState, type PeerView } from "./cluster/view.js";
import { describeCluster } from "./draw/draw.js";
import { ExpiryWorkload } from "./expiry/workload.js";
import { CommitLog } from "./feed/model.js";
import { feedStream } from "./feed/options.js";
import { WatchWorkload } from "./feed/watchers.js";
import { FeedWorkload } from "./feed/workload.js";
import { LockWorkload } from "./locks/workload.js";
import { SimLoop } from "./machine/loop.js";
import { useVirtualTimers } from "./machine/timers.js";
import { setTraps } from "./machine/traps.js";
import { loseStores, recover } from "./nemesis/disaster.js";
import { loseLeader } from "./nemesis/lost_leader.js";
import { Nemesis } from "./nemesis/nemesis.js";
import { checkSickness } from "./nemesis/sickness.js";
import { optionsOf, type SimOptions, type SimStreams, streamsOf } from "./options.js";
import { QueueWorkload } from "./queue/workload.js";
import { poorness, SimFailure, type SimReport } from "./report.js";
import { SerialWorkload } from "./serial/workload.js";
import { SumsWorkload } from "./sums/workload.js";
import { SimTrace } from "./trace.js";
import { TxnWorkload } from "./txn/workload.js";
import { RawWorkload } from "./workload/raw.js";
import { Together } from "./workload/together.js";
import type { RunUntil, Workload } from "./workload/workload.js";

const BOOT_MAX_US = 60_000_000;
const STEP_US = 100_000;
/** How often an extended safety phase begins the required faults again, in its second half. */
const INSIST_TIMES = 18;
/** Longest extension of a safety phase. */
const RICH_MAX_US = 180_000_000;
/** Intervals between calls of the checkers' glance() and sweep(). */
const GLANCE_US = 20_000;
const SWEEP_US = 500_000;

/** Within this time, stores that have just started watch each other. */
const MEET_US = 2_500_000;

export const PRODUCTION: StoreKind = {
  start: (env) => new SimStoreProcess(env),
  codec: new MessageCodec(sharedKernels()),
};

/** Creates the workload of a run. */
export type NewWorkload = (cluster: SimCluster, options: SimOptions, streams: SimStreams) => Workload;

/** `log` is given in a run with readers of the change feed, or with sums. */
function newWorkload(cluster: SimCluster, streams: SimStreams, log: CommitLog | undefined): Workload {
  const { options } = cluster.deps;
  const { drawn, isTxn } = options;
  const hosts = cluster.clientHosts;
  const prng = streams.workload;
  if (options.hasQueues) return new QueueWorkload(cluster, hosts, prng);
  if (!isTxn && drawn === undefined) return new RawWorkload(cluster, options, streams);
  if (!isTxn || options.isSingle) return new CallsWorkload(cluster, hosts, prng);
  if (options.isSerializable) return new SerialWorkload(cluster, hosts, prng);
  if (options.hasSums && log) return new SumsWorkload(cluster, hosts, prng, log);
  if (options.hasLocks) return new LockWorkload(cluster, hosts, prng);
  const hasRawKeys = drawn?.mode === "V2" && options.hasExpiry !== true;
  const txnHosts = hasRawKeys ? hosts.length >>> 1 : hosts.length;
  const Txns = options.hasExpiry === true ? ExpiryWorkload : TxnWorkload;
  const txn = new Txns(cluster, hosts.slice(0, txnHosts), prng);
  const parts: Workload[] = [txn];
  if (hasRawKeys) parts.push(new CallsWorkload(cluster, hosts.slice(txnHosts), prng));
  const ofReaders = feedStream(options.seed, 1n);
  if (log && options.watched) parts.push(new WatchWorkload(cluster, log, ofReaders));
  else if (log) parts.push(new FeedWorkload(cluster, log, txn.snapshots, ofReaders));
  return parts.length === 1 ? txn : new Together(parts);
}

/** The parts of a run that a test may replace. */
export interface SimHooks {
  /** By default the options decide. */
  readonly workload?: NewWorkload;
  readonly kind?: StoreKind;
  readonly options?: (options: SimOptions) => SimOptions;
}

export class Vopr {
  private readonly loop = new SimLoop();
  private readonly trace = new SimTrace();
  private readonly leaders = new OneLeader();
  private checkers: readonly Checker[] = [this.leaders, ...newCheckers()];
  private readonly options: SimOptions;
  private readonly cluster: SimCluster;
  private readonly nemesis: Nemesis;
  private readonly workload: Workload;
  private readonly prng: Prng;
  /** The peers of each store as the checkers have last seen them. */
  private readonly checked = new Map<object, readonly PeerView[]>();
  private glancedUs = 0;
  private sweptUs = 0;
  private faultsAsleep = 0;

  constructor(seed: bigint, hooks: SimHooks = {}) {
    const options = hooks.options?.(optionsOf(seed)) ?? optionsOf(seed);
    this.options = options;
    const streams = streamsOf(seed);
    this.prng = streams.nemesis;
    const { loop, trace } = this;
    const log = options.feed || options.hasSums ? new CommitLog(options.drawn?.mode === "V2") : undefined;
    const plain = hooks.kind ?? PRODUCTION;
    const kind = log?.following(plain) ?? plain;
    this.cluster = new SimCluster({ loop, trace, options, streams, kind });
    this.nemesis = new Nemesis(this.cluster, loop, streams.nemesis, options, trace);
    this.nemesis.onFault = () => {
      if (this.sleepingLeaders().length > 0) this.faultsAsleep++;
    };
    this.workload = hooks.workload?.(this.cluster, options, streams) ?? newWorkload(this.cluster, streams, log);
  }

  /** Executes the run. Rejects with SimFailure. */
  async run(): Promise<SimReport> {
    const started = process.hrtime.bigint();
    const removeTraps = setTraps();
    const restoreTimers = useVirtualTimers(this.loop);
    try {
      await this.boot();
      await this.safety();
      await this.liveness();
      if (this.options.disaster === "lossy") this.workload.checkAfterLoss?.();
      else this.workload.check();
    } catch (error) {
      const checker = error instanceof CheckFailed ? error.checker : "";
      const lines = [...this.trace.lines(), ...this.cluster.describe()];
      throw new SimFailure(this.options.seed, { checker, lines }, error);
    } finally {
      restoreTimers();
      removeTraps();
    }
    this.trace.line(this.loop.nowUs, "sim", `acknowledged ${this.workload.counts().acknowledged}`);
    return this.report(Number(process.hrtime.bigint() - started) / 1e9);
  }

  /** See RunUntil. */
  private readonly runUntil: RunUntil = async (maxUs, isDone) => {
    const endUs = this.loop.nowUs + maxUs;
    while (!isDone()) {
      if (this.loop.nowUs >= endUs) return false;
      await this.loop.run(this.loop.nowUs + STEP_US, () => this.afterEvent());
    }
    return true;
  };

  private async boot(): Promise<void> {
    await this.cluster.boot();
    const isUp = await this.runUntil(BOOT_MAX_US, () => this.restReasons().length === 0);
    assert(isUp, `the cluster does not come up: ${this.restReasons().join("; ")}`);
  }

  private async safety(): Promise<void> {
    this.workload.start();
    this.nemesis.start();
    await this.runUntil(this.options.safetyUs, () => false);
    if (this.options.disaster !== undefined) return this.disaster();
    if (this.options.isShort) return;
    // Many faults may leave too few operations for a verdict: then the phase is extended.
    const isRich = (): boolean => poorness(this.report(0)).length === 0;
    let enough = await this.runUntil(RICH_MAX_US / 2, isRich);
    for (let tries = 0; !enough && tries < INSIST_TIMES; tries++) {
      this.nemesis.insist();
      enough = await this.runUntil(RICH_MAX_US / 2 / INSIST_TIMES, isRich);
    }
  }

  private async disaster(): Promise<void> {
    const { cluster, prng } = this;
    const lost = loseStores(cluster, prng);
    this.trace.line(this.loop.nowUs, "sim", `stores ${lost.ids} are lost`);
    await this.heal();
    // Survivors may commit other entries than the lost stores did.
    if (this.options.disaster === "lossy") {
      this.checkers = [this.leaders, ...newCheckers()];
      this.checked.clear();
    }
    await recover(cluster, lost, prng, this.runUntil);
  }

  /** Ends the faults and the load. It is an event, so that its promises settle before another machine's turn begins. */
  private heal(): Promise<void> {
    this.loop.after(0, () => {
      this.nemesis.heal();
      this.workload.stop();
    });
    return this.loop.run(this.loop.nowUs, () => this.afterEvent());
  }

  private async liveness(): Promise<void> {
    this.trace.line(this.loop.nowUs, "sim", "heal");
    await this.heal();
    const { livenessMaxUs } = this.options;
    const isIdle = await this.runUntil(livenessMaxUs, () => this.workload.isIdle);
    if (!isIdle) throw new CheckFailed("liveness", "operations do not finish");
    await this.workload.readEverything(this.runUntil);
    if (this.options.reshaping !== undefined) await checkReshapesEnd(this.cluster, this.runUntil);
    await this.rest();
    if (!this.options.isShort) await this.failLeaders();
    for (const checker of this.checkers) checker.atRest?.(this.cluster.view());
  }

  /** The faults that hit a cluster at rest, without clients. */
  private async failLeaders(): Promise<void> {
    if (this.options.hibernates) await this.fallAsleep();
    else await this.runUntil(MEET_US, () => false);
    const leader = this.sleepingLeaders()[0] ?? allPeers(this.cluster.view()).find((peer) => peer.isLeader);
    if (leader !== undefined) await loseLeader(this.cluster, leader, this.runUntil);
    await this.rest();
    if (this.options.sickens) {
      await checkSickness(this.cluster, this.runUntil);
      await this.rest();
    }
  }

  /** Lets all regions hibernate. */
  private async fallAsleep(): Promise<void> {
    const { cluster, options } = this;
    const isAsleep = (): boolean => this.sleepingLeaders().length > 0;
    const awake = new Set(cluster.view().pdRegions.map(({ regionId }) => regionId));
    const haveSlept = await this.runUntil(options.livenessMaxUs, () => {
      for (const { regionId } of this.sleepingLeaders()) awake.delete(regionId);
      return isAsleep() && !cluster.view().pdRegions.some(({ regionId }) => awake.has(regionId));
    });
    if (!haveSlept) throw new CheckFailed("hibernation", `regions ${[...awake]} stay awake`);
  }

  private sleepingLeaders(): PeerView[] {
    return this.cluster.stores
      .flatMap((store) => store.process?.peers() ?? [])
      .filter((peer) => peer.isLeader && peer.isHibernating);
  }

  private async rest(): Promise<void> {
    const isAtRest = await this.runUntil(this.options.livenessMaxUs, () => this.restReasons().length === 0);
    if (!isAtRest) throw new CheckFailed("stuck region", this.restReasons().join("; "));
  }

  private restReasons(): string[] {
    const view = this.cluster.view();
    return [...this.cluster.restReasons(), ...stuckReasons(view), ...zombieReasons(view)];
  }

  private afterEvent(): void {
    const store = this.cluster.touchedStore();
    if (store !== undefined && !isSameState(store.peers, this.checked.get(store) ?? [])) {
      this.checked.set(store, store.peers);
      for (const checker of this.checkers) checker.afterEvent?.(store);
    }
    const { nowUs } = this.loop;
    if (nowUs - this.glancedUs < GLANCE_US) return;
    this.glancedUs = nowUs;
    const view: ClusterView = this.cluster.view();
    for (const checker of this.checkers) checker.glance?.(view);
    if (nowUs - this.sweptUs < SWEEP_US) return;
    this.sweptUs = nowUs;
    for (const checker of this.checkers) checker.sweep?.(view);
  }

  private report(realSeconds: number): SimReport {
    const { options, loop, cluster, workload } = this;
    return {
      seed: options.seed,
      cluster: describeCluster(options),
      traceHash: this.trace.digest(),
      simulatedSeconds: loop.nowUs / 1e6,
      realSeconds,
      events: loop.fired,
      clients: workload.clients,
      ...workload.counts(),
      ...cluster.counts(),
      ...(options.reshaping && { reshapes: countReshapes(cluster.pds.flatMap((pd) => [...pd.scheduleMetrics])) }),
      lateRequests: cluster.lateRequests,
      directCalls: cluster.directCalls,
      leaderChanges: this.leaders.changes,
      regions: cluster.pd.regions.length,
      faultsAsleep: this.faultsAsleep,
      faults: this.nemesis.counts,
    };
  }
}
