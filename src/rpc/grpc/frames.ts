/** gRPC's framing of messages in a stream: one byte of flags, four bytes of length, the message. */

export const FRAME_HEADER_BYTES = 5;
const LENGTH_OFFSET = 1;

/** Splits the bytes of a stream into whole messages, header included. It does not bound a message. */
export class FrameSplitter {
  private rest: Buffer = Buffer.alloc(0);

  /** Returns the messages that `chunk` completes. */
  push(chunk: Buffer): Buffer[] {
    let bytes = this.rest.length === 0 ? chunk : Buffer.concat([this.rest, chunk]);
    const frames: Buffer[] = [];
    while (bytes.length >= FRAME_HEADER_BYTES) {
      const size = FRAME_HEADER_BYTES + bytes.readUInt32BE(LENGTH_OFFSET);
      if (bytes.length < size) break;
      frames.push(bytes.subarray(0, size));
      bytes = bytes.subarray(size);
    }
    this.rest = bytes;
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
