/**
 * One RPC as a table entry: decodes the request, calls the handler, encodes the response. The same
 * entry serves unary calls and the slow path of BatchCommands.
 */
import { AssertionError, type Clock, errorMessage, type Logger, TikvError } from "../../base/index.js";
import type { Kernels } from "../../base/kernel/index.js";
import {
  type kvrpcpb,
  MalformedWire,
  type MethodName,
  type MethodOf,
  methodInfo,
  type StrictReader,
} from "../../format/pb/index.js";
import type { DiskHealth } from "../raftstore/index.js";
import type { Caller, Storage } from "../storage/index.js";
import { isOtherCluster } from "./context.js";
import { CLUSTER_ID_MISMATCH, DISK_STALLED, type GrpcStatus, internal, invalidArgument } from "./grpc_status.js";
import { decodeInSlices, encodeInSlices } from "./wire_slices.js";

/** The bytes of a response message, or the status that ends the call (or the batch stream). */
export type Served = Uint8Array | GrpcStatus;

/** What handlers work with. */
export interface RpcContext {
  readonly storage: Storage;
  readonly logger: Logger;
  readonly clock: Clock;
  /** While the store is left out, every request for a Region is refused. */
  readonly disk?: DiskHealth | undefined;
  /** Without them, the rules decide every prewrite and commit. */
  readonly kernels?: Kernels;
  /**
   * Whether the clients are those of open(), on a link. They learn the code and text of what a handler
   * throws, because they may have no log, and they have no use for the costs of a request.
   */
  readonly isLinked?: boolean;
}

export interface Rpc {
  /** Name of the method in tikvpb.Tikv. */
  readonly method: MethodName<"tikvpb.Tikv">;
  /** Field number in the oneof of BatchCommands; 0 = unary calls only. */
  readonly cmd: number;
  /** Label value of tikv_grpc_msg_duration_seconds. */
  readonly metric: string;
  /**
   * Decodes, calls, encodes. `bytes` may be referenced until the promise resolves. Never throws or
   * rejects: a request that cannot be decoded gives INVALID_ARGUMENT, a handler that throws
   * INTERNAL.
   */
  serve(context: RpcContext, bytes: Uint8Array, caller?: Caller): Served | Promise<Served>;
  /** As `serve`, for a request that is decoded already. */
  run(context: RpcContext, request: object, caller?: Caller): Served | Promise<Served>;
}

/** Returns whether `serve` gave a status instead of a response. */
export function isStatus(served: Served): served is GrpcStatus {
  return !(served instanceof Uint8Array);
}

/** The decoded request of a method. */
export type RpcRequest<M extends MethodName<"tikvpb.Tikv">> = ReturnType<
  MethodOf<"tikvpb.Tikv", M>["request"]["decode"]
>;
/** What the encoder of a method's response takes. */
export type RpcResponse<M extends MethodName<"tikvpb.Tikv">> = Parameters<
  MethodOf<"tikvpb.Tikv", M>["response"]["encode"]
>[0];

/** What a handler returns. */
export type RpcAnswer<M extends MethodName<"tikvpb.Tikv">> = RpcResponse<M> | EncodedResponse | NoResponse;

/** A response, available at once or when the log has confirmed the read. */
export type Answer<R> = R | Promise<R>;

/** Returns `convert(reply)`, at once if the reply is available. */
export function answered<T, R>(reply: T | Promise<T>, convert: (reply: T) => Answer<R>): Answer<R> {
  return reply instanceof Promise ? reply.then(convert) : convert(reply);
}

/** A response that the handler has encoded itself. */
export class EncodedResponse {
  constructor(readonly bytes: Uint8Array) {}
}

/** The call ends with a status in place of a response. */
export class NoResponse {
  constructor(readonly status: GrpcStatus) {}
}

interface Codecs {
  readonly path: string;
  readonly request: { decode(reader: StrictReader): unknown };
  readonly response: { encode(message: object): { finish(): Uint8Array } };
}

/** The part that requests have in common. */
interface Decoded {
  readonly context?: kvrpcpb.Context | null;
}

function undecodable(error: unknown): GrpcStatus {
  return invalidArgument(`cannot decode the request: ${errorMessage(error)}`);
}

/** Returns the status of a request whose handler has thrown, and logs what is a bug. */
export function onThrown(context: RpcContext, path: string, error: unknown): GrpcStatus {
  if (error instanceof MalformedWire) return invalidArgument(error.message);
  context.logger.error("request handler failed", { path }, error);
  if (context.isLinked)
    return internal(error instanceof TikvError ? `${error.code} ${error.message}` : errorMessage(error));
  return internal("internal error, see the log of the store");
}

/**
 * Returns the entry of `method`. The handler gets a decoded request; see RpcAnswer for what it
 * returns.
 */
export function rpc<M extends MethodName<"tikvpb.Tikv">>(
  method: M,
  cmd: number,
  metric: string,
  handler: (
    storage: Storage,
    request: RpcRequest<M>,
    context: RpcContext,
    caller: Caller | undefined,
  ) => RpcAnswer<M> | Promise<RpcAnswer<M>>,
): Rpc {
  const info = methodInfo("tikvpb.Tikv", method) as unknown as Codecs;
  const call = handler as (
    storage: Storage,
    request: unknown,
    context: RpcContext,
    caller: Caller | undefined,
  ) => object | Promise<object>;
  const finish = ({ storage }: RpcContext, answer: object): Served | Promise<Served> => {
    if (answer instanceof EncodedResponse) return answer.bytes;
    if (answer instanceof NoResponse) return answer.status;
    return encodeInSlices(storage.jobs, info.response, answer);
  };
  const run = (context: RpcContext, request: Decoded, caller?: Caller): Served | Promise<Served> => {
    if (isOtherCluster(request.context ?? null, context.storage.clusterId)) {
      return CLUSTER_ID_MISMATCH;
    }
    if (context.disk?.isLeftOut && Number(request.context?.regionId ?? 0) !== 0) {
      const notLeader = { regionId: request.context?.regionId };
      return finish(context, { regionError: { message: DISK_STALLED.details, notLeader } });
    }
    try {
      const reply = call(context.storage, request, context, caller);
      const served = reply instanceof Promise ? reply.then((later) => finish(context, later)) : finish(context, reply);
      if (!(served instanceof Promise)) return served;
      return served.catch((error) => onThrown(context, info.path, error));
    } catch (error) {
      return onThrown(context, info.path, error);
    }
  };
  return {
    method,
    cmd,
    metric,
    run,
    serve(context, bytes, caller) {
      const fail = (error: unknown): GrpcStatus =>
        error instanceof AssertionError ? onThrown(context, info.path, error) : undecodable(error);
      try {
        const request = decodeInSlices(context.storage.jobs, info.request, bytes) as Decoded | Promise<Decoded>;
        if (!(request instanceof Promise)) return run(context, request, caller);
        return request.then((whole) => run(context, whole, caller), fail);
      } catch (error) {
        return fail(error);
      }
    },
  };
}
