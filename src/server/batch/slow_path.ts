/**
 * The slow path of BatchCommands: one request at a time, through the same table entries as unary
 * calls. It owns a copy of the request's bytes, so a request may outlive its turn.
 */

import { CMD_EMPTY } from "../../kernel/index.js";
import { tikvpb } from "../../pb/index.js";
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
  } catch {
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
    const startMs = this.context.clock.monotonicMs();
    this.answerWhenServed(request.origin, startMs, this.serve(request));
  }

  /** As `dispatch`, for a request that is decoded already. */
  resume(origin: Origin, request: object): void {
    const startMs = this.context.clock.monotonicMs();
    const served = this.rpcs.get(origin.cmd)?.run(this.context, request, origin.stream);
    this.answerWhenServed(origin, startMs, served);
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

  private answerWhenServed(
    origin: Origin,
    startMs: number,
    served: Served | undefined | Promise<Served>,
  ): void {
    if (served instanceof Promise) void served.then((later) => this.answer(origin, startMs, later));
    else this.answer(origin, startMs, served);
  }

  private serve({ body, origin }: SlowRequest): Served | undefined | Promise<Served> {
    const { cmd, stream } = origin;
    if (cmd === 0) return undefined;
    if (cmd === CMD_EMPTY) return emptyBody(body);
    if (cmd === CMD_GET_HEALTH_FEEDBACK) this.feedbackWanted = true;
    return this.rpcs.get(cmd)?.serve(this.context, body, stream);
  }
}
