/** `[server]` keys of the traffic between stores: Raft messages and snapshots. TiKV's defaults. */
import { duration, int, size } from "./schema.js";

export const TRANSPORT_FIELDS = {
  "server.grpc-raft-conn-num": int(1, 1, 64, "Connections for Raft messages to each store."),
  "server.grpc-stream-initial-window-size": size(
    "2MiB",
    "0B",
    "2GiB",
    "Flow-control window of a stream; four times as large between stores. Windows stay within 64KiB and 64MiB.",
  ),
  "server.raft-client-queue-size": int(
    16_384,
    1,
    10_000_000,
    "Maximum queued Raft messages per connection; more are dropped, and Raft sends them again.",
  ),
  "server.raft-msg-max-batch-size": int(256, 1, 100_000, "Maximum Raft messages in one frame."),
  "server.raft-client-initial-reconnect-backoff": duration(
    "1s",
    "1ms",
    "1m",
    "Initial backoff before reconnecting to a store.",
  ),
  "server.raft-client-max-backoff": duration("5s", "1ms", "10m", "Maximum backoff before reconnecting to a store."),
  "server.max-grpc-send-msg-len": size("10MiB", "1MiB", "2GiB", "Maximum size of one frame of messages."),
  "server.heavy-load-threshold": int(
    75,
    1,
    100,
    "Utilisation of the event loop, in percent, above which frames wait for more messages.",
  ),
  "server.heavy-load-wait-duration": duration(
    "0s",
    "0s",
    "1s",
    "How long frames wait above heavy-load-threshold; 0s = not at all, as in TiKV.",
  ),
  "server.concurrent-send-snap-limit": int(32, 1, 1024, "Maximum snapshots sent concurrently."),
  "server.concurrent-recv-snap-limit": int(32, 1, 1024, "Maximum snapshots received concurrently."),
  "server.snap-io-max-bytes-per-sec": size(
    "0B",
    "0B",
    "1TiB",
    "Bytes per second of all snapshots sent, or received; 0B = 100MiB, or unlimited while idle.",
  ),
  "server.snap-max-total-size": size(
    "0B",
    "0B",
    "1PiB",
    "Maximum total size of received snapshots on disk; 0B = no limit.",
  ),
} as const;
