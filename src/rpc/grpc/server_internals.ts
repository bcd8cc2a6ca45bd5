/** The internals of a grpc-js server: its HTTP/2 server, the HTTP/2 stream of a call, and how a call reads. */
import type { Http2Server, Http2Session, ServerHttp2Stream } from "node:http2";
import type { Server, ServerInterceptingCallInterface, ServerUnaryCall } from "@grpc/grpc-js";
import { assert } from "../../base/index.js";

/**
 * Raises the number of resets after which Node's HTTP/2 library cuts a connection.
 * Also raises the limit of rejected streams: Node cuts a
 * connection after 100 calls over the limit of concurrent ones, and cancelled calls still count
 * towards that limit for a while; each such call is refused instead. Call it before an injector is
 * created.
 */
export function raiseResetLimit(server: Server): void {
  const { commonServerOptions } = server as unknown as { commonServerOptions?: object };
  assert(commonServerOptions !== undefined, "grpc-js keeps HTTP/2 options in commonServerOptions");
  Object.assign(commonServerOptions, {
    streamResetBurst: 1e9,
    streamResetRate: 1e9,
    maxSessionRejectedStreams: 1e9,
  });
}

/** Returns the HTTP/2 server of the newest injector of `server`. */
export function newestHttp2Server(server: Server): Http2Server {
  const { http2Servers } = server as unknown as { http2Servers?: Map<Http2Server, unknown> };
  const newest = [...(http2Servers?.keys() ?? [])].at(-1);
  assert(newest !== undefined, "grpc-js keeps its HTTP/2 servers in http2Servers");
  return newest;
}

/** Returns a function that tells whether the method at a path takes a stream of requests. */
export function streamsRequests(server: Server): (path: string) => boolean {
  const { handlers } = server as unknown as { handlers?: Map<string, { readonly type: string }> };
  assert(handlers !== undefined, "grpc-js keeps its methods in handlers");
  return (path) => {
    const type = handlers.get(path)?.type;
    return type === "bidi" || type === "clientStream";
  };
}

/** A call as grpc-js creates it. An interceptor that wraps a call must pass the stream on. */
export interface CallWithStream extends ServerInterceptingCallInterface {
  readonly stream?: ServerHttp2Stream | undefined;
}

/** Returns the HTTP/2 stream of a call; calls that tests create may have none. */
export function http2Stream(call: CallWithStream): ServerHttp2Stream | undefined {
  return call.stream;
}

/** Returns the connection of the call that a unary handler gets; undefined if the call has ended. */
export function sessionOf(unary: ServerUnaryCall<unknown, unknown>): Http2Session | undefined {
  const { call } = unary as unknown as { call?: CallWithStream };
  assert(call?.stream !== undefined, "grpc-js keeps the intercepted call in `call`");
  return call.stream.session;
}

/** The state of a decoder that holds no part of a message. */
export const BETWEEN_MESSAGES = 0;

/** The members of a grpc-js call that turn chunks into messages. */
export interface ReadingCall {
  readonly decoder: {
    readonly readState: number;
    maxReadMessageLength: number;
    readCompressFlag: Buffer;
    readPartialMessage: Buffer[];
  };
  readonly readQueue: readonly unknown[];
  readonly listener: { onReceiveMessage(message: unknown): void } | null;
  readonly handler: { deserialize(bytes: Buffer): unknown };
  /** -1 = any. */
  maxReceiveMessageSize: number;
  isReadPending: boolean;
  checkCancelled(): boolean;
  handleDataFrame(chunk: Buffer): void;
}

const NO_FLAG = Buffer.alloc(1);

/**
 * Frees the chunks of the last message, which grpc-js has copied but keeps until the next. A call would
 * hold its request twice or more, and for long enough that only a full collection frees it.
 */
export function forgetChunks({ decoder }: ReadingCall): void {
  if (decoder.readState !== BETWEEN_MESSAGES) return;
  decoder.readCompressFlag = NO_FLAG;
  decoder.readPartialMessage = [];
}

/** For a new call that no interceptor has wrapped. */
export function readingCall(call: ServerInterceptingCallInterface): ReadingCall {
  const reading = call as Partial<ReadingCall>;
  assert(reading.decoder?.readState === BETWEEN_MESSAGES, "a call of grpc-js has a decoder");
  return reading as ReadingCall;
}

type TakeChunk = ReadingCall["handleDataFrame"];

/** Gives the bytes of a new call's requests to `take`. Returns the function that has got them so far. */
export function divertChunks(call: ServerInterceptingCallInterface, take: TakeChunk): TakeChunk {
  const reading = readingCall(call);
  const pass = reading.handleDataFrame.bind(reading);
  reading.handleDataFrame = take;
  return pass;
}

/** Lets a new call refuse a message above `bytesMax`, packed or not. Returns false if its limit is no higher. */
export function lowerMessageLimit(call: ServerInterceptingCallInterface, bytesMax: number): boolean {
  const reading = readingCall(call);
  if (reading.maxReceiveMessageSize !== -1 && reading.maxReceiveMessageSize <= bytesMax) return false;
  reading.maxReceiveMessageSize = bytesMax;
  reading.decoder.maxReadMessageLength = bytesMax;
  return true;
}
