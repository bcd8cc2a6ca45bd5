/**
 * `[limits]`: bounds against hostile or broken clients that TiKV has no keys for. They are keys so
 * that a test, or an operator under attack, can lower them.
 */
import { LIMITS } from "../index.js";
import { duration, int, size } from "./schema.js";

export const LIMIT_FIELDS = {
  "limits.connections-max": int(
    10_000,
    1,
    1_000_000,
    "Open connections; more are closed at once. A low limit of open files allows fewer.",
  ),
  "limits.sniff-timeout": duration(
    "10s",
    "10ms",
    "1m",
    "Time for the first bytes of a connection.",
  ),
  "limits.header-list-size": size("16KiB", "1KiB", "1MiB", "Headers of one request."),
  "limits.receive-message-size": size(
    "0B",
    "0B",
    "2GiB",
    "Largest request message; 0B = no limit but the memory, as in TiKV.",
  ),
  "limits.request-timeout": duration("30s", "10ms", "1h", "Time for one request to arrive whole."),
  "limits.batch-requests-max": int(
    LIMITS.batchCommandsRequestsMax,
    1,
    1_000_000,
    "Commands in one BatchCommands message.",
  ),
  "limits.batch-stream-inflight-max": int(
    16_384,
    1,
    10_000_000,
    "Unanswered commands of one stream of BatchCommands or the link; above, the store stops reading it.",
  ),
  "limits.batch-total-inflight-max": int(
    131_072,
    1,
    100_000_000,
    "Unanswered commands of all BatchCommands streams, and of all links; above, the store stops reading them.",
  ),
  "limits.stream-buffered-size": size(
    "4MiB",
    "1KiB",
    "1GiB",
    "Responses that wait for one client; above, its reads and its stream wait.",
  ),
  "limits.read-budget-size": size(
    "256MiB",
    "1KiB",
    "64GiB",
    "Bytes of responses that all reads share. If waiting reads ask for more, the answer is ServerIsBusy. " +
      "If not set, at most 1/8 of the memory.",
  ),
  "limits.connection-buffered-size": size(
    "256MiB",
    "1KiB",
    "64GiB",
    "Responses that a connection leaves unread; above, its new requests are refused. " +
      "If not set, at most 1/8 of the memory.",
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
    "Calls that a client may cancel in a burst; above, its connection takes no new ones. At most 500.",
  ),
  "limits.reset-rate": int(
    33,
    1,
    1_000_000,
    "Calls per second that refill reset-burst. At most 33.",
  ),
} as const;
