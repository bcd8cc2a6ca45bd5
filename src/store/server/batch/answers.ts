/**
 * The answers of a turn: rows for those that were computed since the last turn, then one set of
 * messages for each stream. Hot path.
 */
import { assert, EMPTY_BYTES, LIMITS, MIB, SpareBuffers, varintSize } from "../../../base/index.js";
import {
  BATCH_KIND_BYTES,
  BATCH_KIND_NONE,
  BATCH_OUT_BYTES,
  BATCH_PARAM_ENCODED,
  BATCH_PARAM_MESSAGE_BYTES,
  BATCH_PARAM_MESSAGE_MAX,
  BATCH_PARAM_RESPONSE_COUNT,
  BATCH_PARAM_STREAM_COUNT,
  BATCH_PARAM_TAIL,
  BATCH_PARAM_TAIL_LENGTH,
  BATCH_RESPONSE_BYTES,
  BATCH_RESPONSE_CMD,
  BATCH_RESPONSE_ID_HIGH,
  BATCH_RESPONSE_ID_LOW,
  BATCH_RESPONSE_KIND,
  BATCH_RESPONSE_LENGTH,
  BATCH_RESPONSE_PTR,
  BATCH_RESPONSE_STREAM,
  batchCommandsEncode,
} from "../../../base/kernel/index.js";
import { fromBigInt, tikvpb, WireWriter } from "../../../format/pb/index.js";
import type { TurnDeps } from "./deps.js";
import type { BatchStream, Completion, Origin } from "./stream.js";
import type { TurnTables } from "./tables.js";

/** Bytes of a message: it ends with the response that reaches this size. */
const MESSAGE_BYTES = MIB;
/** Bytes above which an answer is not copied into the arena but becomes a message of its own. */
const COMPLETION_INLINE_MAX = 256 * 1024;
/** For such messages; a stream copies what it sends. */
const SPARES = new SpareBuffers(16 * MIB);

/** Tag of BatchCommandsResponse.responses. */
const TAG_RESPONSES = 0x0a;
/** Wire type of fields with a length. */
const WIRE_BYTES = 2;

/** Adds a response row for each waiting answer. What does not fit stays in its stream's queue. */
export function addCompletions(deps: TurnDeps, tables: TurnTables): void {
  prepareMessages(deps, tables);
  for (const [index, stream] of tables.streams.entries()) {
    const { completions } = stream;
    if (completions.length === 0) continue;
    const taken = completions.findIndex((each) => !addCompletion(deps, tables, index, each));
    stream.takeCompletions(taken < 0 ? completions.length : taken);
  }
}

/** Encodes and sends all response rows. */
export function sendResponses(deps: TurnDeps, tables: TurnTables): void {
  const { outFrames, params } = tables.layout;
  const count = tables.get(BATCH_PARAM_RESPONSE_COUNT);
  tables.set(BATCH_PARAM_ENCODED, 0);
  while (tables.get(BATCH_PARAM_ENCODED) < count) {
    const messages = batchCommandsEncode(deps.kernels, params);
    assert(messages > 0, "the output is larger than any message");
    for (let i = 0; i < messages; i++) {
      const row = outFrames + i * BATCH_OUT_BYTES;
      const stream = tables.streams[tables.word(row)] as BatchStream;
      const view = Buffer.from(tables.arena.u8.buffer, tables.word(row + 4), tables.word(row + 8));
      send(deps, stream, view, tables.word(row + 12));
    }
  }
  tables.set(BATCH_PARAM_RESPONSE_COUNT, 0);
}

function prepareMessages({ health, slowPath }: TurnDeps, tables: TurnTables): void {
  const { arena } = tables;
  tables.set(BATCH_PARAM_STREAM_COUNT, tables.streams.length);
  tables.set(BATCH_PARAM_MESSAGE_MAX, LIMITS.batchCommandsResponsesMax);
  tables.set(BATCH_PARAM_MESSAGE_BYTES, MESSAGE_BYTES);
  const tail = health.feedbackTail(slowPath.feedbackWanted);
  slowPath.feedbackWanted = false;
  if (tail === undefined) return;
  const at = arena.input.reserve(tail.length);
  assert(at !== 0, "the input has room for a health feedback");
  arena.u8.set(tail, at);
  tables.set(BATCH_PARAM_TAIL, at);
  tables.set(BATCH_PARAM_TAIL_LENGTH, tail.length);
}

/** Returns false when there is no room. `streamIndex` is that of the answer's stream in this turn. */
function addCompletion(
  deps: TurnDeps,
  tables: TurnTables,
  streamIndex: number,
  { origin, body, value }: Completion,
): boolean {
  const { stream } = origin;
  if (stream.isClosed) {
    deps.counters.inflight--;
    stream.drop(1);
    return true;
  }
  if (body !== undefined && (value !== undefined || body.length > COMPLETION_INLINE_MAX)) {
    const message = encodeAlone(origin, body, value);
    send(deps, stream, message, 1);
    SPARES.giveBack(message);
    return true;
  }
  const { input, u32, u8 } = tables.arena;
  const count = tables.get(BATCH_PARAM_RESPONSE_COUNT);
  const length = body?.length ?? 0;
  const ptr = input.reserve(length, 1);
  if (ptr === 0 || count === tables.sizes.commands) return false;
  if (body !== undefined && length > 0) u8.set(body, ptr);
  const at = (tables.layout.responses + count * BATCH_RESPONSE_BYTES) >>> 2;
  u32[at + (BATCH_RESPONSE_STREAM >>> 2)] = streamIndex;
  u32[at + (BATCH_RESPONSE_ID_LOW >>> 2)] = origin.idLow;
  u32[at + (BATCH_RESPONSE_ID_HIGH >>> 2)] = origin.idHigh;
  u32[at + (BATCH_RESPONSE_CMD >>> 2)] = origin.cmd;
  u32[at + (BATCH_RESPONSE_KIND >>> 2)] = body === undefined ? BATCH_KIND_NONE : BATCH_KIND_BYTES;
  u32[at + (BATCH_RESPONSE_PTR >>> 2)] = ptr;
  u32[at + (BATCH_RESPONSE_LENGTH >>> 2)] = length;
  tables.set(BATCH_PARAM_RESPONSE_COUNT, count + 1);
  return true;
}

function send({ counters }: TurnDeps, stream: BatchStream, message: Buffer, responses: number): void {
  counters.inflight -= responses;
  counters.responses += responses;
  counters.messages++;
  stream.send(message, responses);
}

export function requestIdOf({ idHigh, idLow }: Pick<Origin, "idHigh" | "idLow">): ReturnType<typeof fromBigInt> {
  return fromBigInt((BigInt(idHigh) << 32n) | BigInt(idLow));
}

/** Returns a BatchCommandsResponse with one answer, in a buffer of SPARES. */
function encodeAlone(origin: Origin, body: Uint8Array, value = EMPTY_BYTES): Buffer {
  const bodyBytes = body.length + value.length;
  const tag = (origin.cmd << 3) | WIRE_BYTES;
  const headBytes = varintSize(tag) + varintSize(bodyBytes);
  const responseBytes = headBytes + bodyBytes;
  const requestIds = [requestIdOf(origin)];
  const tail = tikvpb.BatchCommandsResponse.encode({ requestIds }).finish();
  const length = 1 + varintSize(responseBytes) + responseBytes + tail.length;
  const message = Buffer.from(SPARES.take(length).buffer, 0, length);
  const out = new WireWriter(message);
  out.open(TAG_RESPONSES, responseBytes);
  out.varint(tag);
  out.varint(bodyBytes);
  out.copy(body, 0, body.length);
  out.copy(value, 0, value.length);
  out.copy(tail, 0, tail.length);
  out.finish();
  return message;
}
