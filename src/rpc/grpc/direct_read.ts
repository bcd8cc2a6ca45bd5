/**
 * Hands a message to its reader at once, if it lies within one chunk and the reader waits. That is
 * how most messages arrive. grpc-js would pause the stream, await a promise and resume
 * the stream for each. It still gets all other bytes, and reports every error. Hot path.
 *
 * This patch saves a tenth of the CPU time of transactional inserts.
 */
import type { ServerInterceptor } from "@grpc/grpc-js";
import { FRAME_HEADER_BYTES, firstMessageOf } from "./frames.js";
import { BETWEEN_MESSAGES, forgetChunks, type ReadingCall, readingCall } from "./server_internals.js";

/** Returns the bytes of the first message; 0, without any effect, if grpc-js must handle it. */
function deliver(call: ReadingCall, chunk: Buffer): number {
  const { decoder, listener, maxReceiveMessageSize } = call;
  if (listener === null || !call.isReadPending || call.readQueue.length > 0) return 0;
  if (decoder.readState !== BETWEEN_MESSAGES || call.checkCancelled()) return 0;
  const bytes = firstMessageOf(chunk);
  if (bytes === undefined) return 0;
  if (maxReceiveMessageSize !== -1 && bytes.length > maxReceiveMessageSize) return 0;
  let message: unknown;
  try {
    // A copy: a view would keep all that was read from the socket with it.
    message = call.handler.deserialize(Buffer.from(bytes));
  } catch {
    // Assertions: grpc-js decodes the bytes again, and reports it.
    return 0;
  }
  call.isReadPending = false;
  // If the reader asks for no more, grpc-js queues the next message and pauses the stream.
  listener.onReceiveMessage(message);
  return FRAME_HEADER_BYTES + bytes.length;
}

/** Must be the first interceptor of a server. */
export const directRead: ServerInterceptor = (_method, call) => {
  const reading = readingCall(call);
  const { handleDataFrame } = reading;
  reading.handleDataFrame = (chunk) => {
    let rest = chunk;
    for (let taken = deliver(reading, rest); taken > 0; taken = deliver(reading, rest)) {
      if (taken === rest.length) return;
      rest = rest.subarray(taken);
    }
    handleDataFrame.call(reading, rest);
    forgetChunks(reading);
  };
  return call as never;
};
