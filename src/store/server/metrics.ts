/**
 * Metrics of the gRPC layer, with TiKV's names where it has them. Hot code counts in plain numbers
 * (BatchCounters, the kernels' calls), which are copied out at scrape time.
 */
import { exponentialBuckets, Meters, type MetricsRegistry, snakeCase, zeros } from "../../base/index.js";
import { KERNEL_NAMES, type Kernels } from "../../base/kernel/index.js";

/** What the batch path counts, with the help of each metric. */
const TOTALS = {
  turns: "Turns of the event loop that served BatchCommands.",
  frames: "BatchCommandsRequest messages.",
  requests: "Requests inside BatchCommands messages.",
  gets: "Point reads served in linear memory.",
  writes: "Puts and deletes built in linear memory.",
  cold: "Requests that took the cold path, one by one.",
  responses: "Responses inside BatchCommands messages.",
  messages: "BatchCommandsResponse messages.",
  refusedFrames: "Messages that were refused as malformed.",
  oversizeFrames: "Messages too large for a turn, served request by request.",
};
const TOTAL_NAMES = Object.keys(TOTALS) as (keyof typeof TOTALS)[];

/** Returns the counters of the batch path, at zero. */
export const newBatchCounters = () => zeros(...TOTAL_NAMES, "inflight", "streams");
export type BatchCounters = ReturnType<typeof newBatchCounters>;

const BATCH_SIZE_BUCKETS = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 4096];

export interface ServerMetrics {
  /**
   * Observes `count` calls of one type that took `seconds` each: unary calls or requests of
   * BatchCommands.
   */
  observeCalls(type: string, seconds: number, count?: number): void;
  countFailure(type: string): void;
  /** Observes how many requests and responses a turn had. */
  observeTurn(requests: number, responses: number): void;
}

/** Registers all metrics. Returns what unary calls and turns observe directly. */
export function registerServerMetrics(
  registry: MetricsRegistry,
  counters: BatchCounters,
  kernels: Kernels,
): ServerMetrics {
  const meters = new Meters(registry);
  const duration = meters.histogram(
    "tikv_grpc_msg_duration_seconds{type}",
    "Time of a request to its answer, unary or in BatchCommands (plain raw ones of it apart).",
    exponentialBuckets(5e-5, 2, 22),
  );
  const failures = meters.counter(
    "tikv_grpc_msg_fail_total{type}",
    "Requests that ended with a gRPC status other than OK.",
  );
  const requestSizes = meters.histogram(
    "tikv_server_grpc_req_batch_size",
    "Requests of BatchCommands streams a turn.",
    BATCH_SIZE_BUCKETS,
  );
  const responseSizes = meters.histogram(
    "tikv_server_grpc_resp_batch_size",
    "Responses of BatchCommands streams a turn.",
    BATCH_SIZE_BUCKETS,
  );
  const kernelCalls = () => new Map(KERNEL_NAMES.map((name) => [name, { [kernels.impl]: kernels.calls[name] }]));
  const scrape = meters
    .scrape(() => counters)
    .gauge(
      "rutile_batch_commands_inflight",
      "Requests of BatchCommands streams without an answer yet.",
      (it) => it.inflight,
    )
    .gauge("rutile_batch_commands_streams", "Open BatchCommands streams.", (it) => it.streams)
    .total("kernel_calls_total{kernel,impl}", "Kernel calls by implementation.", kernelCalls);
  for (const name of TOTAL_NAMES)
    scrape.total(`rutile_batch_commands_${snakeCase(name)}_total`, TOTALS[name], (it) => it[name]);
  return {
    observeCalls: (type, seconds, count) => duration.observe(seconds, { type }, count),
    countFailure: (type) => failures.inc(1, { type }),
    observeTurn(requests, responses) {
      if (requests > 0) requestSizes.observe(requests);
      if (responses > 0) responseSizes.observe(responses);
    },
  };
}
