/**
 * Collects what a store and its leaders report to PD and to the metrics. Source: tikv
 * raftstore/store/worker/pd.rs.
 */

import type { Engine } from "../../../engine/index.js";
import type {
  LoopLoad,
  Region,
  RegionReport,
  StoreInfo,
  StoreStats,
  TimeInterval,
} from "../../../format/region/index.js";
import { downPeers } from "../peer/health.js";
import type { Peer } from "../peer/peer.js";
import type { RaftstoreGauges } from "../shared/metrics.js";
import type { RegionSnapshots } from "../snapshot/manager.js";
import type { DiskHealth } from "../watchdog/watchdog.js";
import type { DiskMonitor } from "../workers/disk.js";
import type { HeartbeatReports } from "../workers/heartbeats.js";
import type { StorePeers } from "./peers.js";
import type { ReportedSizes } from "./reported_sizes.js";
import type { Ticker } from "./ticker.js";

/**
 * A store that did not tick for this long reports itself as busy in its next heartbeat, and PD
 * schedules nothing to it. TiKV's default election timeout, whatever the timeout here is. Source:
 * tikv raftstore/store/fsm/store.rs.
 */
const BUSY_AFTER_MS = 10_000;

/** While the replicas write nothing, the size is measured at every so many heartbeats. It wakes the engine's thread. */
const IDLE_HEARTBEATS = 6;

interface Sizes {
  readonly inFiles: number;
  readonly used: number;
}

export interface StatsSources {
  readonly info: StoreInfo;
  readonly engine: Engine;
  readonly disk: DiskMonitor;
  readonly watchdog: DiskHealth;
  /** Returns how many writes the replicas have submitted. */
  readonly writesCount: () => number;
  readonly isSteppingAside: () => boolean;
  readonly openRegionMaxBytes: () => number;
  readonly loadWatch: { report(led: () => readonly Region[]): LoopLoad | undefined } | undefined;
  readonly sizes: ReportedSizes;
  readonly peers: StorePeers;
  readonly snapshots: Pick<RegionSnapshots, "stats">;
  readonly ticker: Pick<Ticker, "takeLongestMs">;
}

export interface StatsOptions {
  /** raftstore.capacity, bytes; 0 = that of the disk. */
  readonly capacityBytes: number;
  /** Silence after which a peer is reported to PD as down, ms. */
  readonly maxPeerDownDurationMs: number;
}

function isLed(peer: Peer): boolean {
  return peer.isLeader && peer.isActive;
}

export class StoreReports implements HeartbeatReports {
  private reported: { readonly sizes: Sizes; readonly writes: number; repeats: number } | undefined;

  constructor(
    private readonly options: StatsOptions,
    private readonly sources: StatsSources,
  ) {}

  /** Returns what a scrape reads. */
  gauges(): RaftstoreGauges {
    let regionCount = 0;
    let leaderCount = 0;
    let hibernatedCount = 0;
    for (const peer of this.sources.peers.all()) {
      if (!peer.storage.isInitialized) continue;
      regionCount++;
      if (peer.isLeader) leaderCount++;
      if (peer.isHibernating) hibernatedCount++;
    }
    return { regionCount, leaderCount, hibernatedCount, ...this.space(this.measure()) };
  }

  /** Returns the data of a store heartbeat; resets the peers' flow counters. */
  storeStats(interval: TimeInterval): StoreStats {
    const { info, peers, snapshots, ticker, watchdog } = this.sources;
    const { capacity, available, used } = this.space(this.sizesToReport());
    const flow = { bytesWritten: 0, keysWritten: 0, bytesRead: 0, keysRead: 0 };
    let regionCount = 0;
    for (const peer of peers.all()) {
      if (peer.storage.isInitialized) regionCount++;
      const part = peer.storeFlow.take();
      flow.bytesWritten += part.bytesWritten;
      flow.keysWritten += part.keysWritten;
      flow.bytesRead += part.bytesRead;
      flow.keysRead += part.keysRead;
    }
    const { sendingCount, receivingCount, applyingCount } = snapshots.stats();
    return {
      storeId: info.id,
      capacity,
      available,
      usedSize: used,
      regionCount,
      startTime: info.startTimestamp,
      isBusy: ticker.takeLongestMs() >= BUSY_AFTER_MS || watchdog.isStalled,
      slowScore: watchdog.slowScore,
      isSteppingAside: this.sources.isSteppingAside(),
      openRegionMaxSize: this.sources.openRegionMaxBytes(),
      loopLoad: this.sources.loadWatch?.report(() => this.leaders().map(({ region }) => region)),
      ...flow,
      sendingSnapCount: sendingCount,
      receivingSnapCount: receivingCount,
      applyingSnapCount: applyingCount,
      interval,
    };
  }

  ledRegions(): readonly number[] {
    return this.leaders().map(({ regionId }) => regionId);
  }

  isUnchanged(regionId: number): boolean {
    const peer = this.sources.peers.get(regionId);
    return peer?.isHibernating === true && peer.regionFlow.isEmpty && peer.hibernation.reportedIndex === peer.applied;
  }

  prepare(regionId: number, done: () => void): void {
    const peer = this.sources.peers.get(regionId);
    if (peer !== undefined && isLed(peer)) this.sources.sizes.prepare(peer, done);
    else done();
  }

  /** Returns a leader's report of its region; resets the peer's flow counter. */
  regionReport(regionId: number, interval: TimeInterval): RegionReport | undefined {
    const { peers } = this.sources;
    const peer = peers.get(regionId);
    if (peer === undefined || !isLed(peer)) return undefined;
    const { region, self } = peer;
    const { sizeBytes, keys } = peer.split.counted;
    peer.hibernation.reportedIndex = peer.isHibernating && peer.regionFlow.isEmpty ? peer.applied : 0;
    const pending = peer.pendingPeers();
    peer.followers.onReported(pending);
    const { maxPeerDownDurationMs } = this.options;
    return {
      region,
      leaderPeerId: peer.peerId,
      term: peer.term,
      ...peer.regionFlow.take(),
      approximateSize: sizeBytes,
      approximateKeys: keys,
      interval,
      downPeers: downPeers(region, self, (id) => peer.silentMs(id), maxPeerDownDurationMs),
      pendingPeers: pending,
    };
  }

  private leaders(): Peer[] {
    return [...this.sources.peers.all()].filter(isLed);
  }

  private measure(): Sizes {
    const { engine } = this.sources;
    const inFiles = engine.stats().sizeBytes;
    // As in TiKV, what has not reached a table file yet counts as used too.
    return { inFiles, used: inFiles + (engine.tables?.memtableBytes() ?? engine.bytesInMemory?.() ?? 0) };
  }

  private sizesToReport(): Sizes {
    const writes = this.sources.writesCount();
    if (this.reported?.writes !== writes || ++this.reported.repeats >= IDLE_HEARTBEATS) {
      this.reported = { sizes: this.measure(), writes, repeats: 0 };
    }
    return this.reported.sizes;
  }

  /** Returns the space of the store, limited by its configured capacity. */
  private space({ inFiles, used }: Sizes): {
    readonly capacity: number;
    readonly available: number;
    readonly used: number;
  } {
    const { capacityBytes } = this.options;
    const { capacity, available } = this.sources.disk.current();
    if (capacityBytes === 0 || capacityBytes >= capacity) return { capacity, available, used };
    const left = Math.max(0, Math.min(available, capacityBytes - inFiles));
    return { capacity: capacityBytes, available: left, used };
  }
}
