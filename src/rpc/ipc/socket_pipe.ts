/**
 * The batches of a link on a socket, each after its length as 4 bytes, little-endian. What waits to be sent
 * is bounded by the link: by the calls that a client may have pending, and by the windows of its streams.
 */
import type { Socket } from "node:net";
import type { Pipe, PipeListener } from "../link/index.js";

const LENGTH_BYTES = 4;

export class SocketPipe implements Pipe {
  private listener: PipeListener | undefined;
  /** What has arrived of the next batch, with its length. */
  private chunks: Buffer[] = [];
  private bytes = 0;
  /** With fewer bytes, there is nothing to do. */
  private neededBytes = LENGTH_BYTES;

  constructor(private readonly socket: Socket) {}

  send(batch: Buffer): void {
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeUInt32LE(batch.length);
    this.socket.cork();
    this.socket.write(length);
    this.socket.write(batch);
    this.socket.uncork();
  }

  listen(listener: PipeListener): void {
    const { socket } = this;
    const onClose = (): void => this.listener?.onEnd("the other process has left the directory");
    this.listener = listener;
    if (socket.destroyed) void Promise.resolve().then(onClose);
    else
      socket
        .once("close", onClose)
        .on("data", (chunk: Buffer) => this.onData(chunk))
        .resume();
  }

  hold(isHeld: boolean): void {
    if (this.socket.destroyed) return;
    if (isHeld) this.socket.ref();
    else this.socket.unref();
  }

  close(): void {
    this.listener = undefined;
    this.socket.destroy();
  }

  private onData(chunk: Buffer): void {
    this.chunks.push(chunk);
    this.bytes += chunk.length;
    if (this.bytes < this.neededBytes) return;
    let rest = this.chunks.length === 1 ? chunk : Buffer.concat(this.chunks, this.bytes);
    for (;;) {
      this.neededBytes = LENGTH_BYTES + (rest.length < LENGTH_BYTES ? 0 : rest.readUInt32LE());
      if (rest.length < this.neededBytes) break;
      this.listener?.onBatch(rest.subarray(LENGTH_BYTES, this.neededBytes));
      rest = rest.subarray(this.neededBytes);
    }
    this.chunks = rest.length === 0 ? [] : [rest];
    this.bytes = rest.length;
  }
}
