/**
 * `[limits]`: bounds against hostile or broken clients that TiKV has no credentials for. They are keys so
 * that a test, or an operator under attack, can lower them.
 */
import { LIMITS } from "../index.js";
import { duration, int, size } from "./schema.js";

export const LIMIT_FIELDS = {
  "limits.connections-max": int(
    10_000,
    1,
    1_000_000,
    "Maximum open connections; further connections are refused. A low open-file limit reduces this maximum.",
  ),
  "limits.sniff-timeout": duration("10s", "10ms", "1m", "Timeout for the first bytes of a connection."),
  "limits.header-list-size": size("16KiB", "1KiB", "1MiB", "Maximum header size of a request."),
  "limits.receive-message-size": size(
    "0B",
    "0B",
    "2GiB",
    "Maximum size of a request message; 0B = limited only by memory, as in TiKV.",
  ),
  "limits.request-timeout": duration("30s", "10ms", "1h", "Timeout for receiving a complete request."),
  "limits.batch-requests-max": int(
    LIMITS.batchCommandsRequestsMax,
    1,
    1_000_000,
    "Maximum commands in one BatchCommands message.",
  ),
  "limits.batch-stream-inflight-max": int(
    16_384,
    1,
    10_000_000,
    "Maximum pending commands on one BatchCommands stream or link; above this " +
      "limit, the store stops reading from the stream.",
  ),
  "limits.batch-total-inflight-max": int(
    131_072,
    1,
    100_000_000,
    "Maximum pending commands on all BatchCommands streams, and on all links; " +
      "above this limit, the store stops reading from them.",
  ),
  "limits.stream-buffered-size": size(
    "4MiB",
    "1KiB",
    "1GiB",
    "Maximum size of buffered responses for one client; above this limit, the client's reads and its stream wait.",
  ),
  "limits.read-budget-size": size(
    "256MiB",
    "1KiB",
    "64GiB",
    "Memory budget for the responses of all reads. If waiting reads ask for more, the " +
      "store returns ServerIsBusy. If not set, at most 1/8 of the memory.",
  ),
  "limits.connection-buffered-size": size(
    "256MiB",
    "1KiB",
    "64GiB",
    "Maximum size of unread responses on a connection; above this limit, new requests on the " +
      "connection are refused. If not set, at most 1/8 of the memory.",
  ),
  "limits.slow-reader-timeout": duration(
    "1m",
    "10ms",
    "1h",
    "How long a slow reader may stay above stream-buffered-size before it is disconnected.",
  ),
  "limits.reset-burst": int(
    500,
    1,
    1_000_000,
    "Number of calls that a client may cancel in a burst; above this limit, " +
      "its connection accepts no new calls. At most 500.",
  ),
  "limits.reset-rate": int(33, 1, 1_000_000, "Rate at which reset-burst refills, in calls per second. At most 33."),
} as const;
