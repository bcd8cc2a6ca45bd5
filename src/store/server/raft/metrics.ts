/**
 * Metrics of the traffic between stores, with TiKV's names where it has them. Hot code counts in
 * plain numbers, which are copied at scrape time.
 */
import { Meters, type MetricsRegistry, zeros } from "../../../base/index.js";

/** Returns the counters of the transport, at zero. */
export const newRaftCounters = () => ({
  ...zeros("sent", "received", "frames", "flushes", "delayedFlushes", "reconnects"),
  /** Lost messages: the queue was full, the connection failed, or the store was removed. */
  lost: zeros("full", "unreachable", "tombstone"),
  /** Why a received message was dropped or its stream ended. */
  dropped: zeros("malformed", "refused", "mismatch_store_id", "mismatch_cluster"),
  resolved: zeros("resolve", "success", "failed", "tombstone"),
  snapshots: zeros("sent", "sendFailed", "received", "receiveFailed"),
});
export type RaftCounters = ReturnType<typeof newRaftCounters>;

const BATCH_BUCKETS = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512];

/** Observes events as they happen. */
export interface RaftObserver {
  /** A frame with `messages` messages was encoded. */
  onFrame(messages: number): void;
}

/** Registers all metrics. Returns the observer for events that are not only counted. */
export function registerRaftMetrics(registry: MetricsRegistry, counters: RaftCounters): RaftObserver {
  const meters = new Meters(registry);
  meters
    .scrape(() => counters)
    .total("tikv_server_raft_message_recv_total", "Raft messages that came from other stores.", (it) => it.received)
    .total("rutile_raft_message_sent_total", "Raft messages that were handed to a connection.", (it) => it.sent)
    .total("tikv_server_raft_message_flush_total", "Rounds whose Raft messages were sent at once.", (it) => it.flushes)
    .total(
      "tikv_server_raft_message_delay_flush_total",
      "Rounds whose Raft messages were delayed to send more at once.",
      (it) => it.delayedFlushes,
    )
    .total(
      "tikv_server_raft_client_reconnect_total",
      "Connections to stores that were opened again.",
      (it) => it.reconnects,
    )
    .total("tikv_server_report_failure_msg_total{type}", "Raft messages that were lost.", (it) => it.lost)
    .total("tikv_server_resolve_store_total{type}", "Requests to PD for addresses of stores.", (it) => it.resolved)
    .total(
      "tikv_snapshot_task_total{type}",
      "Snapshots sent and received.",
      ({ snapshots: { receiveFailed, received, sendFailed, sent } }) => ({
        send: sent,
        sendFailed,
        recv: received,
        recvFailed: receiveFailed,
      }),
    )
    .total(
      "rutile_raft_message_refused_total{type}",
      "Raft messages and frames that were refused.",
      (it) => it.dropped,
    );
  const sizes = meters.histogram("tikv_server_raft_message_batch_size", "Raft messages in one frame.", BATCH_BUCKETS);
  return { onFrame: (messages) => sizes.observe(messages) };
}
