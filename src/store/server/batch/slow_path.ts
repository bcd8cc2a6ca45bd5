/**
 * The slow path of BatchCommands: one request at a time, through the same table entries as unary
 * calls. It owns a copy of the request's bytes, so a request may outlive its turn.
 */

import { assert, rethrowAssertion } from "../../../base/index.js";
import { CMD_EMPTY } from "../../../base/kernel/index.js";
import { tikvpb } from "../../../format/pb/index.js";
import { type GrpcStatus, invalidArgument } from "../grpc_status.js";
import type { ServerMetrics } from "../metrics.js";
import { isStatus, type Rpc, type RpcContext, type Served } from "../rpc.js";
import type { Origin } from "./stream.js";
import { UNSUPPORTED_RPCS } from "./unsupported.js";

const CMD_GET_HEALTH_FEEDBACK = 39;

/** A request of a stream, with a copy of its bytes. */
export interface SlowRequest {
  readonly origin: Origin;
  readonly body: Uint8Array;
}

/** Echoes test_id. `delay_time` is a test aid of TiKV and is ignored. */
function emptyBody(request: Uint8Array): Uint8Array | GrpcStatus {
  try {
    const { testId } = tikvpb.BatchCommandsEmptyRequest.decode(request);
    return tikvpb.BatchCommandsEmptyResponse.encode({ testId }).finish();
  } catch (error) {
    rethrowAssertion(error);
    return invalidArgument("cannot decode the request: BatchCommandsEmptyRequest");
  }
}

export class SlowPath {
  readonly context: RpcContext;
  private readonly rpcs = new Map<number, Rpc>();
  /** Whether a client has asked for health feedback since the last turn sent its messages. */
  feedbackWanted = false;

  constructor(
    context: RpcContext,
    rpcs: readonly Rpc[],
    private readonly metrics: Pick<ServerMetrics, "observeCalls">,
  ) {
    this.context = context;
    for (const rpc of [...UNSUPPORTED_RPCS, ...rpcs]) {
      if (rpc.cmd !== 0) this.rpcs.set(rpc.cmd, rpc);
    }
  }

  /**
   * Serves one request, which gets its answer as a completion of its stream, now or later. Its bytes
   * belong to this call from here on.
   */
  dispatch(request: SlowRequest): void {
    const { body, origin } = request;
    const { cmd, stream } = origin;
    const rpc = this.rpcs.get(cmd);
    if (cmd === CMD_GET_HEALTH_FEEDBACK) this.feedbackWanted = true;
    if (rpc === undefined) {
      const served = cmd === CMD_EMPTY ? emptyBody(body) : undefined;
      this.answer(origin, this.context.clock.turnMs(), served);
    } else {
      const isGet = rpc.method === "RawGet" || rpc.method === "KvGet";
      const serve = () => rpc.serve(this.context, body, stream);
      this.admit(rpc, origin, body.length, serve, isGet ? request : undefined);
    }
  }

  /** As `dispatch`, for a request that is decoded already. */
  resume(origin: Origin, request: object): void {
    const rpc = this.rpcs.get(origin.cmd);
    assert(rpc !== undefined, "a command of a group has a full path");
    this.admit(rpc, origin, 0, () => rpc.run(this.context, request, origin.stream));
  }

  /**
   * Queues the answer to a request on its stream. A status ends the stream, as in TiKV. `startMs`:
   * when the request began.
   */
  answer(origin: Origin, startMs: number, served: Served | undefined): void {
    const { cmd, stream } = origin;
    this.observe(cmd, this.context.clock.monotonicMs() - startMs, 1);
    const isFailed = served !== undefined && isStatus(served);
    if (isFailed) stream.fail(served);
    // A closed stream drops the answer, but it still counts as given.
    stream.complete({ origin, body: isFailed ? undefined : served });
  }

  /** Counts `count` requests that each took `ms` to answer. */
  observe(cmd: number, ms: number, count: number): void {
    const type = this.rpcs.get(cmd)?.metric;
    if (type !== undefined) this.metrics.observeCalls(type, ms / 1000, count);
  }

  private admit(
    rpc: Rpc,
    origin: Origin,
    requestBytes: number,
    serve: () => Served | Promise<Served>,
    get?: SlowRequest,
  ): void {
    const { stream } = origin;
    const startMs = this.context.clock.turnMs();
    const answer = (served: Served): void => this.answer(origin, startMs, served);
    stream.account.admit(rpc, requestBytes, stream, serve, answer, get);
  }
}
