/**
 * The encoding of direct calls: a list of parts, each of which is a byte string or missing. The leading 0 distinguishes
 * a list from any protobuf message. Hot path.
 *
 *     00 | for each part: varint of its length + 1, or 0 if it is missing | its bytes
 */

import { EMPTY_BYTES, varintSize } from "../../base/index.js";
import { MalformedWire, WireReader, WireWriter } from "../../format/pb/index.js";
import { leadingU64, u64Bytes } from "./timestamps.js";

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

/** Bounds the work of parsing one request. Our clients send a few thousand parts at most. */
const PARTS_MAX = 65_536;

/** Returns views of the parts, or undefined if the bytes are not a list. Throws MalformedWire for a damaged list. */
export function partsOf(bytes: Uint8Array): Part[] | undefined {
  if (bytes[0] !== 0) return undefined;
  const { buffer, byteOffset } = bytes;
  const parts: Part[] = [];
  for (const reader = new WireReader(bytes, 1); reader.more;) {
    if (parts.length === PARTS_MAX) throw new MalformedWire(`more than ${PARTS_MAX} parts`);
    const length = reader.number() - 1;
    if (length < -1 || length > reader.end - reader.at) throw new MalformedWire("a part is truncated");
    parts.push(length < 0 ? undefined : new Uint8Array(buffer, byteOffset + reader.at, length));
    reader.at += Math.max(0, length);
  }
  return parts;
}

export const partOf = (number: bigint | undefined): Part => (number === undefined ? undefined : u64Bytes(number));
export const flagOf = (isSet: boolean): Part => (isSet ? EMPTY_BYTES : undefined);
export const numberOf = (part: Part): bigint | undefined => part && leadingU64(part);
export const listOf = (part: Part): Uint8Array[] => required(partsOf(required(part))).map(required);

export function required<T>(part: T | undefined): T {
  if (part === undefined) throw new MalformedWire("a direct call lacks a part");
  return part;
}
