/** Wraps a server call, below grpc-js's stream objects, to replace its start. */
import type { ServerInterceptingCallInterface } from "@grpc/grpc-js";
import { type CallWithStream, http2Stream } from "./server_internals.js";

/** Receives the events of a call's request. */
export type CallListener = Parameters<ServerInterceptingCallInterface["start"]>[0];

/** Returns `call` with another `start`; all other methods are forwarded. */
export function forwardCall(
  call: ServerInterceptingCallInterface,
  start: (listener: CallListener) => void,
): CallWithStream {
  return {
    stream: http2Stream(call),
    start,
    sendMetadata: (metadata) => call.sendMetadata(metadata),
    sendMessage: (message, callback) => call.sendMessage(message, callback),
    sendStatus: (status) => call.sendStatus(status),
    startRead: () => call.startRead(),
    getPeer: () => call.getPeer(),
    getDeadline: () => call.getDeadline(),
    getHost: () => call.getHost(),
    getAuthContext: () => call.getAuthContext(),
    getConnectionInfo: () => call.getConnectionInfo(),
    getMetricsRecorder: () => call.getMetricsRecorder(),
  };
}
