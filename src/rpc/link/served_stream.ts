/** The server's end of a stream. To its handler it looks like a call of grpc-js. */
import { Duplex } from "node:stream";
import { status } from "@grpc/grpc-js";
import { errorMessage, MIB, rethrowAssertion } from "../../base/index.js";
import type { LinkStatus, StreamRoute } from "./routes.js";

/** The flow-control window: with this many unacknowledged bytes, the handler's next write waits. */
const UNTAKEN_BYTES_MAX = MIB;
/** A client that has sent more messages than these without the handler reading them loses its stream. */
const UNREAD_MAX = 65_536;

export class ServedStream extends Duplex {
  /** The sizes of the messages that the client has not acknowledged, oldest first. */
  private readonly untaken: number[] = [];
  private untakenBytes = 0;
  private onRoom: (() => void) | undefined;

  constructor(
    private readonly method: StreamRoute["method"],
    private readonly send: (message: Uint8Array) => void,
    private readonly finish: (end: LinkStatus) => void,
  ) {
    super({ objectMode: true });
    this.on("error", (error: Error & Partial<LinkStatus>) => {
      const { code = status.UNKNOWN, details } = error;
      finish(details === undefined ? { code: status.INTERNAL, details: error.message } : { code, details });
    });
  }

  onMessage(bytes: Uint8Array): void {
    if (this.readableLength >= UNREAD_MAX) {
      this.finish({ code: status.RESOURCE_EXHAUSTED, details: "too many messages wait" });
      return;
    }
    let message: object;
    try {
      message = this.method.request.decode(bytes);
    } catch (error) {
      rethrowAssertion(error);
      this.finish({ code: status.INVALID_ARGUMENT, details: errorMessage(error) });
      return;
    }
    this.push(message);
  }

  onTaken(): void {
    this.untakenBytes -= this.untaken.shift() ?? 0;
    const { onRoom } = this;
    if (this.untakenBytes >= UNTAKEN_BYTES_MAX) return;
    this.onRoom = undefined;
    onRoom?.();
  }

  /** Tells the handler that the stream is over, whoever has ended it. */
  cancel(): void {
    this.emit("cancelled");
    this.destroy();
  }

  override _read(): void {}

  override _write(message: object, _encoding: string, done: () => void): void {
    const bytes = this.method.response.encode(message).finish();
    this.untaken.push(bytes.length);
    this.untakenBytes += bytes.length;
    this.send(bytes);
    if (this.untakenBytes < UNTAKEN_BYTES_MAX) done();
    else this.onRoom = done;
  }

  override _final(done: () => void): void {
    done();
    this.finish({ code: status.OK, details: "OK" });
  }
}
