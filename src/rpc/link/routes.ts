/** The methods that a link serves, and adapters for handlers written for grpc-js. */
import type { Duplex } from "node:stream";
import { status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { errorMessage } from "../../base/index.js";
import { type MethodInfo, methodsOf, type ServiceName } from "../../format/pb/index.js";

/** The gRPC status that ends a stream, or a call without a response. */
export interface LinkStatus {
  readonly code: status;
  readonly details: string;
}

export type LinkResponse = Uint8Array | LinkStatus;

export interface LinkCaller {
  /** Whether the client has stopped waiting for the response. */
  cancelled: boolean;
  /** Shared by all calls of a client. It fires when the client disconnects. */
  readonly gone: AbortSignal;
  /**
   * A route may set this before it responds. It is called when the response has been consumed or dropped, unless `gone`
   * fires first.
   */
  onTaken: (() => void) | undefined;
}

export type CallRoute = (request: Uint8Array, caller: LinkCaller) => LinkResponse | Promise<LinkResponse>;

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
export function dispatch(
  routes: RouteTable,
  path: string,
  request: Uint8Array,
  caller: LinkCaller,
): ReturnType<CallRoute> {
  const route = routes.get(path);
  try {
    const response = typeof route === "function" ? route(request, caller) : unimplemented(path);
    // Assertions: the caller gets INTERNAL, with the message.
    return response instanceof Promise ? response.catch(thrown) : response;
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
      handler({ request: method.request.decode(bytes) }, (failure, response) =>
        resolve(failure ?? method.response.encode(response).finish()),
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
