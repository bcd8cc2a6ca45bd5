/** `[pessimistic-txn]` and TiKV's other keys of transactions. */
import { bool, duration, int, online, size } from "./schema.js";

export const TXN_FIELDS = {
  "slow-log-threshold": online(duration("1s", "0s", "1d", "Commands that take longer are logged.")),
  "storage.memory-quota": size(
    "256MiB",
    "1MiB",
    "1TiB",
    "Bytes of transactional commands that run or wait; above it, requests fail with ServerIsBusy. " +
      "If not set, at most 1/8 of the memory.",
  ),
  "storage.enable-async-apply-prewrite": bool(
    false,
    "Whether prewrites of async commit and 1PC are answered when committed, before they are applied.",
  ),
  "storage.txn-status-cache-capacity": int(
    100_000,
    0,
    100_000_000,
    "Committed transactions to remember, to refuse late prewrites. TiKV's default is 5120000.",
  ),
  "storage.max-ts.max-drift": online(
    duration(
      "60s",
      "1s",
      "365d",
      "A read further ahead of PD's clock is invalid. A nearer one is retried until PD has caught up.",
    ),
  ),
  "storage.max-ts.cache-sync-interval": duration(
    "15s",
    "1s",
    "1d",
    "How often PD's clock is read for storage.max-ts.max-drift.",
  ),
  "storage.flow-control.enable": online(
    bool(true, "Whether writes are slowed down and refused when the engine's flushes and compactions lag."),
  ),
  "storage.flow-control.memtables-threshold": online(
    int(2, 1, 1_000, "Above this many memtables that wait to be flushed, writes are slowed down. TiKV's default is 5."),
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
    duration("20ms", "0s", "1h", "After a lock is released: how long all waiting requests but the first keep waiting."),
  ),
  "pessimistic-txn.pipelined": online(
    bool(true, "Whether a pessimistic lock is answered when it is proposed; it is lost if the leader fails then."),
  ),
  "pessimistic-txn.in-memory": online(
    bool(true, "Whether pessimistic locks are kept only in the leader's memory; they are lost if it fails."),
  ),
  "pessimistic-txn.in-memory-peer-size-limit": online(
    size("512KiB", "0B", "1TiB", "Bytes of a region's locks in memory; above it, locks are written."),
  ),
  "pessimistic-txn.in-memory-instance-size-limit": online(
    size("100MiB", "0B", "1TiB", "Bytes of all locks in memory. If not set, at most 1/16 of the memory."),
  ),
} as const;
