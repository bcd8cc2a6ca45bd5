/** `[cdc]`: TiKV's keys of the change feed. */
import { duration, int, size } from "./schema.js";

export const CDC_FIELDS = {
  "cdc.min-ts-interval": duration(
    "1s",
    "10ms",
    "1h",
    "How often every subscription of the change feed gets a resolved timestamp.",
  ),
  "cdc.sink-memory-quota": size(
    "512MiB",
    "1KiB",
    "1TiB",
    "Memory quota for unsent events and tracked locks of all change feeds; above it, " +
      "the largest subscriptions end as congested. If not set, at most 1/8 of the memory.",
  ),
  "cdc.incremental-scan-concurrency": int(
    6,
    1,
    32,
    "Maximum concurrent incremental scans for new subscriptions, plus the " +
      "same number of short scans; further scans wait.",
  ),
  "cdc.incremental-scan-concurrency-limit": int(
    10_000,
    1,
    1_000_000,
    "Maximum running and queued incremental scans; above it, requests fail with ServerIsBusy.",
  ),
  "cdc.incremental-scan-speed-limit": size(
    "128MiB",
    "1KiB",
    "1TiB",
    "Read rate limit of all incremental scans, in bytes per second.",
  ),
  "cdc.incremental-fetch-speed-limit": size(
    "512MiB",
    "1KiB",
    "1TiB",
    "Send rate limit of all incremental scans, in bytes per second.",
  ),
} as const;
