/** The methods that a link serves, and adapters for handlers written for grpc-js. */
import type { Duplex } from "node:stream";
import { status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { errorMessage } from "../../base/index.js";
import { type MethodInfo, methodsOf, type ServiceName } from "../../format/pb/index.js";

/** How a call or a stream ends, if not with an answer. */
export interface LinkStatus {
  readonly code: status;
  readonly details: string;
}

export type LinkAnswer = Uint8Array | LinkStatus;

export interface LinkCaller {
  /** Whether nobody waits for the answer any more. */
  cancelled: boolean;
  /** Shared by all calls of a client. It fires when the client disconnects. */
  readonly gone: AbortSignal;
  /** A route may set it before it answers. Called when the answer is taken or dropped, until `gone`. */
  onTaken: (() => void) | undefined;
}

export type CallRoute = (request: Uint8Array, caller: LinkCaller) => LinkAnswer | Promise<LinkAnswer>;

type Method = MethodInfo<object, object, object, object>;

export interface StreamRoute {
  readonly method: Method;
  /** Reads and writes decoded messages, and emits "error" with a LinkStatus to end the stream. */
  readonly handler: (call: Duplex) => void;
}

/** Methods with their paths. */
export type Routes = readonly (readonly [string, CallRoute | StreamRoute])[];

export type RouteTable = ReadonlyMap<string, CallRoute | StreamRoute>;

export function unimplemented(path: string): LinkStatus {
  return { code: status.UNIMPLEMENTED, details: `no method ${path}` };
}

function thrown(error: unknown): LinkStatus {
  return { code: status.INTERNAL, details: errorMessage(error) };
}

/** Calls the method at `path`. Never throws or rejects. */
export function answerOf(
  routes: RouteTable,
  path: string,
  request: Uint8Array,
  caller: LinkCaller,
): ReturnType<CallRoute> {
  const route = routes.get(path);
  try {
    const answer = typeof route === "function" ? route(request, caller) : unimplemented(path);
    // Assertions: the caller gets INTERNAL, with the message.
    return answer instanceof Promise ? answer.catch(thrown) : answer;
  } catch (error) {
    // Assertions: the caller gets INTERNAL, with the message.
    return thrown(error);
  }
}

type UnaryHandler = (
  call: { readonly request: object },
  respond: (failure: LinkStatus | null, response: object) => void,
) => void;

function callRoute(method: Method, handler: UnaryHandler): CallRoute {
  return (bytes) =>
    new Promise((resolve) => {
      handler({ request: method.request.decode(bytes) }, (failure, answer) =>
        resolve(failure ?? method.response.encode(answer).finish()),
      );
    });
}

/** Returns the unary methods of a service, and those that stream in both directions. */
export function routesOf(service: ServiceName, handlers: UntypedServiceImplementation): Routes {
  return Object.entries(methodsOf(service)).flatMap(([name, method]): Routes => {
    const handler: unknown = handlers[name];
    if (handler === undefined || method.requestStream !== method.responseStream) return [];
    if (!method.requestStream) return [[method.path, callRoute(method, handler as UnaryHandler)]];
    return [[method.path, { method, handler: handler as StreamRoute["handler"] }]];
  });
}
