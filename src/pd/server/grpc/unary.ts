/**
 * Serves unary methods from plain functions, with metrics and errors. A function returns the answer
 * or throws a ServiceError, or MalformedWire for a message that makes no sense; anything else that
 * it throws is logged and answered with INTERNAL.
 */
import type { TLSSocket } from "node:tls";
import {
  type handleUnaryCall,
  type ServerUnaryCall,
  type ServiceError,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { type Clock, errorMessage, type Logger } from "../../../base/index.js";
import {
  MalformedWire,
  type MethodInfo,
  type MethodName,
  type MethodOf,
  type ServiceName,
} from "../../../format/pb/index.js";
import { sessionOf } from "../../../rpc/grpc/index.js";
import { peerName } from "../../../rpc/net/index.js";
import type { PdMetrics } from "../metrics.js";
import { statusError } from "./header.js";

/** The function behind one unary method. `callerName` gives the common name of the client's certificate. */
export type Handler<S extends ServiceName, M extends MethodName<S>> =
  MethodOf<S, M> extends MethodInfo<infer _ReqIn, infer Req, infer ResIn, infer _Res>
    ? (request: Req, callerName?: () => string | undefined) => ResIn | Promise<ResIn>
    : never;

/** The functions of a service; methods left out answer UNIMPLEMENTED. */
export type Handlers<S extends ServiceName> = { readonly [M in MethodName<S>]?: Handler<S, M> };

export interface UnaryDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: PdMetrics;
  /** Called when a handler has ended. */
  readonly onHandled?: () => void;
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && "details" in error;
}

/**
 * A handler's ServiceError is sent unchanged; a region that makes no sense is the caller's mistake.
 */
export function failureOf(error: unknown): ServiceError {
  if (isServiceError(error)) return error;
  const code = error instanceof MalformedWire ? status.INVALID_ARGUMENT : status.INTERNAL;
  return statusError(code, errorMessage(error));
}

/** Returns grpc-js's implementation of `handlers`. */
export function unaryService<S extends ServiceName>(
  service: S,
  handlers: Handlers<S>,
  deps: UnaryDeps,
): UntypedServiceImplementation {
  const implementation: UntypedServiceImplementation = {};
  for (const [method, handler] of Object.entries(handlers)) {
    implementation[method] = unary(service, method, handler as AnyHandler, deps);
  }
  return implementation;
}

type AnyHandler = (request: unknown, callerName: () => string | undefined) => unknown;

function callerNameOf(call: ServerUnaryCall<unknown, unknown>): string | undefined {
  const socket = sessionOf(call)?.socket;
  return socket === undefined ? undefined : peerName(socket as TLSSocket);
}

function unary(
  service: string,
  method: string,
  handler: AnyHandler,
  deps: UnaryDeps,
): handleUnaryCall<unknown, unknown> {
  const { clock, logger, metrics } = deps;
  const labels = { grpc_service: service, grpc_method: method };
  return (call, reply) => {
    const startMs = clock.monotonicMs();
    const done = (code: status): void => {
      metrics.grpcHandled.inc(1, { ...labels, grpc_code: status[code] });
      metrics.grpcSeconds.observe((clock.monotonicMs() - startMs) / 1000, labels);
      deps.onHandled?.();
    };
    const fail = (error: unknown): void => {
      const answer = failureOf(error);
      if (answer.code === status.INTERNAL) logger.error("handler failed", { method }, error);
      done(answer.code);
      reply(answer);
    };
    // An async function, so that a synchronous throw of the handler becomes a rejection too.
    const run = async (): Promise<unknown> => handler(call.request, () => callerNameOf(call));
    run().then((response) => {
      done(status.OK);
      reply(null, response);
    }, fail);
  };
}
