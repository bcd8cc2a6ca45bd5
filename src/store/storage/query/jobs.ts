/** Jobs of the coprocessor, by the kind of a request, for the event loop and for threads alike. */
import { randomBytes } from "node:crypto";
import {
  type Clock,
  concatBytes,
  EMPTY_BYTES,
  errorMessage,
  type KeyRange,
  rethrowAssertion,
} from "../../../base/index.js";
import { decodePlan, tipb } from "../../../format/pb/tipb/index.js";
import {
  type AnalyzeRun,
  ChecksumRun,
  DagRun,
  EvaluationError,
  openAnalyze,
  PlanError,
  type RunOptions,
} from "../../copr/index.js";
import { type Query, REQUEST } from "../query_request.js";
import type { OpenRangeJob, RangeJob, RangesRead, SavedJob } from "../txn/types.js";

/** What a job answers: the response's data, and what was read if the client has to go on. */
export interface JobResult {
  readonly data: Uint8Array;
  readonly range?: KeyRange | undefined;
  /** Version of the data that was read; undefined = the client did not ask for it. */
  readonly dataVersion?: number | undefined;
  /** Whether the client may keep the answer for that version. */
  readonly canBeCached?: boolean;
  /** The client has the answer for this version already. */
  readonly isCacheHit?: boolean;
}

/** A request that cannot run, with the text that the client shows. */
export class RefusedRequest extends Error {}

type Job = RangeJob<JobResult>;
type OpenJob = OpenRangeJob<JobResult>;

const { ExecType } = tipb;
const EXECUTOR_NAMES: Readonly<Record<number, string>> = {
  [ExecType.TypeTableScan]: "batch_table_scan",
  [ExecType.TypeIndexScan]: "batch_index_scan",
  [ExecType.TypeIndexLookUp]: "batch_index_lookup",
  [ExecType.TypeSelection]: "batch_selection",
  [ExecType.TypeProjection]: "batch_projection",
  [ExecType.TypeLimit]: "batch_limit",
  [ExecType.TypeTopN]: "batch_top_n",
  [ExecType.TypeStreamAgg]: "batch_stream_aggr",
};

/** Returns the name of an executor in metrics. */
function executorName({ aggregation, tp }: tipb.IExecutor): string {
  const groups = aggregation?.groupBy?.length;
  if (groups === 0) return "batch_simple_aggr";
  const hashed = groups === 1 ? "batch_fast_hash_aggr" : "batch_slow_hash_aggr";
  return tp === ExecType.TypeAggregation ? hashed : (EXECUTOR_NAMES[tp ?? 0] ?? "other");
}

/** Returns how to begin a request, and names its executors in `built`. Throws RefusedRequest. */
export function jobOf(query: Query, clock: Clock, built?: { executors: readonly string[] }): OpenJob {
  const { cachedVersion, data, tp } = query;
  switch (tp) {
    case REQUEST.dag: {
      const plan = decoded(tipb.DAGRequest, data);
      if (built !== undefined) built.executors = plan.executors.map(executorName);
      return refusing((open, version, readLocal) => {
        const dataVersion = cachedVersion === undefined ? undefined : version();
        if (dataVersion !== undefined && dataVersion === cachedVersion) {
          return new CachedJob(dataVersion);
        }
        const sources = { open, readLocal: query.looksUpRows ? readLocal : undefined };
        return new DagJob(query, dagRun(plan, query, sources, clock), dataVersion);
      });
    }
    case REQUEST.analyze: {
      const analyze = decoded(tipb.AnalyzeReq, data);
      const seed = randomBytes(8).readBigUInt64LE();
      return refusing((open) => new WholeJob(query, openAnalyze(analyze, { open, seed })));
    }
    case REQUEST.checksum: {
      const checksum = decoded(tipb.ChecksumRequest, data);
      return refusing((open) => new WholeJob(query, new ChecksumRun(checksum, open)));
    }
    default:
      throw new RefusedRequest(`unsupported tp ${tp}`);
  }
}

function decoded<T>(codec: Parameters<typeof decodePlan<T>>[0], bytes: Uint8Array): T {
  try {
    return decodePlan(codec, bytes);
  } catch (error) {
    rethrowAssertion(error);
    throw new RefusedRequest(`the request's data cannot be decoded: ${errorMessage(error)}`);
  }
}

function dagRun(
  plan: tipb.DAGRequest,
  { keyspace, maxKeysRead, pagingSize, pagingSizeBytes }: Query,
  { open, readLocal }: Pick<RunOptions, "open" | "readLocal">,
  clock: Clock,
): DagRun {
  return new DagRun(plan, {
    open,
    // A lookup makes keys from the ids of tables; its rows lie in the keyspace of the index.
    readLocal: readLocal && ((keys) => readLocal(keys.map((key) => concatBytes(keyspace, key)))),
    pagingSize,
    budget: { keys: maxKeysRead, bytes: pagingSizeBytes },
    nowNanos: () => clock.monotonicMs() * 1e6,
    nowMicros: () => clock.nowMs() * 1000,
    random: (size) => new Uint8Array(randomBytes(size)),
  });
}

/** Runs `run`, and turns what the coprocessor refuses into a refused request. */
function orRefuse<T>(run: () => T): T {
  try {
    return run();
  } catch (error) {
    const isRefused = error instanceof PlanError || error instanceof EvaluationError;
    throw isRefused ? new RefusedRequest(error.message) : error;
  }
}

function refusing(open: OpenJob): OpenJob {
  return (...sources) => orRefuse(() => open(...sources));
}

/** A request whose answer the client has. */
class CachedJob implements Job {
  readonly bytes = 0;

  constructor(private readonly dataVersion: number) {}

  step(): boolean {
    return true;
  }

  result(): JobResult {
    return { data: EMPTY_BYTES, dataVersion: this.dataVersion, isCacheHit: true };
  }
}

class DagJob implements Job {
  constructor(
    private readonly query: Query,
    private readonly run: DagRun,
    private readonly dataVersion: number | undefined,
  ) {}

  get canSave(): boolean {
    return this.run.canSave;
  }

  save(): SavedJob {
    return { query: this.query, dataVersion: this.dataVersion, run: this.run.save() };
  }

  restore({ run }: SavedJob): void {
    if (run !== undefined) this.run.restore(run);
  }

  get bytes(): number {
    return this.run.bytes;
  }

  step(): boolean {
    return orRefuse(() => this.run.step());
  }

  result({ counts, isNewest, scanned }: RangesRead): JobResult {
    const { dataVersion, run } = this;
    const range = run.hasMore ? scanned : undefined;
    const canBeCached = dataVersion !== undefined && isNewest && run.isRepeatable;
    return { data: run.response(counts), range, dataVersion, canBeCached };
  }
}

/**
 * A job without pages, whose errors refuse the request. It reads whole Regions, so a thread gets it before
 * its first step, or not at all.
 */
class WholeJob implements Job {
  readonly isLong = true;
  canSave = true;

  constructor(
    private readonly query: Query,
    private readonly run: AnalyzeRun,
  ) {}

  save(): SavedJob {
    return { query: this.query };
  }

  get bytes(): number {
    return this.run.bytes;
  }

  step(): boolean {
    this.canSave = false;
    return orRefuse(() => this.run.step());
  }

  result(): JobResult {
    return { data: this.run.response() };
  }
}
