/**
 * The coprocessor: TiDB's queries on the data of one Region. A call never fails as such: every error is
 * a field of the response, and clients act on which one it is.
 * Source: tikv src/coprocessor/endpoint.rs.
 */
import type { ServerWritableStream, UntypedServiceImplementation } from "@grpc/grpc-js";
import { type Clock, errorMessage } from "../../base/index.js";
import { coprocessor, kvrpcpb, StrictReader, toBigInt } from "../../pb/index.js";
import type {
  Caller,
  OpenRangeJob,
  TxnReply,
  TxnStorage,
  TxnStorageError,
} from "../../storage/index.js";
import { isOtherCluster } from "../context.js";
import { regionErrorToProto } from "../error_map.js";
import { CLUSTER_ID_MISMATCH, internal, invalidArgument } from "../grpc_status.js";
import { type Rpc, type RpcContext, rpc } from "../rpc.js";
import { txnContext } from "../txn/context.js";
import { txnErrorText } from "../txn/error_text.js";
import { lockInfoToProto } from "../txn/key_error.js";
import { TxnCall } from "../txn/rpc.js";
import type { JobResult } from "./jobs.js";
import { type CoprThreads, runInThread } from "./long_request.js";
import type { ObserveCopr } from "./metrics.js";
import { nameOf, rangesOf, rangesProblem } from "./requests.js";

type CoprStream = ServerWritableStream<Uint8Array, Uint8Array>;

type Answer = coprocessor.IResponse;

/** The part of a response that says why there is no data. */
function failed(error: TxnStorageError): Pick<Answer, "regionError" | "locked" | "otherError"> {
  if (error.type === "region") return { regionError: regionErrorToProto(error.error) };
  const { error: reason } = error;
  if (reason.kind === "keyIsLocked") return { locked: lockInfoToProto(reason.lock) };
  // TiDB looks for these words, and begins the statement anew.
  if (reason.kind === "writeConflict")
    return { otherError: `write conflict: ${txnErrorText(reason)}` };
  return { otherError: txnErrorText(reason) };
}

/** Old clients read the details in milliseconds. */
function oldDetails({ timeDetail }: kvrpcpb.IExecDetailsV2): kvrpcpb.IExecDetails {
  return { timeDetail: timeDetail ?? null };
}

/** What all requests are answered with. */
interface CoprDeps {
  readonly storage: TxnStorage;
  readonly clock: Clock;
  readonly observe: ObserveCopr;
  readonly threads: CoprThreads;
  readonly caller: Caller | undefined;
}

/** Returns why an answer has no data, as the metrics name it. */
function reasonOf({ locked, otherError, regionError }: Answer): string | undefined {
  if (regionError != null) return "region_error";
  if (locked != null) return "meet_lock";
  return otherError == null || otherError === "" ? undefined : "other";
}

/** Answers the request for one Region. */
async function coprocess(deps: CoprDeps, request: coprocessor.Request): Promise<Answer> {
  const { clock, observe, storage } = deps;
  const startMs = clock.monotonicMs();
  const call = new TxnCall(storage, clock);
  const answer = await answerOf(deps, call, request, clock);
  observe({
    req: nameOf(request),
    totalMs: clock.monotonicMs() - startMs,
    details: call.details,
    responseBytes: answer.data?.length ?? 0,
    error: reasonOf(answer),
  });
  return answer;
}

async function answerOf(
  { caller, threads }: CoprDeps,
  call: TxnCall,
  request: coprocessor.Request,
  clock: Clock,
): Promise<Answer> {
  const problem = rangesProblem(request.ranges);
  if (problem !== undefined) return { otherError: problem };
  // Most stores never see a request; those that do load the coprocessor once.
  const { briefly, jobOf, RefusedRequest } = await import("./jobs.js");
  try {
    const open = jobOf(request, clock);
    const ranges = { ranges: rangesOf(request.ranges), version: toBigInt(request.startTs) };
    const ctx = txnContext(request.context, caller);
    const read = (job: OpenRangeJob<JobResult>): Promise<TxnReply<JobResult>> =>
      call.storage.readRanges(ctx, ranges, call.details, job);
    let reply = await read(threads.canRun ? briefly(open, clock) : open);
    if (reply.ok && reply.value.isLong === true) {
      reply = (await runInThread(threads, call, ctx, ranges, request)) ?? (await read(open));
    }
    const execDetailsV2 = call.readDetails();
    const details = { execDetailsV2, execDetails: oldDetails(execDetailsV2) };
    if (!reply.ok) return { ...failed(reply.error), ...details };
    const { canBeCached = false, data, dataVersion, isCacheHit = false, range } = reply.value;
    const cache = { canBeCached, cacheLastVersion: dataVersion ?? 0, isCacheHit };
    return { data, ...(range !== undefined && { range }), ...cache, ...details };
  } catch (error) {
    if (error instanceof RefusedRequest) return { otherError: errorMessage(error) };
    throw error;
  }
}

/** Answers small requests for other Regions of this store, which came with the first one. */
function coprocessBatch(
  deps: CoprDeps,
  request: coprocessor.Request,
): Promise<coprocessor.IStoreBatchTaskResponse[]> {
  return Promise.all(
    request.tasks.map(async ({ regionId, regionEpoch, peer, ranges, taskId }) => {
      const context = new kvrpcpb.Context({ ...request.context, regionId, regionEpoch, peer });
      const task = new coprocessor.Request({
        ...request,
        context,
        ranges,
        tasks: [],
        pagingSize: 0,
        isCacheEnabled: false,
      });
      const { data, execDetailsV2, locked, otherError, regionError } = await coprocess(deps, task);
      return { taskId, data, execDetailsV2, locked, otherError, regionError };
    }),
  );
}

/** Returns the entry of the coprocessor in the table of methods. */
export function coprRpcs(observe: ObserveCopr, threads: CoprThreads): readonly Rpc[] {
  const serve = rpc(
    "Coprocessor",
    22,
    "coprocessor",
    async (storage, request, { clock }, caller) => {
      const deps = { storage: storage.txn, clock, observe, threads, caller };
      const answer = await coprocess(deps, request);
      if (request.tasks.length === 0) return answer;
      return { ...answer, batchResponses: await coprocessBatch(deps, request) };
    },
  );
  return [serve];
}

/** Returns the handler of the method that answers in pieces. */
export function coprStreamHandler(
  { storage, clock, logger }: RpcContext,
  observe: ObserveCopr,
  threads: CoprThreads,
): UntypedServiceImplementation {
  const deps = { storage: storage.txn, clock, observe, threads };
  const serve = async (stream: CoprStream): Promise<void> => {
    const { streamPages } = await import("./stream.js");
    let request: coprocessor.Request;
    try {
      request = coprocessor.Request.decode(new StrictReader(stream.request));
    } catch (error) {
      const text = `cannot decode the request: ${errorMessage(error)}`;
      stream.emit("error", invalidArgument(text));
      return;
    }
    if (isOtherCluster(request.context ?? null, storage.clusterId)) {
      stream.emit("error", CLUSTER_ID_MISMATCH);
      return;
    }
    await streamPages(stream, request, (page) => coprocess({ ...deps, caller: stream }, page));
    stream.end();
  };
  return {
    CoprocessorStream: (stream: CoprStream): void => {
      serve(stream).catch((error: unknown) => {
        logger.error("a stream of the coprocessor failed", undefined, error);
        stream.emit("error", internal("internal error, see the log of the store"));
      });
    },
  };
}
