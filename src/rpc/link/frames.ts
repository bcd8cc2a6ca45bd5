/**
 * The format of a batch: frames, one after the other. Processes of different versions may share a link,
 * so a reader skips the kinds that it does not know.
 *
 *     u32 length of the body | u32 id of the call | u8 kind | u8 length of the label | label | body
 */
import { EMPTY_BYTES, MIB } from "../../base/index.js";
import type { Pipe } from "./pipe.js";

export const FRAME = {
  /** To the server: a request, labelled with the path of its method. */
  call: 1,
  /** To the server: the start of a stream, labelled likewise. */
  open: 2,
  /** The answer to a call, or a message of a stream. The label WANTS_TAKEN asks for `taken`. */
  message: 3,
  /** To the server: the client has taken a message. */
  taken: 4,
  /** To the server: nobody waits any more. To the client: a status of gRPC as the label, and its text. */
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
/** A batch that has reached this size leaves at once. */
const BATCH_BYTES = MIB;
const RESOLVED = Promise.resolve();

/** Returns the frames of a batch, whose bodies are views of it; undefined if it is cut short. */
export function framesOf(batch: Buffer): LinkFrame[] | undefined {
  const frames: LinkFrame[] = [];
  for (let at = 0; at < batch.length; ) {
    const labelAt = at + HEAD_BYTES;
    if (labelAt > batch.length) return undefined;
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

/**
 * Collects frames, and sends them when a round of microtasks has added none. It needs no timer, so a
 * single frame does not wait for the event loop.
 */
export class FrameSender {
  private frames: LinkFrame[] = [];
  private bytes = 0;
  private isScheduled = false;
  private hasGrown = false;

  constructor(private readonly pipe: Pipe) {}

  /** The body must not change until it has left. */
  write(kind: number, id: number, label = "", body: Uint8Array = EMPTY_BYTES): void {
    this.frames.push({ kind, id, label, body });
    this.bytes += HEAD_BYTES + label.length + body.length;
    this.hasGrown = true;
    if (this.bytes >= BATCH_BYTES) this.flush();
    else if (!this.isScheduled) this.afterRound();
  }

  /** Sends what waits, and closes the pipe. */
  close(): void {
    this.flush();
    this.pipe.close();
  }

  private readonly afterRound = (): void => {
    this.isScheduled = this.hasGrown;
    this.hasGrown = false;
    if (this.isScheduled) void RESOLVED.then(this.afterRound);
    else this.flush();
  };

  private flush(): void {
    if (this.frames.length === 0) return;
    const batch = Buffer.allocUnsafe(this.bytes);
    let at = 0;
    for (const { body, id, kind, label } of this.frames) {
      at = batch.writeUInt32LE(body.length, at);
      at = batch.writeUInt32LE(id, at);
      batch[at++] = kind;
      batch[at++] = label.length;
      for (let i = 0; i < label.length; i++) batch[at++] = label.charCodeAt(i);
      batch.set(body, at);
      at += body.length;
    }
    this.frames = [];
    this.bytes = 0;
    this.pipe.send(batch);
  }
}
