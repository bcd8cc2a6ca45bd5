/**
 * Twin of assembly/rpc/batch_commands_plan.ts and its specification: sorts the commands of a turn into
 * gets, writes and the rest, and turns values into response rows.
 */
import { U64_MAX, u64FromParts, u64High, u64Low } from "../../../src/base/index.js";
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
  BATCH_PARAM_COMMAND_COUNT,
  BATCH_PARAM_COMMANDS,
  BATCH_PARAM_CONTEXTS,
  BATCH_PARAM_ENTRY_MAX,
  BATCH_PARAM_GET_CAPACITY,
  BATCH_PARAM_GET_COMMANDS,
  BATCH_PARAM_GET_COUNT,
  BATCH_PARAM_GET_DONE,
  BATCH_PARAM_GET_FROM,
  BATCH_PARAM_KEY_MAX,
  BATCH_PARAM_KEY_TABLE,
  BATCH_PARAM_KEYS,
  BATCH_PARAM_KEYS_END,
  BATCH_PARAM_MODE,
  BATCH_PARAM_NOW_LOW,
  BATCH_PARAM_PREFIX,
  BATCH_PARAM_PREFIX_LENGTH,
  BATCH_PARAM_RESPONSE_CAPACITY,
  BATCH_PARAM_RESPONSE_COUNT,
  BATCH_PARAM_RESPONSES,
  BATCH_PARAM_REST_COMMANDS,
  BATCH_PARAM_REST_COUNT,
  BATCH_PARAM_SUBS,
  BATCH_PARAM_VALUE_TABLE,
  BATCH_PARAM_WRITE_CAPACITY,
  BATCH_PARAM_WRITE_COMMAND_COUNT,
  BATCH_PARAM_WRITE_COMMANDS,
  BATCH_PARAM_WRITE_COUNT,
  BATCH_PARAM_WRITES,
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
} from "../../../src/base/kernel/abi.js";
import type { LinearMemory } from "../../../src/base/kernel/arena.js";
import { byteAt, copyBytes, put, putByte, putU32Be, u32Be, use, word } from "./linear.js";

/** Length of the expiry time after a value. */
const TTL_BYTES: number = 8;
/** The byte that ends a value of API V2. PERSISTED: see src/format/codec/raw_value.ts. */
const V2_EXPIRES: number = 1;
const V2_DELETED: number = 2;

/** Whether the key at (ptr, length) sorts before the bound. */
function isBefore(ptr: number, length: number, bound: number, boundLength: number): boolean {
  const common = length < boundLength ? length : boundLength;
  for (let i: number = 0; i < common; i++) {
    const a: number = byteAt(ptr + i);
    const b: number = byteAt(bound + i);
    if (a !== b) return a < b;
  }
  return length < boundLength;
}

/** Whether the key has a valid length and is inside the region of the context. */
function isKeyHot(params: number, context: number, ptr: number, length: number): boolean {
  if (length === 0 || length > word(params + BATCH_PARAM_KEY_MAX)) return false;
  const startLength = word(context + BATCH_CONTEXT_START_LENGTH);
  if (startLength !== 0) {
    const start = word(context + BATCH_CONTEXT_START_PTR);
    if (isBefore(ptr, length, start, startLength)) return false;
  }
  const endLength = word(context + BATCH_CONTEXT_END_LENGTH);
  if (endLength === 0) return true;
  return isBefore(ptr, length, word(context + BATCH_CONTEXT_END_PTR), endLength);
}

/** Appends the engine key of a get; false when a table is full. */
function addGet(params: number, command: number, ptr: number, length: number): boolean {
  const count = word(params + BATCH_PARAM_GET_COUNT);
  const keys = word(params + BATCH_PARAM_KEYS);
  const prefixLength = word(params + BATCH_PARAM_PREFIX_LENGTH);
  const end = keys + prefixLength + length;
  if (count === word(params + BATCH_PARAM_GET_CAPACITY)) return false;
  if (end > word(params + BATCH_PARAM_KEYS_END)) return false;
  copyBytes(keys, word(params + BATCH_PARAM_PREFIX), prefixLength);
  copyBytes(keys + prefixLength, ptr, length);
  const row = word(params + BATCH_PARAM_KEY_TABLE) + count * SLICE_BYTES;
  put(row, keys);
  put(row + 4, prefixLength + length);
  put(word(params + BATCH_PARAM_GET_COMMANDS) + (count << 2), command);
  put(params + BATCH_PARAM_KEYS, end);
  put(params + BATCH_PARAM_GET_COUNT, count + 1);
  return true;
}

function u64At(at: number): bigint {
  return u64FromParts(word(at), word(at + 4));
}

/** Stores what follows the value of a write in the store's key mode; returns its length. */
function putSuffix(params: number, row: number, isPut: boolean, to: number): number {
  const mode = word(params + BATCH_PARAM_MODE);
  if (mode === BATCH_MODE_V1) return 0;
  const ttl = u64At(row + BATCH_COMMAND_TTL);
  const expiry = ttl === 0n ? 0n : ttl + u64At(params + BATCH_PARAM_NOW_LOW);
  putU32Be(to, u64High(expiry));
  putU32Be(to + 4, u64Low(expiry));
  if (mode === BATCH_MODE_V1TTL) return isPut ? TTL_BYTES : 0;
  if (ttl === 0n) {
    putByte(to, isPut ? 0 : V2_DELETED);
    return 1;
  }
  putByte(to + TTL_BYTES, V2_EXPIRES);
  return TTL_BYTES + 1;
}

/** Whether the store keeps the TTL of a write as it is. */
function isTtlValid(params: number, row: number): boolean {
  if (word(row + BATCH_COMMAND_TTL) === 0 && word(row + BATCH_COMMAND_TTL + 4) === 0) return true;
  if (word(params + BATCH_PARAM_MODE) === BATCH_MODE_V1) return false;
  return u64At(row + BATCH_COMMAND_TTL) + u64At(params + BATCH_PARAM_NOW_LOW) <= U64_MAX;
}

/** Appends a row for writeBatchBuild; false when the table is full. */
function addWrite(params: number, row: number, sub: number): boolean {
  const count = word(params + BATCH_PARAM_WRITE_COUNT);
  if (count === word(params + BATCH_PARAM_WRITE_CAPACITY)) return false;
  const write = word(params + BATCH_PARAM_WRITES) + count * WRITE_ROW_BYTES;
  const cmd = word(row + BATCH_COMMAND_CMD);
  const isPut = cmd === CMD_RAW_PUT || cmd === CMD_RAW_BATCH_PUT;
  // API V2 deletes by writing a version.
  const isKept = isPut || word(params + BATCH_PARAM_MODE) === BATCH_MODE_V2;
  put(write, isKept ? WRITE_BATCH_PUT : WRITE_BATCH_DELETE);
  const suffixLength = putSuffix(params, row, isPut, write + WRITE_ROW_SUFFIX);
  putByte(write + WRITE_ROW_SUFFIX_LENGTH, suffixLength);
  put(write + WRITE_ROW_KEY_PTR, word(sub));
  put(write + WRITE_ROW_KEY_LENGTH, word(sub + 4));
  put(write + WRITE_ROW_VALUE_PTR, word(sub + 8));
  put(write + WRITE_ROW_VALUE_LENGTH, word(sub + 12));
  put(params + BATCH_PARAM_WRITE_COUNT, count + 1);
  return true;
}

/** Plans all keys of a raw command, or none. */
function planKeys(params: number, index: number, row: number, isRead: boolean): boolean {
  const contexts = word(params + BATCH_PARAM_CONTEXTS);
  const context = contexts + word(row + BATCH_COMMAND_CONTEXT) * BATCH_CONTEXT_BYTES;
  if (word(context + BATCH_CONTEXT_VERDICT) !== BATCH_VERDICT_FAST) return false;
  if (!isTtlValid(params, row)) return false;
  const subCount = word(row + BATCH_COMMAND_SUB_COUNT);
  const subs = word(params + BATCH_PARAM_SUBS);
  // The fields of a command with one key serve as its sub row. A batch without keys has no key there.
  let sub = row + BATCH_COMMAND_KEY;
  if (subCount > 0) sub = subs + word(row + BATCH_COMMAND_SUB_FIRST) * BATCH_SUB_BYTES;
  const end = sub + (subCount > 0 ? subCount : 1) * BATCH_SUB_BYTES;
  const gets = word(params + BATCH_PARAM_GET_COUNT);
  const keys = word(params + BATCH_PARAM_KEYS);
  const writes = word(params + BATCH_PARAM_WRITE_COUNT);
  let bytes: number = 0;
  for (; sub < end; sub += BATCH_SUB_BYTES) {
    const key = word(sub);
    const length = word(sub + 4);
    if (!isKeyHot(params, context, key, length)) break;
    bytes += length + word(sub + 12);
    if (!isRead && bytes > word(params + BATCH_PARAM_ENTRY_MAX)) break;
    if (!(isRead ? addGet(params, index, key, length) : addWrite(params, row, sub))) break;
  }
  if (sub === end) return true;
  put(params + BATCH_PARAM_GET_COUNT, gets);
  put(params + BATCH_PARAM_KEYS, keys);
  put(params + BATCH_PARAM_WRITE_COUNT, writes);
  return false;
}

/** Appends a command index to a u32 list of the params. */
function append(params: number, list: number, counter: number, index: number): void {
  const count = word(params + counter);
  put(word(params + list) + (count << 2), index);
  put(params + counter, count + 1);
}

/**
 * Plans the raw commands of the table and returns their number. The lists of the params hold at most
 * one u32 for each command, so they are never full. KEYS moves to the end of the keys built.
 */
export function batchCommandsPlan(memory: LinearMemory, params: number): number {
  use(memory);
  const count = word(params + BATCH_PARAM_COMMAND_COUNT);
  let row = word(params + BATCH_PARAM_COMMANDS);
  put(params + BATCH_PARAM_GET_COUNT, 0);
  put(params + BATCH_PARAM_WRITE_COUNT, 0);
  put(params + BATCH_PARAM_WRITE_COMMAND_COUNT, 0);
  put(params + BATCH_PARAM_REST_COUNT, 0);
  for (let i: number = 0; i < count; i++, row += BATCH_COMMAND_BYTES) {
    const group = word(row + BATCH_COMMAND_GROUP);
    const isRead = group === BATCH_GROUP_RAW_READS;
    if (!(isRead || group === BATCH_GROUP_RAW_WRITES) || !planKeys(params, i, row, isRead)) {
      append(params, BATCH_PARAM_REST_COMMANDS, BATCH_PARAM_REST_COUNT, i);
    } else if (!isRead) {
      append(params, BATCH_PARAM_WRITE_COMMANDS, BATCH_PARAM_WRITE_COMMAND_COUNT, i);
    }
  }
  return count - word(params + BATCH_PARAM_REST_COUNT);
}

/** Whether the expiry time at `at` has come; V1TTL writes 0 for a value that never expires. */
function hasExpired(params: number, at: number): boolean {
  const expiry = u64FromParts(u32Be(at + 4), u32Be(at));
  if (expiry === 0n) return word(params + BATCH_PARAM_MODE) === BATCH_MODE_V2;
  return expiry <= u64At(params + BATCH_PARAM_NOW_LOW);
}

/**
 * Removes what the key mode has appended to a value; a deleted or expired value becomes absent. Returns
 * false if the value is damaged.
 */
function stripSuffix(params: number, value: number): boolean {
  const mode = word(params + BATCH_PARAM_MODE);
  const ptr = word(value);
  let length = word(value + 4);
  if (mode === BATCH_MODE_V1 || length === SLICE_ABSENT) return true;
  let flags = V2_EXPIRES;
  if (mode === BATCH_MODE_V2) {
    if (length === 0) return false;
    length--;
    flags = byteAt(ptr + length);
    if (flags > (V2_EXPIRES | V2_DELETED)) return false;
  }
  let isGone = (flags & V2_DELETED) !== 0;
  if ((flags & V2_EXPIRES) !== 0) {
    if (length < TTL_BYTES) return false;
    length -= TTL_BYTES;
    isGone = isGone || hasExpired(params, ptr + length);
  }
  put(value + 4, isGone ? SLICE_ABSENT : length);
  return true;
}

/** Writes the response row of the command whose gets are `[first, end)`. */
function respond(params: number, command: number, first: number, end: number): void {
  const count = word(params + BATCH_PARAM_RESPONSE_COUNT);
  const to = word(params + BATCH_PARAM_RESPONSES) + count * BATCH_RESPONSE_BYTES;
  const row = word(params + BATCH_PARAM_COMMANDS) + command * BATCH_COMMAND_BYTES;
  const cmd = word(row + BATCH_COMMAND_CMD);
  const value = word(params + BATCH_PARAM_VALUE_TABLE) + first * SLICE_BYTES;
  const length = word(value + 4);
  put(to + BATCH_RESPONSE_STREAM, word(row + BATCH_COMMAND_STREAM));
  put(to + BATCH_RESPONSE_ID_LOW, word(row + BATCH_COMMAND_ID_LOW));
  put(to + BATCH_RESPONSE_ID_HIGH, word(row + BATCH_COMMAND_ID_HIGH));
  put(to + BATCH_RESPONSE_CMD, cmd);
  if (cmd === CMD_RAW_BATCH_GET) {
    put(to + BATCH_RESPONSE_KIND, BATCH_KIND_PAIRS);
    put(to + BATCH_RESPONSE_PTR, first);
    put(to + BATCH_RESPONSE_LENGTH, end - first);
  } else {
    const absent = length === SLICE_ABSENT;
    put(to + BATCH_RESPONSE_KIND, absent ? BATCH_KIND_NOT_FOUND : BATCH_KIND_VALUE);
    put(to + BATCH_RESPONSE_PTR, word(value));
    put(to + BATCH_RESPONSE_LENGTH, absent ? 0 : length);
  }
  put(params + BATCH_PARAM_RESPONSE_COUNT, count + 1);
}

/**
 * Writes a response row for each command whose gets are all in `[GET_FROM, GET_DONE)`, or leaves
 * it to the slow path if a value is damaged. Returns the first get that was not used. Gets of a command
 * that is incomplete, or did not fit into the response table, are read again.
 */
export function batchCommandsCollect(memory: LinearMemory, params: number): number {
  use(memory);
  const done = word(params + BATCH_PARAM_GET_DONE);
  const total = word(params + BATCH_PARAM_GET_COUNT);
  const owners = word(params + BATCH_PARAM_GET_COMMANDS);
  const values = word(params + BATCH_PARAM_VALUE_TABLE);
  const capacity = word(params + BATCH_PARAM_RESPONSE_CAPACITY);
  let get = word(params + BATCH_PARAM_GET_FROM);
  while (get < done && word(params + BATCH_PARAM_RESPONSE_COUNT) < capacity) {
    const command = word(owners + (get << 2));
    let end = get + 1;
    while (end < total && word(owners + (end << 2)) === command) end++;
    if (end > done) break;
    let sound = true;
    for (let i = get; i < end; i++) {
      sound = stripSuffix(params, values + i * SLICE_BYTES) && sound;
    }
    if (sound) respond(params, command, get, end);
    else append(params, BATCH_PARAM_REST_COMMANDS, BATCH_PARAM_REST_COUNT, command);
    get = end;
  }
  return get;
}
