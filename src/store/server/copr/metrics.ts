/** Metrics of the coprocessor, with TiKV's names: its dashboards show them. */
import { COMMAND_SECONDS, exponentialBuckets, Meters, type MetricsRegistry } from "../../../base/index.js";
import type { Statistics } from "../../mvcc/index.js";
import { addScanned, type ExecDetails, scanDetailsBy } from "../../storage/index.js";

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
  const meters = new Meters(registry);
  const seconds = (series: string, help: string) =>
    meters.histogram(`tikv_coprocessor_request_${series}`, help, COMMAND_SECONDS);
  const duration = seconds("duration_seconds{req}", "Coprocessor requests, as a whole.");
  const wait = seconds("wait_seconds{req,type}", "From arrival to the snapshot.");
  const handle = seconds("handle_seconds{req}", "Time inside the handler.");
  const build = seconds("handler_build_seconds{req}", "Time to decode a request.");
  const queries = meters.counts("tikv_coprocessor_dag_request_count{vec_type}", "Requests with a plan of executors.", {
    batch: 0,
  });
  const executors = meters.tally("tikv_coprocessor_executor_count{type}", "Executors in those plans.");
  const errors = meters.tally("tikv_coprocessor_request_error{reason}", "Requests without data, by reason.");
  const bytes = meters.count("tikv_coprocessor_response_bytes", "Bytes of all responses.");
  const scanned = meters.histogram(
    "tikv_coprocessor_scan_keys{req,kind}",
    "Keys that a request read.",
    exponentialBuckets(1, 10, 8),
  );
  const operations = new Map<string, Statistics>();
  meters
    .scrape(() => operations)
    .total("tikv_coprocessor_scan_details{req,cf,tag}", "Operations of scans on each column family.", scanDetailsBy);
  return ({ req, totalMs, details, built, responseBytes, error }) => {
    const { statistics } = details;
    duration.observe(totalMs / 1000, { req });
    wait.observe(details.waitMs / 1000, { req, type: "all" });
    handle.observe(details.processMs / 1000, { req });
    build.observe(built.ms / 1000, { req });
    if (built.executors.length > 0) queries.batch++;
    for (const type of built.executors) executors.add(type);
    scanned.observe(statistics.write.processedKeys, { req, kind: "processed_keys" });
    addScanned(operations, req, statistics);
    bytes.value += responseBytes;
    if (error !== undefined) errors.add(error);
  };
}
