/**
 * Values of `Context.request_source` that mean something to Rutile's stores. Other servers take the
 * field for a label of their metrics, so these extend the protocol without changing a message.
 */

/** A client that sets GC barriers for its reads, and decides itself for how long. */
export const CLIENT_SOURCE = "rutile_client";

/** Such a client that serves the dashboard. Stores leave its reads out of their samples of keys. */
export const DASHBOARD_SOURCE = "rutile_client_dashboard";

/** A RawCompareAndSwap from this source leaves the key's expiry as it is, whatever its `ttl` says. */
export const KEEP_TTL_SOURCE = "rutile_client_keep_ttl";

/**
 * A RawScan from this source is answered with the TTL of each pair in `KvPair.commit_ts`, which raw
 * pairs do not use: the seconds that are left, or 0 for ever, plus 1. So 0 means that the store has
 * not told.
 */
export const WITH_TTL_SOURCE = "rutile_client_with_ttl";
