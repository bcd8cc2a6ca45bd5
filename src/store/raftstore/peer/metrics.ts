/** Metrics of peers and their Readies, under TiKV's names. */
import { Meters, zeros } from "../../../base/index.js";
import { MessageType } from "../../raft/index.js";
import type { WriteCounters } from "../log/write_task.js";
import { WRITE_SECONDS } from "../shared/metrics.js";

/** Labels of tikv_raftstore_raft_sent_message_total by message type. */
const SENT_LABELS: Readonly<Record<number, string>> = {
  [MessageType.Append]: "append",
  [MessageType.AppendResponse]: "append_resp",
  [MessageType.RequestPreVote]: "prevote",
  [MessageType.RequestPreVoteResponse]: "prevote_resp",
  [MessageType.RequestVote]: "vote",
  [MessageType.RequestVoteResponse]: "vote_resp",
  [MessageType.Snapshot]: "snapshot",
  [MessageType.Heartbeat]: "heartbeat",
  [MessageType.HeartbeatResponse]: "heartbeat_resp",
  [MessageType.TransferLeader]: "transfer_leader",
  [MessageType.TimeoutNow]: "timeout_now",
  [MessageType.ReadIndex]: "read_index",
  [MessageType.ReadIndexResp]: "read_index_resp",
};

/** Why an incoming message was not stepped; labels of tikv_raftstore_raft_dropped_message_total. */
const DROP_REASONS = [
  "mismatch_store_id",
  "mismatch_region_epoch",
  "stale_msg",
  "region_overlap",
  "region_no_peer",
  "region_tombstone_peer",
  "region_nonexistent",
  "applying_snap",
  "full",
] as const;
export type DropReason = (typeof DROP_REASONS)[number];

export class RaftMetrics extends Meters {
  /** By message type. */
  readonly sent: number[] = new Array<number>(MessageType.RequestPreVoteResponse + 1).fill(0);
  readonly dropped = this.counts(
    "tikv_raftstore_raft_dropped_message_total{type}",
    "Raft messages dropped.",
    zeros(...DROP_REASONS),
  );
  readonly proposals = this.counts(
    "tikv_raftstore_proposal_total{type}",
    "Proposals by kind.",
    zeros("all", "local_read", "read_index", "normal", "conf_change", "transfer_leader", "batch"),
  );
  readonly ready = this.counts(
    "tikv_raftstore_raft_ready_handled_total{type}",
    "Parts of Readies handled.",
    zeros("message", "commit", "append", "snapshot", "pendingRegion"),
  );
  /** Observed at each log gc tick of a leader. */
  readonly logLag = this.histogram(
    "tikv_raftstore_log_lag",
    "Entries that a leader's slowest follower is behind.",
    [2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 4096, 16_384, 65_536],
  );
  readonly appliedAhead = this.count(
    "rutile_raftstore_applied_ahead_total",
    "Entries of Regions with one replica that were applied without waiting for their log write.",
  );

  bind(writes: WriteCounters): void {
    writes.seconds = this.histogram(
      "tikv_raftstore_append_log_duration_seconds",
      "Time of a round's raft log write, until it is durable.",
      WRITE_SECONDS,
    );
    const sent = () => new Map(Object.entries(SENT_LABELS).map(([type, label]) => [label, this.sent[Number(type)]]));
    this.scrape(() => writes)
      .total("tikv_raftstore_raft_sent_message_total{type}", "Raft messages sent.", sent)
      .total("tikv_raftstore_store_write_bytes_total", "Bytes of raft log writes.", (it) => it.bytes)
      .total("tikv_raftstore_store_write_total", "Synced raft log writes, one a round.", (it) => it.writes);
  }
}
