/** Metrics of snapshots under TiKV's names, copied from plain counters at scrape time. */
import { type Histogram, Meters, type MetricsRegistry } from "../../../base/index.js";
import type { SnapshotStats } from "../types/snapshot.js";

/** Counters that the manager increments. */
export class SnapshotMetrics {
  readonly generate = { start: 0, success: 0, fail: 0, expired: 0 };
  readonly apply = { start: 0, success: 0, fail: 0 };
  readonly receive = { success: 0, fail: 0, refused: 0 };
  readonly send = { success: 0, fail: 0 };
  sentBytes = 0;
  receivedBytes = 0;
  /** Duration of the streams that were read to their end, seconds. */
  sendSeconds: Histogram | undefined;
  applySeconds: Histogram | undefined;
}

const SECONDS = [0.005, 0.02, 0.1, 0.5, 1, 2, 5, 10, 20, 60, 300];

/** Registers the metrics; `stats` is called at each scrape. */
export function bindSnapshotMetrics(
  registry: MetricsRegistry,
  counters: SnapshotMetrics,
  stats: () => SnapshotStats,
): void {
  const meters = new Meters(registry);
  const { generate, apply, receive, send } = counters;
  meters
    .scrape(stats)
    .total("tikv_raftstore_snapshot_total{type,status}", "Snapshots by step and outcome.", () => ({
      generate,
      apply,
      receive,
      send,
    }))
    .total("tikv_snapshot_limit_transport_bytes{type}", "Bytes of snapshots sent and received.", () => ({
      send: counters.sentBytes,
      recv: counters.receivedBytes,
    }))
    .gauge(
      "tikv_raftstore_snapshot_traffic_total{type}",
      "Snapshots that are sent, received or applied now.",
      (it) => ({
        sending: it.sendingCount,
        receiving: it.receivingCount,
        applying: it.applyingCount,
      }),
    );
  counters.sendSeconds = meters.histogram(
    "tikv_server_send_snapshot_duration_seconds",
    "Time from the first chunk of a snapshot sent to the last.",
    SECONDS,
  );
  counters.applySeconds = meters.histogram(
    "tikv_raftstore_snapshot_duration_seconds{type}",
    "Time that applying a snapshot took, without the wait for earlier ones.",
    SECONDS,
  );
}
