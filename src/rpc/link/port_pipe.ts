/** A pipe between two threads. Its port may carry other messages too, if they are plain objects. */
import { isArrayBuffer } from "node:util/types";
import type { MessagePort } from "node:worker_threads";
import type { Pipe, PipeListener } from "./pipe.js";

/** A batch up to this size travels as a string, which needs no memory outside the heap. */
const TEXT_BYTES_MAX = 8192;

export class PortPipe<Message extends object> implements Pipe {
  batchesSent = 0;
  private listener: PipeListener | undefined;

  /** The caller remains responsible for closing the port. */
  constructor(
    private readonly port: MessagePort,
    onOther: (message: Message) => void,
  ) {
    port.on("message", (data: string | ArrayBuffer | Message) => {
      if (typeof data === "string") this.listener?.onBatch(Buffer.from(data, "latin1"));
      else if (isArrayBuffer(data)) this.listener?.onBatch(Buffer.from(data));
      else onOther(data);
    });
    port.on("close", () => this.listener?.onEnd("the other thread has left"));
  }

  send(batch: Buffer): void {
    this.batchesSent++;
    if (batch.length <= TEXT_BYTES_MAX) {
      this.port.postMessage(batch.toString("latin1"));
      return;
    }
    const isPooled = batch.length < batch.buffer.byteLength;
    const memory = (isPooled ? new Uint8Array(batch) : batch).buffer as ArrayBuffer;
    this.port.postMessage(memory, [memory]);
  }

  listen(listener: PipeListener): void {
    this.listener = listener;
  }

  hold(isHeld: boolean): void {
    if (isHeld) this.port.ref();
    else this.port.unref();
  }

  close(): void {
    this.listener = undefined;
  }
}
