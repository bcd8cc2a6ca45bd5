/**
 * The coprocessor: TiDB's queries on the data of one Region. A call never fails as such: every error is
 * a field of the response, and clients act on which one it is.
 * Source: tikv src/coprocessor/endpoint.rs.
 */
import type { ServerWritableStream, UntypedServiceImplementation } from "@grpc/grpc-js";
import { type Clock, errorMessage, type Logger, rethrowAssertion } from "../../../base/index.js";
import { coprocessor, kvrpcpb, StrictReader, toBigInt } from "../../../format/pb/index.js";
import type { Caller, Storage, TxnStorageError } from "../../storage/index.js";
import { isOtherCluster } from "../context.js";
import { regionErrorToProto } from "../error_map.js";
import { CLUSTER_ID_MISMATCH, internal, invalidArgument } from "../grpc_status.js";
import { type Rpc, rpc } from "../rpc.js";
import { txnContext } from "../txn/context.js";
import { txnErrorText } from "../txn/error_text.js";
import { lockInfoToProto } from "../txn/key_error.js";
import { TxnCall } from "../txn/rpc.js";
import type { Built, ObserveCopr } from "./metrics.js";
import { nameOf, queryOf, rangesOf, rangesProblem } from "./requests.js";

type CoprStream = ServerWritableStream<Uint8Array, Uint8Array>;

type Answer = coprocessor.IResponse;

/** How long a request runs whose client names no time: end-point-request-max-handle-duration. */
const DEADLINE_DEFAULT_MS = 60_000;

/** The part of a response that says why there is no data. */
function failed(error: TxnStorageError): Pick<Answer, "regionError" | "locked" | "otherError"> {
  if (error.type === "region") return { regionError: regionErrorToProto(error.error) };
  const { error: reason } = error;
  if (reason.kind === "keyIsLocked") return { locked: lockInfoToProto(reason.lock) };
  // TiDB looks for these words, and begins the statement anew.
  if (reason.kind === "writeConflict") return { otherError: `write conflict: ${txnErrorText(reason)}` };
  return { otherError: txnErrorText(reason) };
}

/** Old clients read the details in milliseconds. */
function oldDetails({ timeDetail }: kvrpcpb.IExecDetailsV2): kvrpcpb.IExecDetails {
  return { timeDetail: timeDetail ?? null };
}

/** What all requests are answered with. */
export interface CoprDeps {
  readonly storage: Storage;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly observe: ObserveCopr;
  /** Whether a plan may read rows outside its ranges. Access rules see only the ranges. */
  readonly looksUpRows: boolean;
}

/** Returns why an answer has no data, as the metrics name it. */
function reasonOf({ locked, otherError, regionError }: Answer): string | undefined {
  if (regionError != null) return "region_error";
  if (locked != null) return "meet_lock";
  return otherError == null || otherError === "" ? undefined : "other";
}

/** Answers the request for one Region. */
async function coprocess(deps: CoprDeps, request: coprocessor.Request, caller: Caller | undefined): Promise<Answer> {
  const { clock, observe, storage } = deps;
  const startMs = clock.monotonicMs();
  const call = new TxnCall(storage.txn, clock, caller);
  const built: Built = { ms: 0, executors: [] };
  let answer: Answer;
  try {
    answer = await answerOf(deps, call, request, built);
  } catch (error) {
    // Assertions: an error in the log, and the caller learns of a fault of the store.
    answer = faultAnswer(deps, request, error);
  }
  observe({
    req: nameOf(request),
    totalMs: clock.monotonicMs() - startMs,
    details: call.details,
    built,
    responseBytes: answer.data?.length ?? 0,
    error: reasonOf(answer),
  });
  return answer;
}

/**
 * Answers a request that met a fault of the program. After a status of gRPC, TiDB would repeat it until
 * its time is up, and then blame a timeout.
 */
function faultAnswer({ logger }: CoprDeps, request: coprocessor.Request, error: unknown): Answer {
  const fields = {
    req: nameOf(request),
    region_id: txnContext(request.context).regionId,
    start_ts: String(toBigInt(request.startTs)),
  };
  logger.error("a request of the coprocessor failed", fields, error);
  return { otherError: "internal error in the coprocessor, see the log of the store" };
}

/** Most stores never see a request. An import of a loaded module still resolves its path, so it is kept. */
let jobs: typeof import("../../storage/query/internal.js") | undefined;

async function answerOf(
  { clock, looksUpRows }: CoprDeps,
  call: TxnCall,
  request: coprocessor.Request,
  built: Built,
): Promise<Answer> {
  const problem = rangesProblem(request);
  if (problem !== undefined) return { otherError: problem };
  jobs ??= await import("../../storage/query/internal.js");
  const { jobOf, RefusedRequest } = jobs;
  try {
    const startMs = clock.monotonicMs();
    const open = jobOf(queryOf(request, looksUpRows), clock, built);
    built.ms = clock.monotonicMs() - startMs;
    const ranges = { ranges: rangesOf(request.ranges), version: toBigInt(request.startTs) };
    const given = txnContext(request.context, call.caller);
    const ctx = { ...given, maxExecutionMs: given.maxExecutionMs || DEADLINE_DEFAULT_MS };
    const reply = await call.storage.readRanges(ctx, ranges, call.details, open);
    const execDetailsV2 = call.readDetails();
    const execDetails = oldDetails(execDetailsV2);
    if (!reply.ok) return { execDetailsV2, execDetails, ...failed(reply.error) };
    const { canBeCached = false, data, dataVersion, isCacheHit = false, range } = reply.value;
    const cacheLastVersion = dataVersion ?? 0;
    return { data, range, canBeCached, cacheLastVersion, isCacheHit, execDetailsV2, execDetails };
  } catch (error) {
    if (error instanceof RefusedRequest) return { otherError: errorMessage(error) };
    throw error;
  }
}

/** Answers small requests for other Regions of this store, which came with the first one. */
function coprocessBatch(
  deps: CoprDeps,
  request: coprocessor.Request,
  caller: Caller | undefined,
): Promise<coprocessor.IStoreBatchTaskResponse[]> {
  return Promise.all(
    request.tasks.map(async ({ regionId, regionEpoch, peer, ranges, taskId }) => {
      const context = new kvrpcpb.Context({ ...request.context, regionId, regionEpoch, peer });
      const task = new coprocessor.Request({
        ...request,
        context,
        ranges,
        tasks: [],
        // The answer of a task has no place for the range of a page.
        pagingSize: 0,
        pagingSizeBytes: 0,
        maxKeysRead: 0,
        isCacheEnabled: false,
      });
      const { data, execDetailsV2, locked, otherError, regionError } = await coprocess(deps, task, caller);
      return { taskId, data, execDetailsV2, locked, otherError, regionError };
    }),
  );
}

/** Returns the entry of the coprocessor in the table of methods. */
export function coprRpcs(deps: CoprDeps): readonly Rpc[] {
  const serve = rpc("Coprocessor", 22, "coprocessor", async (_storage, request, _context, caller) => {
    const answer = await coprocess(deps, request, caller);
    if (request.tasks.length === 0) return answer;
    return { ...answer, batchResponses: await coprocessBatch(deps, request, caller) };
  });
  return [serve];
}

/** Returns the handler of the method that answers in pieces. */
export function coprStreamHandler(deps: CoprDeps): UntypedServiceImplementation {
  const { logger, storage } = deps;
  const serve = async (stream: CoprStream): Promise<void> => {
    const { streamPages } = await import("./stream.js");
    let request: coprocessor.Request;
    try {
      request = coprocessor.Request.decode(new StrictReader(stream.request));
    } catch (error) {
      rethrowAssertion(error);
      const text = `cannot decode the request: ${errorMessage(error)}`;
      stream.emit("error", invalidArgument(text));
      return;
    }
    if (isOtherCluster(request.context ?? null, storage.clusterId)) {
      stream.emit("error", CLUSTER_ID_MISMATCH);
      return;
    }
    await streamPages(stream, request, (page) => coprocess(deps, page, stream));
    stream.end();
  };
  return {
    CoprocessorStream: (stream: CoprStream): void => {
      serve(stream).catch((error: unknown) => {
        // Assertions: an error in the log, and the caller learns of a fault of the store.
        logger.error("a stream of the coprocessor failed", undefined, error);
        stream.emit("error", internal("internal error, see the log of the store"));
      });
    },
  };
}
