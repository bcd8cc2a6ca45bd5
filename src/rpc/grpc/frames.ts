/** gRPC's framing of messages in a stream: one byte of flags, four bytes of length, the message. */

export const FRAME_HEADER_BYTES = 5;
const LENGTH_OFFSET = 1;

/** Splits the bytes of a stream into whole messages, header included. It does not bound a message. */
export class FrameSplitter {
  /** What has arrived of the next message. It is joined once, when it is whole. */
  private chunks: Buffer[] = [];
  private bytes = 0;
  private neededBytes = FRAME_HEADER_BYTES;

  /** Returns the messages that `chunk` completes. */
  push(chunk: Buffer): Buffer[] {
    const frames: Buffer[] = [];
    this.chunks.push(chunk);
    this.bytes += chunk.length;
    if (this.bytes < this.neededBytes) return frames;
    let rest = this.chunks.length === 1 ? chunk : Buffer.concat(this.chunks, this.bytes);
    for (;;) {
      const hasHeader = rest.length >= FRAME_HEADER_BYTES;
      this.neededBytes = FRAME_HEADER_BYTES + (hasHeader ? rest.readUInt32BE(LENGTH_OFFSET) : 0);
      if (rest.length < this.neededBytes) break;
      frames.push(rest.subarray(0, this.neededBytes));
      rest = rest.subarray(this.neededBytes);
    }
    this.chunks = rest.length === 0 ? [] : [rest];
    this.bytes = rest.length;
    return frames;
  }
}

/** Returns the message of a frame; undefined if it is compressed. */
export function messageOf(frame: Buffer): Buffer | undefined {
  return frame[0] === 0 ? frame.subarray(FRAME_HEADER_BYTES) : undefined;
}

/** Returns the message with which a chunk begins, if it is whole and not compressed. */
export function firstMessageOf(chunk: Buffer): Buffer | undefined {
  if (chunk.length < FRAME_HEADER_BYTES || chunk[0] !== 0) return undefined;
  const end = FRAME_HEADER_BYTES + chunk.readUInt32BE(LENGTH_OFFSET);
  return end <= chunk.length ? chunk.subarray(FRAME_HEADER_BYTES, end) : undefined;
}

/** Returns the bytes that precede `message` in its frame. */
export function frameHeaderOf(message: Uint8Array): Buffer {
  return withHeader(Buffer.allocUnsafe(FRAME_HEADER_BYTES), message);
}

function withHeader(frame: Buffer, { length }: Uint8Array): Buffer {
  frame[0] = 0;
  frame.writeUInt32BE(length, LENGTH_OFFSET);
  return frame;
}

/** Returns `message` as a frame. */
export function frameOf(message: Uint8Array): Buffer {
  const frame = withHeader(Buffer.allocUnsafe(FRAME_HEADER_BYTES + message.length), message);
  frame.set(message, FRAME_HEADER_BYTES);
  return frame;
}
