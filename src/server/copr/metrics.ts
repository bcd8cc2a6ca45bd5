/** Metrics of the coprocessor, with TiKV's names: its dashboards show them. */
import { COMMAND_SECONDS, type MetricsRegistry } from "../../base/index.js";
import { Statistics } from "../../mvcc/index.js";
import type { ExecDetails } from "../../storage/index.js";

const CFS = ["lock", "write", "default"] as const;

/** What a request was decoded into, and the time that took. */
export interface Built {
  ms: number;
  /** TiKV's names; none for a request that is no query. */
  executors: readonly string[];
}

/** One request that has ended. */
export interface CoprObservation {
  /** TiKV's name of its kind: "select", "index", "analyze_table" … */
  readonly req: string;
  readonly totalMs: number;
  readonly details: ExecDetails;
  readonly built: Built;
  readonly responseBytes: number;
  /** Why there is no data; undefined = there is. */
  readonly error: string | undefined;
}

export type ObserveCopr = (observation: CoprObservation) => void;

/** Registers the metrics; the returned function observes a request. */
export function coprMetrics(registry: MetricsRegistry): ObserveCopr {
  const name = (suffix: string): string => `tikv_coprocessor_${suffix}`;
  const seconds = (suffix: string, help: string, labelNames: readonly string[]) =>
    registry.histogram({ name: name(suffix), help, labelNames, buckets: COMMAND_SECONDS });
  const duration = seconds("request_duration_seconds", "Coprocessor requests, as a whole.", [
    "req",
  ]);
  const wait = seconds("request_wait_seconds", "From arrival to the snapshot.", ["req", "type"]);
  const handle = seconds("request_handle_seconds", "Time inside the handler.", ["req"]);
  const build = seconds("request_handler_build_seconds", "Time to decode a request.", ["req"]);
  const queries = registry.counter({
    name: name("dag_request_count"),
    help: "Requests with a plan of executors.",
    labelNames: ["vec_type"],
  });
  const executors = registry.counter({
    name: name("executor_count"),
    help: "Executors in those plans.",
    labelNames: ["type"],
  });
  const errors = registry.counter({
    name: name("request_error"),
    help: "Requests without data, by reason.",
    labelNames: ["reason"],
  });
  const scanned = registry.histogram({
    name: name("scan_keys"),
    help: "Keys that a request read.",
    labelNames: ["req", "kind"],
    buckets: [1, 10, 100, 1000, 10_000, 100_000, 1_000_000, 10_000_000],
  });
  const operations = registry.counter({
    name: name("scan_details"),
    help: "Operations of scans on each column family.",
    labelNames: ["req", "cf", "tag"],
  });
  const bytes = registry.counter({
    name: name("response_bytes"),
    help: "Bytes of all responses.",
  });
  // A counter hashes its labels at each call, so requests are summed here until the next scrape.
  const uncounted = new Map<string, Statistics>();
  const uncountedExecutors = new Map<string, number>();
  let uncountedQueries = 0;
  registry.onCollect(() => {
    queries.inc(uncountedQueries, { vec_type: "batch" });
    uncountedQueries = 0;
    for (const [type, count] of uncountedExecutors) executors.inc(count, { type });
    uncountedExecutors.clear();
    for (const [req, statistics] of uncounted) {
      for (const cf of CFS) {
        const { get, next, prev, processedKeys, seek } = statistics.of(cf);
        const tags = { get, next, prev, processed_keys: processedKeys, seek };
        for (const [tag, count] of Object.entries(tags)) {
          if (count > 0) operations.inc(count, { req, cf, tag });
        }
      }
    }
    uncounted.clear();
  });
  return ({ req, totalMs, details, built, responseBytes, error }) => {
    const { statistics } = details;
    duration.observe(totalMs / 1000, { req });
    wait.observe(details.waitMs / 1000, { req, type: "all" });
    handle.observe(details.processMs / 1000, { req });
    build.observe(built.ms / 1000, { req });
    if (built.executors.length > 0) uncountedQueries++;
    for (const type of built.executors) {
      uncountedExecutors.set(type, (uncountedExecutors.get(type) ?? 0) + 1);
    }
    scanned.observe(statistics.write.processedKeys, { req, kind: "processed_keys" });
    if (!uncounted.has(req)) uncounted.set(req, new Statistics());
    uncounted.get(req)?.add(statistics);
    if (responseBytes > 0) bytes.inc(responseBytes);
    if (error !== undefined) errors.inc(1, { reason: error });
  };
}
