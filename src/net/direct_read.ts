/**
 * Hands a message to its reader at once, if it fills a chunk of its stream and the reader waits. That is
 * how most messages of long streams arrive. grpc-js would pause the stream, await a promise and resume
 * the stream for each. It still gets every other chunk, and reports every error. Hot path.
 */
import type { ServerInterceptor } from "@grpc/grpc-js";
import { onlyMessageOf } from "./grpc_frames.js";
import { BETWEEN_MESSAGES, type ReadingCall, readingCall } from "./grpc_internals.js";

/** Returns false, without any effect, if grpc-js must handle the chunk. */
function deliver(call: ReadingCall, chunk: Buffer): boolean {
  const { decoder, listener, maxReceiveMessageSize } = call;
  if (listener === null || !call.isReadPending || call.readQueue.length > 0) return false;
  if (decoder.readState !== BETWEEN_MESSAGES || call.checkCancelled()) return false;
  const bytes = onlyMessageOf(chunk);
  if (bytes === undefined) return false;
  if (maxReceiveMessageSize !== -1 && bytes.length > maxReceiveMessageSize) return false;
  let message: unknown;
  try {
    // A copy: a view would keep all that was read from the socket with it.
    message = call.handler.deserialize(Buffer.from(bytes));
  } catch {
    return false;
  }
  call.isReadPending = false;
  // If the reader asks for no more, grpc-js queues the next message and pauses the stream.
  listener.onReceiveMessage(message);
  return true;
}

/** Must be the first interceptor of a server. */
export const directRead: ServerInterceptor = (method, call) => {
  if (method.requestStream) {
    const reading = readingCall(call);
    const { handleDataFrame } = reading;
    reading.handleDataFrame = (chunk) => {
      if (!deliver(reading, chunk)) handleDataFrame.call(reading, chunk);
    };
  }
  return call as never;
};
