/**
 * Twin of assembly/rpc/batch_commands_decode.ts and its specification: decodes BatchCommandsRequest
 * messages to tables of contexts, commands and sub rows.
 */

import { U32_MAX, utf8 } from "../../../src/base/index.js";
import {
  BATCH_COMMAND_BODY_LENGTH,
  BATCH_COMMAND_BODY_PTR,
  BATCH_COMMAND_BYTES,
  BATCH_COMMAND_CMD,
  BATCH_COMMAND_CONTEXT,
  BATCH_COMMAND_FIELDS,
  BATCH_COMMAND_GROUP,
  BATCH_COMMAND_ID_LOW,
  BATCH_COMMAND_KEY,
  BATCH_COMMAND_STREAM,
  BATCH_COMMAND_SUB_COUNT,
  BATCH_COMMAND_SUB_FIRST,
  BATCH_CONTEXT_API_VERSION,
  BATCH_CONTEXT_BYTES,
  BATCH_CONTEXT_CLUSTER_ID,
  BATCH_CONTEXT_CONF_VER,
  BATCH_CONTEXT_FLAGS,
  BATCH_CONTEXT_KEYSPACE_ID,
  BATCH_CONTEXT_LENGTH,
  BATCH_CONTEXT_PEER_ID,
  BATCH_CONTEXT_PTR,
  BATCH_CONTEXT_REGION_ID,
  BATCH_CONTEXT_TERM,
  BATCH_CONTEXT_UNUSUAL,
  BATCH_FRAME_BYTES,
  BATCH_FRAME_COUNT,
  BATCH_FRAME_FIRST,
  BATCH_FRAME_LENGTH,
  BATCH_FRAME_PTR,
  BATCH_FRAME_STATUS,
  BATCH_FRAME_STREAM,
  BATCH_GROUP_NONE,
  BATCH_GROUP_RAW_READS,
  BATCH_GROUP_RAW_WRITES,
  BATCH_GROUP_TXN_READS,
  BATCH_GROUP_TXN_WRITES,
  BATCH_HOT_KEYS_MAX,
  BATCH_MODE_V2,
  BATCH_NO_CONTEXT,
  BATCH_PARAM_COMMAND_CAPACITY,
  BATCH_PARAM_COMMAND_COUNT,
  BATCH_PARAM_COMMANDS,
  BATCH_PARAM_CONTEXT_CAPACITY,
  BATCH_PARAM_CONTEXT_COUNT,
  BATCH_PARAM_CONTEXTS,
  BATCH_PARAM_FRAME_COUNT,
  BATCH_PARAM_FRAMES,
  BATCH_PARAM_MODE,
  BATCH_PARAM_REQUESTS_MAX,
  BATCH_PARAM_SUB_CAPACITY,
  BATCH_PARAM_SUB_COUNT,
  BATCH_PARAM_SUBS,
  BATCH_STATUS_MALFORMED,
  BATCH_STATUS_MISMATCH,
  BATCH_STATUS_OK,
  BATCH_STATUS_TOO_MANY,
  BATCH_SUB_BYTES,
  BATCH_SUB_VALUE,
  CMD_EMPTY,
  CMD_KV_COMMIT,
  CMD_KV_GET,
  CMD_KV_PREWRITE,
  CMD_RAW_BATCH_DELETE,
  CMD_RAW_BATCH_GET,
  CMD_RAW_BATCH_PUT,
  CMD_RAW_DELETE,
  CMD_RAW_GET,
  CMD_RAW_PUT,
} from "../../../src/base/kernel/abi.js";
import type { LinearMemory } from "../../../src/base/kernel/arena.js";
import { byteAt, fill, put, use, word } from "./linear.js";
import { high, low, pos, readLength, readTag, readVarint, seek, skipField } from "./protobuf.js";

/** The tables are full; not a BATCH_STATUS, because the frame is decoded again later. */
const FULL = -1;
const DEFAULT_CF = utf8("default");
/** The command has something that only the slow path knows; not a BATCH_STATUS either. */
const ALONE: number = -2;
/** Rows that are searched for an equal context: the commands of several regions alternate. */
const CONTEXTS_SEARCHED: number = 16;

const VARINTS = ["number", "small", "unset", "ignored"] as const;
type Kind = (typeof VARINTS)[number] | "context" | "bytes" | "cf" | "keys" | "pairs" | undefined;

/** A line of assembly/rpc/batch_commands_table.ts: the group, then what each field is. */
type Entry = readonly [group: number, ...fields: Kind[]];

/** By group: need_expiry and write_id change places with an unknown field. */
const PLACES: Readonly<Record<number, Readonly<Record<number, number>>>> = {
  [BATCH_GROUP_TXN_READS]: { 5: 1001, 1001: 5 },
  [BATCH_GROUP_RAW_WRITES]: { 7: 1001, 1001: 7 },
};

function rawWrite(...fields: Kind[]): Entry {
  const own = Array.from({ length: 5 }, (_, at) => fields[at]);
  return [BATCH_GROUP_RAW_WRITES, "context", ...own, "bytes"];
}

const TABLE: Readonly<Record<number, Entry>> = {
  [CMD_RAW_GET]: [BATCH_GROUP_RAW_READS, "context", "bytes", "cf"],
  [CMD_RAW_BATCH_GET]: [BATCH_GROUP_RAW_READS, "context", "keys", "cf"],
  [CMD_RAW_PUT]: rawWrite("bytes", "bytes", "cf", "number", "ignored"),
  [CMD_RAW_BATCH_PUT]: rawWrite("pairs", "cf", "number", "ignored"),
  [CMD_RAW_DELETE]: rawWrite("bytes", "cf", "ignored"),
  [CMD_RAW_BATCH_DELETE]: rawWrite("keys", "cf", "ignored"),
  [CMD_KV_GET]: [BATCH_GROUP_TXN_READS, "context", "bytes", "number", "unset", "small"],
  [CMD_KV_COMMIT]: [BATCH_GROUP_TXN_WRITES, "context"],
  [CMD_KV_PREWRITE]: [BATCH_GROUP_TXN_WRITES, "context"],
};

/** Stores low and high of the varint read last. */
function storeVarint(to: number): void {
  put(to, low);
  put(to + 4, high);
}

function sameBytes(a: number, b: number, length: number): boolean {
  const end = a + length;
  while (a < end) {
    if (byteAt(a++) !== byteAt(b++)) return false;
  }
  return true;
}

/** Reads RegionEpoch or Peer, merging: fields 1 and 2 as u64 to `first` and `second`. */
function decodeTwo(end: number, first: number, second: number): boolean {
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    if (tag === 0x08 || tag === 0x10) {
      if (!readVarint(end)) return false;
      storeVarint(tag === 0x08 ? first : second);
    } else if (!skipField(tag, end, 0)) return false;
  }
  return true;
}

/** Fills a context row from the Context message at its pointer. */
function decodeContext(row: number, end: number): boolean {
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    const field = tag >>> 3;
    if ((tag & 7) === 0) {
      if (!readVarint(end)) return false;
      if (field === 1) storeVarint(row + BATCH_CONTEXT_REGION_ID);
      else if (field === 5) storeVarint(row + BATCH_CONTEXT_TERM);
      else if (field === 35) storeVarint(row + BATCH_CONTEXT_CLUSTER_ID);
      else if (field === 21) put(row + BATCH_CONTEXT_API_VERSION, low);
      else if (field === 32) put(row + BATCH_CONTEXT_KEYSPACE_ID, low);
      else if ((field === 12 || field === 17) && (low | high) !== 0) {
        put(row + BATCH_CONTEXT_FLAGS, BATCH_CONTEXT_UNUSUAL);
      }
    } else if (tag === 0x12 || tag === 0x1a) {
      if (!readLength(end)) return false;
      const inner = pos + low;
      const at = row + (tag === 0x12 ? BATCH_CONTEXT_CONF_VER : BATCH_CONTEXT_PEER_ID);
      if (!decodeTwo(inner, at, at + 8)) return false;
    } else {
      if (field === 38) put(row + BATCH_CONTEXT_FLAGS, BATCH_CONTEXT_UNUSUAL);
      if (!skipField(tag, end, 0)) return false;
    }
  }
  return true;
}

/** Assigns the context at `pos` to the command; adds a row unless a recent one has the same bytes. */
function attachContext(params: number, row: number, end: number): number {
  // Protobuf merges a second context into the first.
  if (word(row + BATCH_COMMAND_CONTEXT) !== BATCH_NO_CONTEXT) return ALONE;
  const length = end - pos;
  const count = word(params + BATCH_PARAM_CONTEXT_COUNT);
  const table = word(params + BATCH_PARAM_CONTEXTS);
  for (let i = count; i > 0 && count - i < CONTEXTS_SEARCHED; i--) {
    const known = table + (i - 1) * BATCH_CONTEXT_BYTES;
    if (word(known + BATCH_CONTEXT_LENGTH) === length && sameBytes(word(known + BATCH_CONTEXT_PTR), pos, length)) {
      put(row + BATCH_COMMAND_CONTEXT, i - 1);
      seek(end);
      return BATCH_STATUS_OK;
    }
  }
  if (count === word(params + BATCH_PARAM_CONTEXT_CAPACITY)) return FULL;
  const context = table + count * BATCH_CONTEXT_BYTES;
  fill(context, 0, BATCH_CONTEXT_BYTES);
  put(context + BATCH_CONTEXT_PTR, pos);
  put(context + BATCH_CONTEXT_LENGTH, length);
  put(row + BATCH_COMMAND_CONTEXT, count);
  put(params + BATCH_PARAM_CONTEXT_COUNT, count + 1);
  return decodeContext(context, end) ? BATCH_STATUS_OK : BATCH_STATUS_MALFORMED;
}

/** Stores where the `length` bytes at `pos` lie, and skips them. */
function takeBytes(to: number, length: number): void {
  put(to, pos);
  put(to + 4, length);
  seek(pos + length);
}

/** Fills a sub row from a KvPair. */
function decodePair(sub: number, end: number): number {
  while (pos < end) {
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const tag = low;
    if (tag === 0x12 || tag === 0x1a) {
      if (!readLength(end)) return BATCH_STATUS_MALFORMED;
      takeBytes(tag === 0x12 ? sub : sub + BATCH_SUB_VALUE, low);
    } else return ALONE;
  }
  return BATCH_STATUS_OK;
}

/** Appends a sub row for the `length` bytes at `pos`. */
function addSub(params: number, row: number, kind: Kind, length: number): number {
  const own = word(row + BATCH_COMMAND_SUB_COUNT);
  if (own === BATCH_HOT_KEYS_MAX) return ALONE;
  const count = word(params + BATCH_PARAM_SUB_COUNT);
  if (count === word(params + BATCH_PARAM_SUB_CAPACITY)) return FULL;
  const sub = word(params + BATCH_PARAM_SUBS) + count * BATCH_SUB_BYTES;
  fill(sub, 0, BATCH_SUB_BYTES);
  put(params + BATCH_PARAM_SUB_COUNT, count + 1);
  put(row + BATCH_COMMAND_SUB_COUNT, own + 1);
  if (kind !== "keys") return decodePair(sub, pos + length);
  takeBytes(sub, length);
  return BATCH_STATUS_OK;
}

/** Whether the `length` bytes at `pos` name the default column family. API V2 takes no name. */
function isDefaultCf(params: number, length: number): boolean {
  if (length === 0) return true;
  if (word(params + BATCH_PARAM_MODE) === BATCH_MODE_V2) return false;
  return length === DEFAULT_CF.length && DEFAULT_CF.every((byte, i) => byteAt(pos + i) === byte);
}

/** Decodes a field whose tag was read; `kind` is what the table says of it. */
function decodeField(params: number, row: number, tag: number, kind: Kind, end: number): number {
  const isVarint = (VARINTS as readonly Kind[]).includes(kind);
  if (kind === undefined || (tag & 7) !== (isVarint ? 0 : 2)) return ALONE;
  const slot = row + BATCH_COMMAND_FIELDS + (tag & ~7);
  if (isVarint) {
    if (!readVarint(end)) return BATCH_STATUS_MALFORMED;
    if (kind !== "number" && (high !== 0 || low > (kind === "unset" ? 0 : 127))) return ALONE;
    if (kind !== "ignored") storeVarint(slot);
    return BATCH_STATUS_OK;
  }
  if (!readLength(end)) return BATCH_STATUS_MALFORMED;
  const length = low;
  if (kind === "context") return attachContext(params, row, pos + length);
  if (kind === "bytes") {
    if (word(slot) !== 0) return ALONE;
    takeBytes(slot, length);
  } else if (kind === "cf") {
    if (!isDefaultCf(params, length)) return ALONE;
    seek(pos + length);
  } else return addSub(params, row, kind, length);
  return BATCH_STATUS_OK;
}

/** Decodes the message of a command, which ends at `end`, and gives the command its group. */
function decodeCommand(params: number, row: number, entry: Entry, end: number): number {
  const firstSub = word(params + BATCH_PARAM_SUB_COUNT);
  put(row + BATCH_COMMAND_CONTEXT, BATCH_NO_CONTEXT);
  put(row + BATCH_COMMAND_SUB_FIRST, firstSub);
  put(row + BATCH_COMMAND_SUB_COUNT, 0);
  fill(row + BATCH_COMMAND_KEY, 0, BATCH_COMMAND_BYTES - BATCH_COMMAND_KEY);
  let status: number = BATCH_STATUS_OK;
  while (pos < end && status === BATCH_STATUS_OK) {
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const place = PLACES[entry[0]]?.[low >>> 3];
    const tag = place === undefined ? low : (place << 3) | (low & 7);
    const kind = entry[tag >>> 3] as Kind;
    if (kind !== undefined || entry[0] !== BATCH_GROUP_TXN_WRITES) {
      status = decodeField(params, row, tag, kind, end);
    } else if (!skipField(tag, end, 0)) return BATCH_STATUS_MALFORMED;
  }
  if (status !== BATCH_STATUS_OK && status !== ALONE) return status;
  if (status === ALONE || word(row + BATCH_COMMAND_CONTEXT) === BATCH_NO_CONTEXT) {
    put(params + BATCH_PARAM_SUB_COUNT, firstSub);
  } else put(row + BATCH_COMMAND_GROUP, entry[0]);
  return BATCH_STATUS_OK;
}

function isKnownCmd(field: number): boolean {
  return (field >= 1 && field <= 26) || (field >= 33 && field <= 40) || field === CMD_EMPTY;
}

/** Decodes one BatchCommandsRequest.Request that ends at `end`; its last command wins. */
function decodeRequest(params: number, row: number, end: number): number {
  put(row + BATCH_COMMAND_CMD, 0);
  fill(row + BATCH_COMMAND_BODY_PTR, 0, 8);
  put(row + BATCH_COMMAND_GROUP, BATCH_GROUP_NONE);
  while (pos < end) {
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const tag = low;
    const cmd = tag >>> 3;
    if ((tag & 7) === 2 && isKnownCmd(cmd)) {
      if (!readLength(end)) return BATCH_STATUS_MALFORMED;
      put(row + BATCH_COMMAND_CMD, cmd);
      put(row + BATCH_COMMAND_BODY_PTR, pos);
      put(row + BATCH_COMMAND_BODY_LENGTH, low);
      const bodyEnd = pos + low;
      put(row + BATCH_COMMAND_GROUP, BATCH_GROUP_NONE);
      const entry = TABLE[cmd];
      if (entry !== undefined) {
        const status = decodeCommand(params, row, entry, bodyEnd);
        if (status !== BATCH_STATUS_OK) return status;
      }
      seek(bodyEnd);
    } else if (!skipField(tag, end, 0)) return BATCH_STATUS_MALFORMED;
  }
  return BATCH_STATUS_OK;
}

/** Assigns the ids of a message, packed or not, to its rows in order; returns the number of ids. */
function assignIds(ptr: number, end: number, firstRow: number, count: number): number {
  let ids: number = 0;
  seek(ptr);
  while (pos < end) {
    if (!readTag(end)) return U32_MAX;
    const tag = low;
    if (tag === 0x12 || tag === 0x10) {
      let idsEnd = end;
      if (tag === 0x12) {
        if (!readLength(end)) return U32_MAX;
        idsEnd = pos + low;
      }
      while (pos < idsEnd) {
        if (!readVarint(idsEnd)) return U32_MAX;
        if (ids < count) {
          storeVarint(firstRow + ids * BATCH_COMMAND_BYTES + BATCH_COMMAND_ID_LOW);
        }
        ids++;
        if (tag === 0x10) break;
      }
    } else if (!skipField(tag, end, 0)) return U32_MAX;
  }
  return ids;
}

/** Decodes the requests of a frame to rows from `first` on; stores their number in the frame. */
function decodeRequests(params: number, frame: number, first: number): number {
  const ptr = word(frame + BATCH_FRAME_PTR);
  const end = ptr + word(frame + BATCH_FRAME_LENGTH);
  const capacity = word(params + BATCH_PARAM_COMMAND_CAPACITY);
  const requestsMax = word(params + BATCH_PARAM_REQUESTS_MAX);
  const stream = word(frame + BATCH_FRAME_STREAM);
  const commands = word(params + BATCH_PARAM_COMMANDS);
  let count: number = 0;
  let ids: number = 0;
  seek(ptr);
  while (pos < end) {
    const start = pos;
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const tag = low;
    if (tag === 0x0a) {
      if (!readLength(end)) return BATCH_STATUS_MALFORMED;
      if (count === requestsMax) return BATCH_STATUS_TOO_MANY;
      if (first + count === capacity) return FULL;
      const row = commands + (first + count) * BATCH_COMMAND_BYTES;
      put(row + BATCH_COMMAND_STREAM, stream);
      const status = decodeRequest(params, row, pos + low);
      if (status !== BATCH_STATUS_OK) return status;
      count++;
    } else {
      // Encoders write the ids after all requests; remember where they begin.
      if (ids === 0 && (tag === 0x12 || tag === 0x10)) ids = start;
      if (!skipField(tag, end, 0)) return BATCH_STATUS_MALFORMED;
    }
  }
  const firstRow = commands + first * BATCH_COMMAND_BYTES;
  const found = ids === 0 ? 0 : assignIds(ids, end, firstRow, count);
  if (found === U32_MAX) return BATCH_STATUS_MALFORMED;
  if (found !== count) return BATCH_STATUS_MISMATCH;
  put(frame + BATCH_FRAME_COUNT, count);
  return BATCH_STATUS_OK;
}

/**
 * Decodes frames into the tables and returns how many are done, which is less than asked for if a
 * table is full. A refused frame counts as done: its status says why, and it leaves no commands.
 */
export function batchCommandsDecode(memory: LinearMemory, params: number): number {
  use(memory);
  const frameCount = word(params + BATCH_PARAM_FRAME_COUNT);
  let frame = word(params + BATCH_PARAM_FRAMES);
  let commands: number = 0;
  put(params + BATCH_PARAM_CONTEXT_COUNT, 0);
  put(params + BATCH_PARAM_COMMAND_COUNT, 0);
  put(params + BATCH_PARAM_SUB_COUNT, 0);
  for (let i = 0; i < frameCount; i++) {
    const contexts = word(params + BATCH_PARAM_CONTEXT_COUNT);
    const subs = word(params + BATCH_PARAM_SUB_COUNT);
    put(frame + BATCH_FRAME_FIRST, commands);
    put(frame + BATCH_FRAME_COUNT, 0);
    const status = decodeRequests(params, frame, commands);
    if (status !== BATCH_STATUS_OK) {
      put(params + BATCH_PARAM_CONTEXT_COUNT, contexts);
      put(params + BATCH_PARAM_SUB_COUNT, subs);
      if (status === FULL) return i;
    }
    put(frame + BATCH_FRAME_STATUS, status);
    commands += word(frame + BATCH_FRAME_COUNT);
    put(params + BATCH_PARAM_COMMAND_COUNT, commands);
    frame += BATCH_FRAME_BYTES;
  }
  return frameCount;
}
