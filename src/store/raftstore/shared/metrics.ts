/** Metrics of raftstore under TiKV's names. */
import { Meters } from "../../../base/index.js";
import type { RegionError } from "../../../format/region/index.js";

/** Buckets of the time of an engine write. */
export const WRITE_SECONDS = [0.000_1, 0.000_5, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5];

/** Labels of tikv_raftstore_raft_invalid_proposal_total. */
const INVALID_PROPOSAL: Partial<Record<RegionError["kind"], string>> = {
  storeNotMatch: "mismatch_store_id",
  regionNotFound: "region_not_found",
  mismatchPeerId: "mismatch_peer_id",
  notLeader: "not_leader",
  staleCommand: "stale_command",
  epochNotMatch: "epoch_not_match",
};

/** Values that a scrape reads in addition to the counters. */
export interface RaftstoreGauges {
  readonly regionCount: number;
  readonly leaderCount: number;
  readonly hibernatedCount: number;
  readonly capacity: number;
  readonly available: number;
  readonly used: number;
}

export class RaftstoreMetrics extends Meters {
  readonly heartbeats = this.counts("tikv_pd_heartbeat_message_total{type}", "Heartbeats sent to PD, by outcome.", {
    store: 0,
    storeError: 0,
    region: 0,
    regionError: 0,
  });
  private readonly invalidProposals = this.tally(
    "tikv_raftstore_raft_invalid_proposal_total{type}",
    "Requests refused by the checks of their context.",
  );

  /** Counts a refused request; kinds of errors that are not listed are counted where they arise. */
  onRefused({ kind }: RegionError): void {
    const label = INVALID_PROPOSAL[kind];
    if (label !== undefined) this.invalidProposals.add(label);
  }

  bind(gauges: () => RaftstoreGauges): void {
    this.scrape(gauges)
      .gauge("tikv_raftstore_region_count{type}", "Number of regions and of leaders on this store.", (it) => ({
        region: it.regionCount,
        leader: it.leaderCount,
      }))
      .gauge(
        "tikv_raftstore_hibernated_peer_state{state}",
        "Number of peers on this store that hibernate, and that are awake.",
        (it) => ({ hibernated: it.hibernatedCount, awaken: it.regionCount - it.hibernatedCount }),
      )
      .gauge("tikv_store_size_bytes{type}", "Size of the store's disk, bytes.", ({ available, capacity, used }) => ({
        capacity,
        available,
        used,
      }));
  }
}
