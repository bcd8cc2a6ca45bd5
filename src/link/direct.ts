/**
 * Direct calls: the store takes their timestamps itself, so each is one round trip. Requests and answers
 * are lists of parts, each of which is bytes or missing. Numbers are u64Bytes(). Hot path.
 *
 *     00 | for each part: varint of its length + 1, or 0 if it is missing | its bytes
 *
 * Any other answer declines the call, which has had no effect then. No protobuf message begins with 00.
 */
import { MalformedWire, varintSize, WireReader, WireWriter } from "../pb/index.js";

export const DIRECT = {
  /**
   * Request: Context, the timestamp if the caller has one, keys.
   * Answer: a value for each key; then, if one of them expires, an expiry for each.
   */
  read: "/link/Read",
  /**
   * Request: start_ts if the caller has one, a PrewriteRequest for one phase without timestamps, and an
   * empty part if that has expiries. Those count from the present.
   * Answer: commit_ts, or 0 if nothing is committed; and a new timestamp for a caller that has brought one.
   */
  write: "/link/Write",
  /**
   * Reads a key and writes it in one transaction.
   * Request: start_ts if the caller has one, Context, key, one of UPDATE, operand, value, and the time to
   * live as a difference of timestamps (0: for ever; missing: the key keeps its expiry).
   * Answer: as that of a write, both missing if there was none; then the value and the expiry that were read,
   * and the timestamp of that read.
   */
  update: "/link/Update",
} as const;

export const UPDATE = {
  /** Writes nothing. */
  look: 0,
  /** Writes the value, or deletes the key, if the present value is the operand. */
  swap: 1,
  /** Adds the operand to the present value, if that has at most 15 digits. Both are decimal text. */
  add: 2,
  /** Writes the present value again, if there is one. */
  renew: 3,
} as const;

export type Part = Uint8Array | undefined;

export function packParts(parts: readonly Part[]): Uint8Array {
  let size = 1;
  for (const part of parts) size += part ? varintSize(part.length + 1) + part.length : 1;
  const writer = new WireWriter(Buffer.allocUnsafe(size));
  writer.varint(0);
  for (const part of parts) {
    writer.varint(part ? part.length + 1 : 0);
    if (part) writer.append(part);
  }
  return writer.finish();
}

/** Returns views of the parts; undefined if the bytes are no list. Throws MalformedWire for a broken one. */
export function partsOf(bytes: Uint8Array): Part[] | undefined {
  if (bytes[0] !== 0) return undefined;
  const { buffer, byteOffset } = bytes;
  const parts: Part[] = [];
  for (const reader = new WireReader(bytes, 1); reader.more; ) {
    const length = reader.number() - 1;
    if (length < -1 || length > reader.end - reader.at)
      throw new MalformedWire("a part is cut short");
    parts.push(length < 0 ? undefined : new Uint8Array(buffer, byteOffset + reader.at, length));
    reader.at += Math.max(0, length);
  }
  return parts;
}
