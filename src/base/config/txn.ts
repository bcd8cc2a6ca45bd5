/** `[pessimistic-txn]` and TiKV's other keys of transactions. */
import { bool, duration, int, online, size } from "./schema.js";

export const TXN_FIELDS = {
  "slow-log-threshold": online(duration("1s", "0s", "1d", "Commands that take longer than this are logged.")),
  "storage.memory-quota": size(
    "256MiB",
    "1MiB",
    "1TiB",
    "Maximum size of running and waiting transactional commands; above this limit, requests " +
      "fail with ServerIsBusy. If not set, at most 1/8 of the memory.",
  ),
  "storage.enable-async-apply-prewrite": bool(
    false,
    "Whether async commit and 1PC prewrites are acknowledged once they are committed, before they are applied.",
  ),
  "storage.txn-status-cache-capacity": int(
    100_000,
    0,
    100_000_000,
    "Number of committed transactions to remember in order to refuse late prewrites. TiKV's default is 5120000.",
  ),
  "storage.max-ts.max-drift": online(
    duration(
      "60s",
      "1s",
      "365d",
      "Maximum time by which a read may be ahead of PD's clock; a read further ahead is " +
        "invalid. A read within the limit is retried until PD has caught up.",
    ),
  ),
  "storage.max-ts.cache-sync-interval": duration(
    "15s",
    "1s",
    "1d",
    "How often PD's clock is read for storage.max-ts.max-drift, while reads arrive.",
  ),
  "storage.flow-control.enable": online(
    bool(true, "Whether writes are slowed down and refused when the engine's flushes and compactions lag."),
  ),
  "storage.flow-control.memtables-threshold": online(
    int(2, 1, 1_000, "Number of memtables awaiting a flush above which writes are slowed down. TiKV's default is 5."),
  ),
  "storage.flow-control.l0-files-threshold": online(
    int(20, 1, 100_000, "Above this many files in level 0, writes are slowed down."),
  ),
  "storage.flow-control.soft-pending-compaction-bytes-limit": online(
    size(
      "192GiB",
      "1MiB",
      "1PiB",
      "Bytes awaiting compaction above which a growing share of writes is refused (ServerIsBusy).",
    ),
  ),
  "storage.flow-control.hard-pending-compaction-bytes-limit": online(
    size(
      "1TiB",
      "1MiB",
      "1PiB",
      "Bytes awaiting compaction above which all writes are refused, except those that free space.",
    ),
  ),
  "pessimistic-txn.wait-for-lock-timeout": online(
    duration("1s", "1ms", "1h", "Longest time that a pessimistic lock request waits for another transaction's lock."),
  ),
  "pessimistic-txn.wake-up-delay-duration": online(
    duration(
      "20ms",
      "0s",
      "1h",
      "How long all waiting requests except the first keep waiting after a lock is released.",
    ),
  ),
  "pessimistic-txn.pipelined": online(
    bool(
      true,
      "Whether a pessimistic lock is acknowledged as soon as it is " +
        "proposed; the lock is lost if the leader then fails.",
    ),
  ),
  "pessimistic-txn.in-memory": online(
    bool(true, "Whether pessimistic locks are kept only in the leader's memory; they are lost if it fails."),
  ),
  "pessimistic-txn.in-memory-peer-size-limit": online(
    size(
      "512KiB",
      "0B",
      "1TiB",
      "Maximum size of a region's in-memory locks; above this limit, locks are written to disk.",
    ),
  ),
  "pessimistic-txn.in-memory-instance-size-limit": online(
    size("100MiB", "0B", "1TiB", "Maximum size of all in-memory locks. If not set, at most 1/16 of the memory."),
  ),
} as const;
