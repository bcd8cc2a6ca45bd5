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
    "Bytes of unsent events and tracked locks of all change feeds; above, the subscriptions that " +
      "take the most end as congested. If not set, at most 1/8 of the memory.",
  ),
  "cdc.incremental-scan-concurrency": int(
    6,
    1,
    32,
    "New subscriptions that scan for their missed changes at a time; the others wait.",
  ),
  "cdc.incremental-scan-concurrency-limit": int(
    10_000,
    1,
    1_000_000,
    "New subscriptions that scan or wait for it; above, the answer is ServerIsBusy.",
  ),
  "cdc.incremental-scan-speed-limit": size(
    "128MiB",
    "1KiB",
    "1TiB",
    "Bytes that the scans of all new subscriptions read in a second.",
  ),
  "cdc.incremental-fetch-speed-limit": size(
    "512MiB",
    "1KiB",
    "1TiB",
    "Bytes of rows that the scans of all new subscriptions send in a second.",
  ),
} as const;
