/** Writes to a stream of answers no faster than its client reads. */
import type { ServerWritableStream } from "@grpc/grpc-js";

/** Writes a message; resolves when the client can take more, or is gone. */
export async function pacedWrite<Q, R>(stream: ServerWritableStream<Q, R>, message: R): Promise<void> {
  if (stream.write(message) || stream.cancelled) return;
  await new Promise<void>((resolve) => {
    const done = (): void => {
      stream.off("drain", done);
      stream.off("cancelled", done);
      resolve();
    };
    stream.on("drain", done);
    stream.on("cancelled", done);
  });
}
