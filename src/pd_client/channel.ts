/**
 * Channels and unary calls over grpc-js, for PD and for stores. Failures are values: a status and a
 * text; nothing here retries.
 */
import { type CallOptions, Client, type ClientUnaryCall, Metadata, status } from "@grpc/grpc-js";
import { err, errorMessage, ok, type Result, rethrowAssertion } from "../base/index.js";
import { startDeadline, TIMER_MAX_MS } from "../base/timers/index.js";
import { deserializer, type MethodInfo, serializer } from "../format/pb/index.js";
import { allowDirectCalls, widenAnswers } from "../rpc/grpc/index.js";
import { Link } from "../rpc/link/index.js";
import {
  type ClientTls,
  channelCredentials,
  dialAddress,
  dialPortless,
  isPortless,
  type OnSocket,
  PORTLESS_TARGET,
} from "../rpc/tls/index.js";

/** A call that did not get an answer. `status` is gRPC's number. */
export interface CallFailure {
  readonly status: status;
  readonly message: string;
}

/**
 * How often a connection is pinged, and how long a ping may stay unanswered before it is given up.
 */
const KEEPALIVE_TIME_MS = 10_000;
const KEEPALIVE_TIMEOUT_MS = 3000;

/**
 * Received messages are not limited, as in client-go; retries are the callers'; http_proxy is
 * ignored because stores and PD are inside the cluster's network. Channels to the same address do
 * not share connections: a caller that opens two wants two.
 */
const CHANNEL_OPTIONS = {
  "grpc.max_receive_message_length": -1,
  "grpc.max_send_message_length": -1,
  "grpc.keepalive_time_ms": KEEPALIVE_TIME_MS,
  "grpc.keepalive_timeout_ms": KEEPALIVE_TIMEOUT_MS,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1000,
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.service_config_disable_resolution": 1,
} as const;

/**
 * Returns a channel to host:port. It connects at the first call. The caller closes it. `onSocket`
 * receives each connection that it makes. Over a long link, its answers are fast, and its requests
 * are limited to 64 KiB in a round trip (grpc/flow/one_way.ts).
 */
export function openChannel(address: string, tls?: ClientTls, onSocket?: OnSocket): Client {
  const channel = openUploadChannel(address, tls, onSocket);
  if (!isPortless(address)) widenAnswers(channel);
  return channel;
}

/** Like openChannel(), but its requests are fast and its answers are limited. */
export function openUploadChannel(address: string, tls?: ClientTls, onSocket?: OnSocket): Client {
  const credentials = channelCredentials(address, tls, onSocket);
  const target = isPortless(address) ? PORTLESS_TARGET : dialAddress(address);
  const channel = new Client(target, credentials, CHANNEL_OPTIONS);
  if (isPortless(address)) dialPortless(channel, address);
  allowDirectCalls(channel);
  return channel;
}

/**
 * Returns an absolute deadline for grpc-js, `timeoutMs` from now. A time-out longer than a timer
 * can wait means no deadline: grpc-js cannot wait that long, and its servers would take the
 * deadline for expired.
 */
export function deadlineAfter(timeoutMs: number): CallOptions {
  return { deadline: timeoutMs > TIMER_MAX_MS ? Infinity : Date.now() + timeoutMs };
}

/** The header grpc-timeout has at most eight digits. */
const HEADER_TIMEOUT_MAX_MS = 99_999_999;

/** Returns `given` with the header that tells a server how long its client waits. */
function withTimeout(timeoutMs: number, given?: Readonly<Record<string, string>>): Metadata {
  const headers = given === undefined ? new Metadata() : Metadata.fromHttp2Headers(given);
  const wholeMs = Math.max(1, Math.ceil(timeoutMs));
  if (wholeMs <= HEADER_TIMEOUT_MAX_MS) headers.set("grpc-timeout", `${wholeMs}m`);
  return headers;
}

/**
 * Calls a unary method once. Ends with CANCELLED when `signal` fires. The deadline is kept here:
 * after a stall of this process, that of grpc-js would discard an answer that has arrived.
 */
export function callUnary<ReqIn, Res>(
  channel: Client | Link,
  info: MethodInfo<ReqIn, unknown, never, Res>,
  request: ReqIn,
  timeoutMs: number,
  signal?: AbortSignal,
  headers?: Readonly<Record<string, string>>,
): Promise<Result<Res, CallFailure>> {
  if (channel instanceof Link) {
    return channel
      .call(info.path, info.request.encode(request).finish(), timeoutMs, signal)
      .then((reply) => (reply.ok ? ok(info.response.decode(reply.value)) : reply));
  }
  return new Promise((resolve) => {
    let call: ClientUnaryCall;
    const cancel = (): void => call.cancel();
    const deadline = startDeadline(() => {
      const message = `Deadline exceeded: no answer within ${Math.round(timeoutMs)} ms`;
      resolve(err({ status: status.DEADLINE_EXCEEDED, message }));
      cancel();
    }, timeoutMs);
    try {
      call = channel.makeUnaryRequest(
        info.path,
        serializer(info.request),
        deserializer(info.response),
        request,
        withTimeout(timeoutMs, headers),
        (error, response) => {
          deadline.stop();
          signal?.removeEventListener("abort", cancel);
          if (error !== null) resolve(err({ status: error.code, message: error.details }));
          else resolve(ok(response as Res));
        },
      );
    } catch (error) {
      // A closed channel throws instead of failing the call.
      deadline.stop();
      rethrowAssertion(error);
      resolve(err({ status: status.UNAVAILABLE, message: errorMessage(error) }));
      return;
    }
    if (signal?.aborted) cancel();
    else signal?.addEventListener("abort", cancel, { once: true });
  });
}
