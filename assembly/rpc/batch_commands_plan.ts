/**
 * Sorts the commands of a turn: raw reads become keys for the engine, raw writes become rows for
 * writeBatchBuild, and the rest is left to the host. After the multi-get, collect turns values into
 * response rows. In API V2 the keys stay user keys, to which the host applies keyAppendTs.
 */
import {
  SLICE_ABSENT,
  SLICE_BYTES,
  WRITE_BATCH_DELETE,
  WRITE_BATCH_PUT,
  WRITE_ROW_BYTES,
  WRITE_ROW_KEY_LENGTH,
  WRITE_ROW_KEY_PTR,
  WRITE_ROW_SUFFIX,
  WRITE_ROW_SUFFIX_LENGTH,
  WRITE_ROW_VALUE_LENGTH,
  WRITE_ROW_VALUE_PTR,
} from "../base/abi";
import {
  BATCH_COMMAND_BYTES,
  BATCH_COMMAND_CMD,
  BATCH_COMMAND_CONTEXT,
  BATCH_COMMAND_GROUP,
  BATCH_COMMAND_ID_HIGH,
  BATCH_COMMAND_ID_LOW,
  BATCH_COMMAND_KEY,
  BATCH_COMMAND_STREAM,
  BATCH_COMMAND_SUB_COUNT,
  BATCH_COMMAND_SUB_FIRST,
  BATCH_COMMAND_TTL,
  BATCH_CONTEXT_BYTES,
  BATCH_CONTEXT_END_LENGTH,
  BATCH_CONTEXT_END_PTR,
  BATCH_CONTEXT_START_LENGTH,
  BATCH_CONTEXT_START_PTR,
  BATCH_CONTEXT_VERDICT,
  BATCH_GROUP_RAW_READS,
  BATCH_GROUP_RAW_WRITES,
  BATCH_KIND_NOT_FOUND,
  BATCH_KIND_PAIRS,
  BATCH_KIND_VALUE,
  BATCH_MODE_V1,
  BATCH_MODE_V1TTL,
  BATCH_MODE_V2,
  BATCH_PARAM_COMMANDS,
  BATCH_PARAM_COMMAND_COUNT,
  BATCH_PARAM_CONTEXTS,
  BATCH_PARAM_ENTRY_MAX,
  BATCH_PARAM_GET_CAPACITY,
  BATCH_PARAM_GET_COMMANDS,
  BATCH_PARAM_GET_COUNT,
  BATCH_PARAM_GET_DONE,
  BATCH_PARAM_GET_FROM,
  BATCH_PARAM_KEYS,
  BATCH_PARAM_KEYS_END,
  BATCH_PARAM_KEY_MAX,
  BATCH_PARAM_KEY_TABLE,
  BATCH_PARAM_MODE,
  BATCH_PARAM_NOW_LOW,
  BATCH_PARAM_PREFIX,
  BATCH_PARAM_PREFIX_LENGTH,
  BATCH_PARAM_RESPONSES,
  BATCH_PARAM_RESPONSE_CAPACITY,
  BATCH_PARAM_RESPONSE_COUNT,
  BATCH_PARAM_REST_COMMANDS,
  BATCH_PARAM_REST_COUNT,
  BATCH_PARAM_SUBS,
  BATCH_PARAM_VALUE_TABLE,
  BATCH_PARAM_WRITES,
  BATCH_PARAM_WRITE_CAPACITY,
  BATCH_PARAM_WRITE_COMMANDS,
  BATCH_PARAM_WRITE_COMMAND_COUNT,
  BATCH_PARAM_WRITE_COUNT,
  BATCH_RESPONSE_BYTES,
  BATCH_RESPONSE_CMD,
  BATCH_RESPONSE_ID_HIGH,
  BATCH_RESPONSE_ID_LOW,
  BATCH_RESPONSE_KIND,
  BATCH_RESPONSE_LENGTH,
  BATCH_RESPONSE_PTR,
  BATCH_RESPONSE_STREAM,
  BATCH_SUB_BYTES,
  BATCH_VERDICT_FAST,
  CMD_RAW_BATCH_GET,
  CMD_RAW_BATCH_PUT,
  CMD_RAW_PUT,
} from "./batch_commands_abi";
import { copyBytes, isBefore } from "../base/bytes";

/** Length of the expiry time after a value. */
const TTL_BYTES: usize = 8;
/** The byte that ends a value of API V2. PERSISTED: see src/format/codec/raw_value.ts. */
const V2_EXPIRES: u32 = 1;
const V2_DELETED: u32 = 2;

/** Whether the key has a valid length and is inside the region of the context. */
function isKeyHot(params: usize, context: usize, ptr: usize, length: usize): bool {
  if (length == 0 || length > <usize>load<u32>(params, BATCH_PARAM_KEY_MAX)) return false;
  const startLength = <usize>load<u32>(context, BATCH_CONTEXT_START_LENGTH);
  if (startLength != 0) {
    const start = <usize>load<u32>(context, BATCH_CONTEXT_START_PTR);
    if (isBefore(ptr, length, start, startLength)) return false;
  }
  const endLength = <usize>load<u32>(context, BATCH_CONTEXT_END_LENGTH);
  if (endLength == 0) return true;
  return isBefore(ptr, length, <usize>load<u32>(context, BATCH_CONTEXT_END_PTR), endLength);
}

/** Appends the engine key of a get; false when a table is full. */
function addGet(params: usize, command: u32, ptr: usize, length: usize): bool {
  const count = load<u32>(params, BATCH_PARAM_GET_COUNT);
  const keys = <usize>load<u32>(params, BATCH_PARAM_KEYS);
  const prefixLength = <usize>load<u32>(params, BATCH_PARAM_PREFIX_LENGTH);
  const end = keys + prefixLength + length;
  if (count == load<u32>(params, BATCH_PARAM_GET_CAPACITY)) return false;
  if (end > <usize>load<u32>(params, BATCH_PARAM_KEYS_END)) return false;
  copyBytes(keys, <usize>load<u32>(params, BATCH_PARAM_PREFIX), prefixLength);
  copyBytes(keys + prefixLength, ptr, length);
  const row = <usize>load<u32>(params, BATCH_PARAM_KEY_TABLE) + <usize>count * SLICE_BYTES;
  store<u32>(row, <u32>keys);
  store<u32>(row, <u32>(prefixLength + length), 4);
  store<u32>(
    <usize>load<u32>(params, BATCH_PARAM_GET_COMMANDS) + ((<usize>count) << 2),
    command,
  );
  store<u32>(params, <u32>end, BATCH_PARAM_KEYS);
  store<u32>(params, count + 1, BATCH_PARAM_GET_COUNT);
  return true;
}

/** Stores what follows the value of a write in the store's key mode; returns its length. */
function putSuffix(params: usize, row: usize, isPut: bool, to: usize): usize {
  const mode = load<u32>(params, BATCH_PARAM_MODE);
  if (mode == BATCH_MODE_V1) return 0;
  const ttl = load<u64>(row, BATCH_COMMAND_TTL);
  store<u64>(to, ttl == 0 ? 0 : bswap<u64>(load<u64>(params, BATCH_PARAM_NOW_LOW) + ttl));
  if (mode == BATCH_MODE_V1TTL) return isPut ? TTL_BYTES : 0;
  if (ttl == 0) {
    store<u8>(to, isPut ? 0 : V2_DELETED);
    return 1;
  }
  store<u8>(to + TTL_BYTES, V2_EXPIRES);
  return TTL_BYTES + 1;
}

/** Whether the store keeps the TTL of a write as it is. */
function isTtlValid(params: usize, row: usize): bool {
  const ttl = load<u64>(row, BATCH_COMMAND_TTL);
  if (ttl == 0) return true;
  if (load<u32>(params, BATCH_PARAM_MODE) == BATCH_MODE_V1) return false;
  return ttl <= U64.MAX_VALUE - load<u64>(params, BATCH_PARAM_NOW_LOW);
}

/** Appends a row for writeBatchBuild; false when the table is full. */
function addWrite(params: usize, row: usize, sub: usize): bool {
  const count = load<u32>(params, BATCH_PARAM_WRITE_COUNT);
  if (count == load<u32>(params, BATCH_PARAM_WRITE_CAPACITY)) return false;
  const write = <usize>load<u32>(params, BATCH_PARAM_WRITES) + <usize>count * WRITE_ROW_BYTES;
  const cmd = load<u32>(row, BATCH_COMMAND_CMD);
  const isPut = cmd == CMD_RAW_PUT || cmd == CMD_RAW_BATCH_PUT;
  // API V2 deletes by writing a version.
  const isKept = isPut || load<u32>(params, BATCH_PARAM_MODE) == BATCH_MODE_V2;
  store<u32>(write, isKept ? WRITE_BATCH_PUT : WRITE_BATCH_DELETE);
  const suffixLength = putSuffix(params, row, isPut, write + WRITE_ROW_SUFFIX);
  store<u8>(write + WRITE_ROW_SUFFIX_LENGTH, suffixLength);
  store<u32>(write, load<u32>(sub), WRITE_ROW_KEY_PTR);
  store<u32>(write, load<u32>(sub, 4), WRITE_ROW_KEY_LENGTH);
  store<u32>(write, load<u32>(sub, 8), WRITE_ROW_VALUE_PTR);
  store<u32>(write, load<u32>(sub, 12), WRITE_ROW_VALUE_LENGTH);
  store<u32>(params, count + 1, BATCH_PARAM_WRITE_COUNT);
  return true;
}

/** Plans all keys of a raw command, or none. */
function planKeys(params: usize, index: u32, row: usize, isRead: bool): bool {
  const contexts = <usize>load<u32>(params, BATCH_PARAM_CONTEXTS);
  const context = contexts + <usize>load<u32>(row, BATCH_COMMAND_CONTEXT) * BATCH_CONTEXT_BYTES;
  if (load<u32>(context, BATCH_CONTEXT_VERDICT) != BATCH_VERDICT_FAST) return false;
  if (!isTtlValid(params, row)) return false;
  const subCount = <usize>load<u32>(row, BATCH_COMMAND_SUB_COUNT);
  const subs = <usize>load<u32>(params, BATCH_PARAM_SUBS);
  // The fields of a command with one key serve as its sub row. A batch without keys has no key there.
  let sub = row + BATCH_COMMAND_KEY;
  if (subCount > 0) sub = subs + <usize>load<u32>(row, BATCH_COMMAND_SUB_FIRST) * BATCH_SUB_BYTES;
  const end = sub + (subCount > 0 ? subCount : 1) * BATCH_SUB_BYTES;
  const gets = load<u32>(params, BATCH_PARAM_GET_COUNT);
  const keys = load<u32>(params, BATCH_PARAM_KEYS);
  const writes = load<u32>(params, BATCH_PARAM_WRITE_COUNT);
  let bytes: usize = 0;
  for (; sub < end; sub += BATCH_SUB_BYTES) {
    const key = <usize>load<u32>(sub);
    const length = <usize>load<u32>(sub, 4);
    if (!isKeyHot(params, context, key, length)) break;
    bytes += length + <usize>load<u32>(sub, 12);
    if (!isRead && bytes > <usize>load<u32>(params, BATCH_PARAM_ENTRY_MAX)) break;
    if (!(isRead ? addGet(params, index, key, length) : addWrite(params, row, sub))) break;
  }
  if (sub == end) return true;
  store<u32>(params, gets, BATCH_PARAM_GET_COUNT);
  store<u32>(params, keys, BATCH_PARAM_KEYS);
  store<u32>(params, writes, BATCH_PARAM_WRITE_COUNT);
  return false;
}

/** Appends a command index to a u32 list of the params. */
function append(params: usize, list: usize, counter: usize, index: u32): void {
  const count = load<u32>(params + counter);
  store<u32>(<usize>load<u32>(params + list) + ((<usize>count) << 2), index);
  store<u32>(params + counter, count + 1);
}

/**
 * Plans the raw commands of the table and returns their number. The lists of the params hold at most
 * one u32 for each command, so they are never full. KEYS moves to the end of the keys built.
 */
export function batchCommandsPlan(params: usize): i32 {
  const count = load<u32>(params, BATCH_PARAM_COMMAND_COUNT);
  let row = <usize>load<u32>(params, BATCH_PARAM_COMMANDS);
  store<u32>(params, 0, BATCH_PARAM_GET_COUNT);
  store<u32>(params, 0, BATCH_PARAM_WRITE_COUNT);
  store<u32>(params, 0, BATCH_PARAM_WRITE_COMMAND_COUNT);
  store<u32>(params, 0, BATCH_PARAM_REST_COUNT);
  for (let i: u32 = 0; i < count; i++, row += BATCH_COMMAND_BYTES) {
    const group = load<u32>(row, BATCH_COMMAND_GROUP);
    const isRead = group == BATCH_GROUP_RAW_READS;
    if (!(isRead || group == BATCH_GROUP_RAW_WRITES) || !planKeys(params, i, row, isRead)) {
      append(params, BATCH_PARAM_REST_COMMANDS, BATCH_PARAM_REST_COUNT, i);
    } else if (!isRead) {
      append(params, BATCH_PARAM_WRITE_COMMANDS, BATCH_PARAM_WRITE_COMMAND_COUNT, i);
    }
  }
  return count - load<u32>(params, BATCH_PARAM_REST_COUNT);
}

/** Whether the expiry time at `at` has come; V1TTL writes 0 for a value that never expires. */
function hasExpired(params: usize, at: usize): bool {
  const expiry = bswap<u64>(load<u64>(at));
  if (expiry == 0) return load<u32>(params, BATCH_PARAM_MODE) == BATCH_MODE_V2;
  return expiry <= load<u64>(params, BATCH_PARAM_NOW_LOW);
}

/**
 * Removes what the key mode has appended to a value; a deleted or expired value becomes absent. Returns
 * false if the value is damaged.
 */
function stripSuffix(params: usize, value: usize): bool {
  const mode = load<u32>(params, BATCH_PARAM_MODE);
  const ptr = <usize>load<u32>(value);
  let length = <usize>load<u32>(value, 4);
  if (mode == BATCH_MODE_V1 || length == <usize>SLICE_ABSENT) return true;
  let flags = V2_EXPIRES;
  if (mode == BATCH_MODE_V2) {
    if (length == 0) return false;
    length--;
    flags = load<u8>(ptr + length);
    if (flags > (V2_EXPIRES | V2_DELETED)) return false;
  }
  let isGone = (flags & V2_DELETED) != 0;
  if ((flags & V2_EXPIRES) != 0) {
    if (length < TTL_BYTES) return false;
    length -= TTL_BYTES;
    isGone = isGone || hasExpired(params, ptr + length);
  }
  store<u32>(value, isGone ? SLICE_ABSENT : <u32>length, 4);
  return true;
}

/** Writes the response row of the command whose gets are `[first, end)`. */
function respond(params: usize, command: u32, first: u32, end: u32): void {
  const count = load<u32>(params, BATCH_PARAM_RESPONSE_COUNT);
  const to = <usize>load<u32>(params, BATCH_PARAM_RESPONSES) + <usize>count * BATCH_RESPONSE_BYTES;
  const row =
    <usize>load<u32>(params, BATCH_PARAM_COMMANDS) + <usize>command * BATCH_COMMAND_BYTES;
  const cmd = load<u32>(row, BATCH_COMMAND_CMD);
  const value =
    <usize>load<u32>(params, BATCH_PARAM_VALUE_TABLE) + <usize>first * SLICE_BYTES;
  const length = load<u32>(value, 4);
  store<u32>(to, load<u32>(row, BATCH_COMMAND_STREAM), BATCH_RESPONSE_STREAM);
  store<u32>(to, load<u32>(row, BATCH_COMMAND_ID_LOW), BATCH_RESPONSE_ID_LOW);
  store<u32>(to, load<u32>(row, BATCH_COMMAND_ID_HIGH), BATCH_RESPONSE_ID_HIGH);
  store<u32>(to, cmd, BATCH_RESPONSE_CMD);
  if (cmd == CMD_RAW_BATCH_GET) {
    store<u32>(to, BATCH_KIND_PAIRS, BATCH_RESPONSE_KIND);
    store<u32>(to, first, BATCH_RESPONSE_PTR);
    store<u32>(to, end - first, BATCH_RESPONSE_LENGTH);
  } else {
    const absent = length == SLICE_ABSENT;
    store<u32>(to, absent ? BATCH_KIND_NOT_FOUND : BATCH_KIND_VALUE, BATCH_RESPONSE_KIND);
    store<u32>(to, load<u32>(value), BATCH_RESPONSE_PTR);
    store<u32>(to, absent ? 0 : length, BATCH_RESPONSE_LENGTH);
  }
  store<u32>(params, count + 1, BATCH_PARAM_RESPONSE_COUNT);
}

/**
 * Writes a response row for each command whose gets are all in `[GET_FROM, GET_DONE)`, or leaves
 * it to the slow path if a value is damaged. Returns the first get that was not used. Gets of a command
 * that is incomplete, or did not fit into the response table, are read again.
 */
export function batchCommandsCollect(params: usize): i32 {
  const done = load<u32>(params, BATCH_PARAM_GET_DONE);
  const total = load<u32>(params, BATCH_PARAM_GET_COUNT);
  const owners = <usize>load<u32>(params, BATCH_PARAM_GET_COMMANDS);
  const values = <usize>load<u32>(params, BATCH_PARAM_VALUE_TABLE);
  const capacity = load<u32>(params, BATCH_PARAM_RESPONSE_CAPACITY);
  let get = load<u32>(params, BATCH_PARAM_GET_FROM);
  while (get < done && load<u32>(params, BATCH_PARAM_RESPONSE_COUNT) < capacity) {
    const command = load<u32>(owners + ((<usize>get) << 2));
    let end = get + 1;
    while (end < total && load<u32>(owners + ((<usize>end) << 2)) == command) end++;
    if (end > done) break;
    let sound = true;
    for (let i = get; i < end; i++) {
      sound = stripSuffix(params, values + <usize>i * SLICE_BYTES) && sound;
    }
    if (sound) respond(params, command, get, end);
    else append(params, BATCH_PARAM_REST_COMMANDS, BATCH_PARAM_REST_COUNT, command);
    get = end;
  }
  return <i32>get;
}
