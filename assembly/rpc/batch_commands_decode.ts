/**
 * Decodes BatchCommandsRequest messages to tables of contexts, commands and sub rows. Checks every
 * length against its container before it reads on. It decodes the fields of the commands in
 * batch_commands_table.ts; of all others it notes only where their message lies.
 */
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
  BATCH_GROUP_TXN_WRITES,
  BATCH_HOT_KEYS_MAX,
  BATCH_MODE_V2,
  BATCH_NO_CONTEXT,
  BATCH_PARAM_COMMANDS,
  BATCH_PARAM_COMMAND_CAPACITY,
  BATCH_PARAM_COMMAND_COUNT,
  BATCH_PARAM_CONTEXTS,
  BATCH_PARAM_CONTEXT_CAPACITY,
  BATCH_PARAM_CONTEXT_COUNT,
  BATCH_PARAM_FRAMES,
  BATCH_PARAM_FRAME_COUNT,
  BATCH_PARAM_MODE,
  BATCH_PARAM_REQUESTS_MAX,
  BATCH_PARAM_SUBS,
  BATCH_PARAM_SUB_CAPACITY,
  BATCH_PARAM_SUB_COUNT,
  BATCH_STATUS_MALFORMED,
  BATCH_STATUS_MISMATCH,
  BATCH_STATUS_OK,
  BATCH_STATUS_TOO_MANY,
  BATCH_SUB_BYTES,
  BATCH_SUB_VALUE,
  CMD_EMPTY,
} from "./batch_commands_abi";
import {
  BYTES,
  CF,
  CONTEXT,
  entryOf,
  groupOf,
  IGNORED,
  KEYS,
  kindOf,
  placedTag,
  NUMBER,
  UNSET,
} from "./batch_commands_table";
import { isSame } from "../base/bytes";
import { high, low, pos, readLength, readTag, readVarint, seek, skipField } from "./protobuf";

/** The tables are full; not a BATCH_STATUS, because the frame is decoded again later. */
const FULL: i32 = -1;
/** The command has something that only the slow path knows; not a BATCH_STATUS either. */
const ALONE: i32 = -2;
/** Rows that are searched for an equal context: the commands of several regions alternate. */
const CONTEXTS_SEARCHED: u32 = 16;

// @ts-ignore: decorator
@inline
/** Stores low and high of the varint read last. */
function storeVarint(to: usize): void {
  store<u32>(to, low);
  store<u32>(to, high, 4);
}

/** Reads RegionEpoch or Peer, merging: fields 1 and 2 as u64 to `first` and `second`. */
function decodeTwo(end: usize, first: usize, second: usize): bool {
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    if (tag == 0x08 || tag == 0x10) {
      if (!readVarint(end)) return false;
      storeVarint(tag == 0x08 ? first : second);
    } else if (!skipField(tag, end, 0)) return false;
  }
  return true;
}

/** Fills a context row from the Context message at its pointer. */
function decodeContext(row: usize, end: usize): bool {
  while (pos < end) {
    if (!readTag(end)) return false;
    const tag = low;
    const field = tag >>> 3;
    if ((tag & 7) == 0) {
      if (!readVarint(end)) return false;
      if (field == 1) storeVarint(row + BATCH_CONTEXT_REGION_ID);
      else if (field == 5) storeVarint(row + BATCH_CONTEXT_TERM);
      else if (field == 35) storeVarint(row + BATCH_CONTEXT_CLUSTER_ID);
      else if (field == 21) store<u32>(row + BATCH_CONTEXT_API_VERSION, low);
      else if (field == 32) store<u32>(row + BATCH_CONTEXT_KEYSPACE_ID, low);
      else if ((field == 12 || field == 17) && (low | high) != 0) {
        store<u32>(row + BATCH_CONTEXT_FLAGS, BATCH_CONTEXT_UNUSUAL);
      }
    } else if (tag == 0x12 || tag == 0x1a) {
      if (!readLength(end)) return false;
      const inner = pos + <usize>low;
      const at = row + (tag == 0x12 ? BATCH_CONTEXT_CONF_VER : BATCH_CONTEXT_PEER_ID);
      if (!decodeTwo(inner, at, at + 8)) return false;
    } else {
      if (field == 38) store<u32>(row + BATCH_CONTEXT_FLAGS, BATCH_CONTEXT_UNUSUAL);
      if (!skipField(tag, end, 0)) return false;
    }
  }
  return true;
}

/** Assigns the context at `pos` to the command; adds a row unless a recent one has the same bytes. */
function attachContext(params: usize, row: usize, end: usize): i32 {
  // Protobuf merges a second context into the first.
  if (load<u32>(row, BATCH_COMMAND_CONTEXT) != BATCH_NO_CONTEXT) return ALONE;
  const length = end - pos;
  const count = load<u32>(params, BATCH_PARAM_CONTEXT_COUNT);
  const table = <usize>load<u32>(params, BATCH_PARAM_CONTEXTS);
  for (let i = count; i > 0 && count - i < CONTEXTS_SEARCHED; i--) {
    const known = table + <usize>(i - 1) * BATCH_CONTEXT_BYTES;
    if (
      <usize>load<u32>(known, BATCH_CONTEXT_LENGTH) == length &&
      isSame(<usize>load<u32>(known, BATCH_CONTEXT_PTR), pos, length)
    ) {
      store<u32>(row, i - 1, BATCH_COMMAND_CONTEXT);
      seek(end);
      return BATCH_STATUS_OK;
    }
  }
  if (count == load<u32>(params, BATCH_PARAM_CONTEXT_CAPACITY)) return FULL;
  const context = table + <usize>count * BATCH_CONTEXT_BYTES;
  memory.fill(context, 0, BATCH_CONTEXT_BYTES);
  store<u32>(context, <u32>pos, BATCH_CONTEXT_PTR);
  store<u32>(context, <u32>length, BATCH_CONTEXT_LENGTH);
  store<u32>(row, count, BATCH_COMMAND_CONTEXT);
  store<u32>(params, count + 1, BATCH_PARAM_CONTEXT_COUNT);
  return decodeContext(context, end) ? BATCH_STATUS_OK : BATCH_STATUS_MALFORMED;
}

// @ts-ignore: decorator
@inline
/** Stores where the `length` bytes at `pos` lie, and skips them. */
function takeBytes(to: usize, length: usize): void {
  store<u32>(to, <u32>pos);
  store<u32>(to, <u32>length, 4);
  seek(pos + length);
}

/** Fills a sub row from a KvPair. */
function decodePair(sub: usize, end: usize): i32 {
  while (pos < end) {
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const tag = low;
    if (tag == 0x12 || tag == 0x1a) {
      if (!readLength(end)) return BATCH_STATUS_MALFORMED;
      takeBytes(tag == 0x12 ? sub : sub + BATCH_SUB_VALUE, <usize>low);
    } else return ALONE;
  }
  return BATCH_STATUS_OK;
}

/** Appends a sub row for the `length` bytes at `pos`. */
function addSub(params: usize, row: usize, kind: u32, length: usize): i32 {
  const own = load<u32>(row, BATCH_COMMAND_SUB_COUNT);
  if (own == <u32>BATCH_HOT_KEYS_MAX) return ALONE;
  const count = load<u32>(params, BATCH_PARAM_SUB_COUNT);
  if (count == load<u32>(params, BATCH_PARAM_SUB_CAPACITY)) return FULL;
  const sub = <usize>load<u32>(params, BATCH_PARAM_SUBS) + <usize>count * BATCH_SUB_BYTES;
  store<u64>(sub, 0);
  store<u64>(sub, 0, BATCH_SUB_VALUE);
  store<u32>(params, count + 1, BATCH_PARAM_SUB_COUNT);
  store<u32>(row, own + 1, BATCH_COMMAND_SUB_COUNT);
  if (kind != KEYS) return decodePair(sub, pos + length);
  takeBytes(sub, length);
  return BATCH_STATUS_OK;
}

/** Whether the `length` bytes at `pos` name the default column family. API V2 takes no name. */
function isDefaultCf(params: usize, length: usize): bool {
  if (length == 0) return true;
  if (load<u32>(params, BATCH_PARAM_MODE) == BATCH_MODE_V2) return false;
  // "default" as two overlapping little-endian words: "defa", "ault"
  return length == 7 && load<u32>(pos) == 0x61666564 && load<u32>(pos, 3) == 0x746c7561;
}

/** Decodes a field whose tag was read; `kind` is what the table says of it. */
function decodeField(params: usize, row: usize, tag: u32, kind: u32, end: usize): i32 {
  if (kind == 0 || (tag & 7) != (kind < NUMBER ? 2 : 0)) return ALONE;
  const slot = row + BATCH_COMMAND_FIELDS + <usize>(tag & ~7);
  if (kind >= NUMBER) {
    if (!readVarint(end)) return BATCH_STATUS_MALFORMED;
    if (kind != NUMBER && (high != 0 || low > <u32>(kind == UNSET ? 0 : 127))) return ALONE;
    if (kind != IGNORED) storeVarint(slot);
    return BATCH_STATUS_OK;
  }
  if (!readLength(end)) return BATCH_STATUS_MALFORMED;
  const length = <usize>low;
  if (kind == CONTEXT) return attachContext(params, row, pos + length);
  if (kind == BYTES) {
    if (load<u32>(slot) != 0) return ALONE;
    takeBytes(slot, length);
  } else if (kind == CF) {
    if (!isDefaultCf(params, length)) return ALONE;
    seek(pos + length);
  } else return addSub(params, row, kind, length);
  return BATCH_STATUS_OK;
}

/** Decodes the message of a command, which ends at `end`, and gives the command its group. */
function decodeCommand(params: usize, row: usize, entry: u64, end: usize): i32 {
  const firstSub = load<u32>(params, BATCH_PARAM_SUB_COUNT);
  store<u32>(row, BATCH_NO_CONTEXT, BATCH_COMMAND_CONTEXT);
  store<u32>(row, firstSub, BATCH_COMMAND_SUB_FIRST);
  store<u32>(row, 0, BATCH_COMMAND_SUB_COUNT);
  for (let at: usize = BATCH_COMMAND_KEY; at < <usize>BATCH_COMMAND_BYTES; at += 8) {
    store<u64>(row + at, 0);
  }
  let status: i32 = BATCH_STATUS_OK;
  while (pos < end && status == BATCH_STATUS_OK) {
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const tag = placedTag(entry, low);
    const kind = kindOf(entry, tag >>> 3);
    if (kind != 0 || groupOf(entry) != BATCH_GROUP_TXN_WRITES) {
      status = decodeField(params, row, tag, kind, end);
    } else if (!skipField(tag, end, 0)) return BATCH_STATUS_MALFORMED;
  }
  if (status != BATCH_STATUS_OK && status != ALONE) return status;
  if (status == ALONE || load<u32>(row, BATCH_COMMAND_CONTEXT) == BATCH_NO_CONTEXT) {
    store<u32>(params, firstSub, BATCH_PARAM_SUB_COUNT);
  } else store<u32>(row, groupOf(entry), BATCH_COMMAND_GROUP);
  return BATCH_STATUS_OK;
}

// @ts-ignore: decorator
@inline
function isKnownCmd(field: u32): bool {
  return (field >= 1 && field <= 26) || (field >= 33 && field <= 40) || field == CMD_EMPTY;
}

/** Decodes one BatchCommandsRequest.Request that ends at `end`; its last command wins. */
function decodeRequest(params: usize, row: usize, end: usize): i32 {
  store<u32>(row, 0, BATCH_COMMAND_CMD);
  store<u64>(row, 0, BATCH_COMMAND_BODY_PTR);
  store<u32>(row, BATCH_GROUP_NONE, BATCH_COMMAND_GROUP);
  while (pos < end) {
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const tag = low;
    const cmd = tag >>> 3;
    if ((tag & 7) == 2 && isKnownCmd(cmd)) {
      if (!readLength(end)) return BATCH_STATUS_MALFORMED;
      store<u32>(row, cmd, BATCH_COMMAND_CMD);
      store<u32>(row, <u32>pos, BATCH_COMMAND_BODY_PTR);
      store<u32>(row, low, BATCH_COMMAND_BODY_LENGTH);
      const bodyEnd = pos + <usize>low;
      store<u32>(row, BATCH_GROUP_NONE, BATCH_COMMAND_GROUP);
      const entry = entryOf(cmd);
      if (groupOf(entry) != BATCH_GROUP_NONE) {
        const status = decodeCommand(params, row, entry, bodyEnd);
        if (status != BATCH_STATUS_OK) return status;
      }
      seek(bodyEnd);
    } else if (!skipField(tag, end, 0)) return BATCH_STATUS_MALFORMED;
  }
  return BATCH_STATUS_OK;
}

/** Assigns the ids of a message, packed or not, to its rows in order; returns the number of ids. */
function assignIds(ptr: usize, end: usize, firstRow: usize, count: u32): u32 {
  let ids: u32 = 0;
  seek(ptr);
  while (pos < end) {
    if (!readTag(end)) return U32.MAX_VALUE;
    const tag = low;
    if (tag == 0x12 || tag == 0x10) {
      let idsEnd = end;
      if (tag == 0x12) {
        if (!readLength(end)) return U32.MAX_VALUE;
        idsEnd = pos + <usize>low;
      }
      while (pos < idsEnd) {
        if (!readVarint(idsEnd)) return U32.MAX_VALUE;
        if (ids < count) {
          storeVarint(firstRow + <usize>ids * BATCH_COMMAND_BYTES + BATCH_COMMAND_ID_LOW);
        }
        ids++;
        if (tag == 0x10) break;
      }
    } else if (!skipField(tag, end, 0)) return U32.MAX_VALUE;
  }
  return ids;
}

/** Decodes the requests of a frame to rows from `first` on; stores their number in the frame. */
function decodeRequests(params: usize, frame: usize, first: u32): i32 {
  const ptr = <usize>load<u32>(frame, BATCH_FRAME_PTR);
  const end = ptr + <usize>load<u32>(frame, BATCH_FRAME_LENGTH);
  const capacity = load<u32>(params, BATCH_PARAM_COMMAND_CAPACITY);
  const requestsMax = load<u32>(params, BATCH_PARAM_REQUESTS_MAX);
  const stream = load<u32>(frame, BATCH_FRAME_STREAM);
  const commands = <usize>load<u32>(params, BATCH_PARAM_COMMANDS);
  let count: u32 = 0;
  let ids: usize = 0;
  seek(ptr);
  while (pos < end) {
    const start = pos;
    if (!readTag(end)) return BATCH_STATUS_MALFORMED;
    const tag = low;
    if (tag == 0x0a) {
      if (!readLength(end)) return BATCH_STATUS_MALFORMED;
      if (count == requestsMax) return BATCH_STATUS_TOO_MANY;
      if (first + count == capacity) return FULL;
      const row = commands + <usize>(first + count) * BATCH_COMMAND_BYTES;
      store<u32>(row, stream, BATCH_COMMAND_STREAM);
      const status = decodeRequest(params, row, pos + <usize>low);
      if (status != BATCH_STATUS_OK) return status;
      count++;
    } else {
      // Encoders write the ids after all requests; remember where they begin.
      if (ids == 0 && (tag == 0x12 || tag == 0x10)) ids = start;
      if (!skipField(tag, end, 0)) return BATCH_STATUS_MALFORMED;
    }
  }
  const firstRow = commands + <usize>first * BATCH_COMMAND_BYTES;
  const found = ids == 0 ? 0 : assignIds(ids, end, firstRow, count);
  if (found == U32.MAX_VALUE) return BATCH_STATUS_MALFORMED;
  if (found != count) return BATCH_STATUS_MISMATCH;
  store<u32>(frame, count, BATCH_FRAME_COUNT);
  return BATCH_STATUS_OK;
}

/**
 * Decodes frames into the tables and returns how many are done, which is less than asked for if a
 * table is full. A refused frame counts as done: its status says why, and it leaves no commands.
 */
export function batchCommandsDecode(params: usize): i32 {
  const frameCount = <i32>load<u32>(params, BATCH_PARAM_FRAME_COUNT);
  let frame = <usize>load<u32>(params, BATCH_PARAM_FRAMES);
  let commands: u32 = 0;
  store<u32>(params, 0, BATCH_PARAM_CONTEXT_COUNT);
  store<u32>(params, 0, BATCH_PARAM_COMMAND_COUNT);
  store<u32>(params, 0, BATCH_PARAM_SUB_COUNT);
  for (let i = 0; i < frameCount; i++) {
    const contexts = load<u32>(params, BATCH_PARAM_CONTEXT_COUNT);
    const subs = load<u32>(params, BATCH_PARAM_SUB_COUNT);
    store<u32>(frame, commands, BATCH_FRAME_FIRST);
    store<u32>(frame, 0, BATCH_FRAME_COUNT);
    const status = decodeRequests(params, frame, commands);
    if (status != BATCH_STATUS_OK) {
      store<u32>(params, contexts, BATCH_PARAM_CONTEXT_COUNT);
      store<u32>(params, subs, BATCH_PARAM_SUB_COUNT);
      if (status == FULL) return i;
    }
    store<u32>(frame, status, BATCH_FRAME_STATUS);
    commands += load<u32>(frame, BATCH_FRAME_COUNT);
    store<u32>(params, commands, BATCH_PARAM_COMMAND_COUNT);
    frame += BATCH_FRAME_BYTES;
  }
  return frameCount;
}
