/**
 * The reader of requests. Protobufjs's own reader skips a varint of any length in an unknown field;
 * TiKV refuses such a message, and so do this reader, the decode kernels and WireReader.
 */

import protobuf from "protobufjs/minimal.js";
import { VARINT_BYTES_MAX } from "../../base/index.js";
import { MalformedWire } from "./wire_reader.js";

/** For one `decode`, which throws MalformedWire for a varint of more than ten bytes. */
export class StrictReader extends protobuf.BufferReader {
  constructor(bytes: Uint8Array) {
    super(Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
  }

  /** Skips `length` bytes; without it, a varint. */
  override skip(length?: number): this {
    const start = this.pos;
    super.skip(length);
    if (length === undefined && this.pos - start > VARINT_BYTES_MAX) {
      throw new MalformedWire(`a varint of more than ${VARINT_BYTES_MAX} bytes at ${start}`);
    }
    return this;
  }
}
