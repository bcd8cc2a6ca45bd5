/**
 * The binary form of JSON documents in rows, keys of groups and chunks: a type byte and a value, little
 * endian. Containers begin with tables of offsets, counted from the start of their value.
 * Source: tidb pkg/types/json_binary.go.
 */
import { utf8, utf8Decode, VARINT32_BYTES_MAX, varintEnd, varintNumber } from "../../../base/index.js";
import { readIntLe } from "../datum/integer.js";
import { timeBits, timeOfBits } from "../datum/time.js";
import { ByteWriter } from "../datum/writer.js";
import { corrupted } from "../errors.js";
import { type Descent, descend } from "./descend.js";
import {
  isArray,
  isContainer,
  type JsonContainer,
  JsonDuration,
  JsonInt,
  type JsonNode,
  JsonOpaque,
  JsonTime,
  membersOf,
} from "./node.js";

const TYPE = {
  object: 0x01,
  array: 0x03,
  literal: 0x04,
  int: 0x09,
  uint: 0x0a,
  double: 0x0b,
  string: 0x0c,
  opaque: 0x0d,
  date: 0x0e,
  datetime: 0x0f,
  timestamp: 0x10,
  duration: 0x11,
} as const;

const LITERALS = [null, true, false] as const;
/** Count and size. */
const HEADER_BYTES = 8;
/** Offset and length of a key. */
const KEY_ENTRY_BYTES = 6;
/** Type, and an offset or a literal. */
const VALUE_ENTRY_BYTES = 5;

/** Most documents that expressions make are single numbers and short texts. */
const FIRST_BYTES = 32;

/** Returns the binary form, its type byte first. */
export function encodeJson(node: JsonNode): Uint8Array {
  const out = new ByteWriter(FIRST_BYTES);
  out.u8(typeOf(node));
  if (isContainer(node)) descend(writeContainer(out, node));
  else writeScalar(out, node);
  return out.finish();
}

function typeOf(node: JsonNode): number {
  if (node === null || typeof node === "boolean") return TYPE.literal;
  if (typeof node === "number") return TYPE.double;
  if (typeof node === "string") return TYPE.string;
  if (node instanceof JsonInt) return node.unsigned ? TYPE.uint : TYPE.int;
  if (node instanceof JsonOpaque) return TYPE.opaque;
  if (node instanceof JsonDuration) return TYPE.duration;
  if (node instanceof JsonTime) return TYPE[node.time.kind];
  return isArray(node) ? TYPE.array : TYPE.object;
}

function writeWithLength(out: ByteWriter, bytes: Uint8Array): void {
  out.varuint(bytes.length);
  out.put(bytes);
}

function writeScalar(out: ByteWriter, node: Exclude<JsonNode, JsonContainer>): void {
  if (node === null || typeof node === "boolean") out.u8(LITERALS.indexOf(node as null));
  else if (typeof node === "number") out.f64(node);
  else if (typeof node === "string") writeWithLength(out, utf8(node));
  else if (node instanceof JsonInt) out.i64(node.value);
  else if (node instanceof JsonTime) out.i64(timeBits(node.time));
  else if (node instanceof JsonOpaque) {
    out.u8(node.type);
    writeWithLength(out, node.bytes);
  } else {
    out.i64(node.nanos);
    out.u32(node.fsp);
  }
}

function* writeContainer(out: ByteWriter, node: JsonContainer): Descent<void> {
  const members = isArray(node) ? [] : membersOf(node);
  const values = isArray(node) ? node : members.map(({ value }) => value);
  const tableBytes = members.length * KEY_ENTRY_BYTES + values.length * VALUE_ENTRY_BYTES;
  const start = out.skip(HEADER_BYTES + tableBytes);
  let entry = start + HEADER_BYTES;
  for (const { bytes } of members) {
    out.patchUint(entry, 4, out.length - start);
    out.patchUint(entry + 4, 2, bytes.length);
    entry += KEY_ENTRY_BYTES;
    out.put(bytes);
  }
  for (const value of values) {
    const type = typeOf(value);
    const isInline = type === TYPE.literal;
    out.patchUint(entry, 1, type);
    out.patchUint(entry + 1, 4, isInline ? LITERALS.indexOf(value as null) : out.length - start);
    entry += VALUE_ENTRY_BYTES;
    if (isContainer(value)) yield writeContainer(out, value);
    else if (!isInline) writeScalar(out, value);
  }
  out.patchUint(start, 4, values.length);
  out.patchUint(start + 4, 4, out.length - start);
}

/** A document that is being read. */
interface Reading {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** Entries that it still has room for. Damaged offsets may lead to the same ones again and again. */
  entriesLeft: number;
}

const isContainerType = (type: number): boolean => type === TYPE.array || type === TYPE.object;

/** Reads a binary document. Throws when it is damaged. */
export function decodeJson(bytes: Uint8Array): JsonNode {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const reading = { bytes, view, entriesLeft: bytes.length / VALUE_ENTRY_BYTES };
  const type = bytes[0] ?? 0;
  try {
    return isContainerType(type) ? descend(readContainer(reading, type, 1)) : readScalar(reading, type, 1);
  } catch (error) {
    if (error instanceof RangeError) throw corrupted("a JSON document is cut");
    throw error;
  }
}

function lengthAt(bytes: Uint8Array, at: number): { readonly length: number; readonly from: number } {
  const from = varintEnd(bytes, at, VARINT32_BYTES_MAX);
  if (from === 0) throw corrupted("a length in a JSON document is cut or too large");
  return { length: varintNumber(bytes, at, from), from };
}

function textAt(bytes: Uint8Array, at: number): Uint8Array {
  const { length, from } = lengthAt(bytes, at);
  if (from + length > bytes.length) throw corrupted("a JSON document is cut");
  return bytes.subarray(from, from + length);
}

function readScalar({ bytes, view }: Reading, type: number, at: number): JsonNode {
  switch (type) {
    case TYPE.literal:
      return literalOf(view.getUint8(at));
    case TYPE.int:
    case TYPE.uint:
      view.getUint8(at + 7);
      return new JsonInt(readIntLe(bytes, at, 8, type === TYPE.uint), type === TYPE.uint);
    case TYPE.double:
      return view.getFloat64(at, true);
    case TYPE.string:
      return utf8Decode(textAt(bytes, at));
    case TYPE.opaque:
      return new JsonOpaque(view.getUint8(at), textAt(bytes, at + 1));
    case TYPE.date:
    case TYPE.datetime:
    case TYPE.timestamp:
      return new JsonTime(timeOfBits(view.getBigUint64(at, true)));
    case TYPE.duration:
      return new JsonDuration(Number(view.getBigInt64(at, true)), view.getUint32(at + 8, true));
    default:
      throw corrupted(`a JSON value has the type ${type}`);
  }
}

function literalOf(value: number): JsonNode {
  const literal = LITERALS[value];
  if (literal === undefined) throw corrupted(`a JSON literal ${value}`);
  return literal;
}

function* readContainer(reading: Reading, containerType: number, at: number): Descent<JsonNode> {
  const { bytes, view } = reading;
  const isObject = containerType === TYPE.object;
  const count = view.getUint32(at, true);
  reading.entriesLeft -= count;
  if (reading.entriesLeft < 0) throw corrupted("a JSON document is cut");
  const keysAt = at + HEADER_BYTES;
  const entriesAt = keysAt + (isObject ? count * KEY_ENTRY_BYTES : 0);
  const values: JsonNode[] = [];
  for (let entry = entriesAt; values.length < count; entry += VALUE_ENTRY_BYTES) {
    const type = view.getUint8(entry);
    const offset = view.getUint32(entry + 1, true);
    if (type === TYPE.literal) values.push(literalOf(offset & 0xff));
    else if (isContainerType(type)) values.push(yield readContainer(reading, type, at + offset));
    else values.push(readScalar(reading, type, at + offset));
  }
  if (!isObject) return values;
  const members = new Map<string, JsonNode>();
  values.forEach((value, i) => {
    const entry = keysAt + i * KEY_ENTRY_BYTES;
    const from = at + view.getUint32(entry, true);
    members.set(utf8Decode(bytes.subarray(from, from + view.getUint16(entry + 4, true))), value);
  });
  return members;
}
