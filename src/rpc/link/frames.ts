/**
 * The wire format of a link. A batch is a sequence of frames. Processes of different versions may share a link, so a
 * reader skips frames of unknown kinds.
 *
 *     u32 length of the body | u32 id of the call | u8 kind | u8 length of the label | label | body
 */
import { EMPTY_BYTES, MIB, utf8 } from "../../base/index.js";
import { MicrotaskBatcher } from "./microtask_batcher.js";
import type { LinkResponse } from "./routes.js";
import { hastenScavenge } from "./scavenge.js";

export const FRAME = {
  /** To the server: a request, labelled with the path of its method. */
  call: 1,
  /** To the server: the start of a stream, labelled with the path of its method. */
  open: 2,
  /** The response to a call, or a message of a stream. The label WANTS_TAKEN asks for an acknowledgement. */
  message: 3,
  /** To the server: acknowledges that the client has consumed a message. */
  taken: 4,
  /** To the server: a cancellation. To the client: a gRPC status code as the label, and its details as the body. */
  end: 5,
} as const;

export const WANTS_TAKEN = "t";

export interface LinkFrame {
  readonly kind: number;
  readonly id: number;
  readonly label: string;
  readonly body: Uint8Array;
}

const HEAD_BYTES = 10;
/** A batch that has reached this size is sent immediately. */
const BATCH_BYTES = MIB;

/** Returns the frames of a batch, or undefined if it is truncated or has too many. The bodies are views of `batch`. */
export function framesOf(batch: Buffer, framesMax = Infinity): LinkFrame[] | undefined {
  const frames: LinkFrame[] = [];
  for (let at = 0; at < batch.length;) {
    const labelAt = at + HEAD_BYTES;
    if (labelAt > batch.length || frames.length >= framesMax) return undefined;
    const bodyAt = labelAt + batch.readUInt8(at + 9);
    const end = bodyAt + batch.readUInt32LE(at);
    if (end > batch.length) return undefined;
    frames.push({
      kind: batch.readUInt8(at + 8),
      id: batch.readUInt32LE(at + 4),
      label: batch.toString("latin1", labelAt, bodyAt),
      body: batch.subarray(bodyAt, end),
    });
    at = end;
  }
  return frames;
}

/** Returns the batch of these frames. */
export function batchOf(frames: readonly LinkFrame[]): Buffer {
  let at = 0;
  const batch = Buffer.allocUnsafe(frames.reduce((sum, frame) => sum + sizeOf(frame), 0));
  for (const { body, id, kind, label } of frames) {
    at = batch.writeUInt32LE(body.length, at);
    at = batch.writeUInt32LE(id, at);
    batch[at++] = kind;
    batch[at++] = label.length;
    for (let i = 0; i < label.length; i++) batch[at++] = label.charCodeAt(i);
    batch.set(body, at);
    at += body.length;
  }
  hastenScavenge(batch.length);
  return batch;
}

function sizeOf({ body, label }: LinkFrame): number {
  return HEAD_BYTES + label.length + body.length;
}

/** Returns the frame that carries the response to the call `id`. */
export function responseFrame(id: number, response: LinkResponse, label = ""): LinkFrame {
  if (response instanceof Uint8Array) return { kind: FRAME.message, id, label, body: response };
  return { kind: FRAME.end, id, label: String(response.code), body: utf8(response.details) };
}

/** Buffers frames, so that concurrent calls or responses are sent in one batch. */
export class FrameSender {
  private frames: LinkFrame[] = [];
  private bytes = 0;
  private readonly batcher = new MicrotaskBatcher(() => this.flush());

  constructor(private readonly send: (batch: Buffer) => void) {}

  write(kind: number, id: number, label = "", body: Uint8Array = EMPTY_BYTES): void {
    this.add({ kind, id, label, body });
  }

  /** The body must not change until it has been sent. */
  add(frame: LinkFrame): void {
    this.frames.push(frame);
    this.bytes += sizeOf(frame);
    if (this.bytes >= BATCH_BYTES) this.flush();
    else this.batcher.onAdded();
  }

  /** Sends the buffered frames. */
  flush(): void {
    const { frames } = this;
    if (frames.length === 0) return;
    this.frames = [];
    this.bytes = 0;
    this.send(batchOf(frames));
  }
}
