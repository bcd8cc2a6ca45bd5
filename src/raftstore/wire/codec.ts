/**
 * Encodes and decodes Raft messages, single (raft_serverpb.RaftMessage) or in frames
 * (tikvpb.BatchRaftMessage), by one handwritten codec. The ready kernel groups the messages of a
 * round by target; each frame is written in one pass into an array of its exact size.
 *
 * Not here: connections and queues (server/raft/client.ts), what a store does with a message. The
 * specification is test/support/raft/wire.ts, which uses protobufjs.
 */
import { assert } from "../../base/index.js";
import { type Kernels, readyGroup } from "../../kernel/index.js";
import { MalformedWire, varintSize, WireReader, WireWriter } from "../../pb/index.js";
import { ByteSlabs, MessageReader } from "./decode.js";
import { type MessageSize, messageSize, regionOf, writeMessage } from "./encode.js";
import type { RaftMessage } from "./message.js";

/** Bounds of one frame. A message larger than `bytesMax` gets a frame of its own. */
export interface FrameLimits {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/** An encoded frame: messages to one target, in their original order. */
export interface Frame {
  readonly target: number;
  readonly bytes: Uint8Array;
  readonly messages: readonly RaftMessage[];
}

/**
 * "malformed": not valid protobuf. "refused": a valid message with values that cannot be
 * represented, or without content.
 */
export type DecodeProblem = "malformed" | "refused";

/** A frame's messages in order, with "refused" in place of each refused one. */
export type DecodedFrame = readonly (RaftMessage | "refused")[] | "malformed";

/** Most messages in an accepted frame: the maximum of server.raft-msg-max-batch-size. */
const FRAME_MESSAGES_MAX = 100_000;
/** Most messages that one kernel call groups; bounds the size of its tables. */
const GROUP_MAX = 4096;
/** Tag of BatchRaftMessage.msgs. */
const MSGS = 0x0a;

/** Returns the bytes of one raft_serverpb.RaftMessage. */
export function encodeRaftMessage(original: RaftMessage): Uint8Array {
  const message = regionOf(original);
  const { whole, inner } = messageSize(message);
  const out = new WireWriter(new Uint8Array(whole));
  writeMessage(out, message, inner);
  return out.finish();
}

/** Decodes a raft_serverpb.RaftMessage. Byte fields of the result are copies. */
export function decodeRaftMessage(bytes: Uint8Array): RaftMessage | DecodeProblem {
  return parsed(() => new MessageReader(bytes, new WireReader(bytes), new ByteSlabs(0)).message());
}

function parsed<T>(read: () => T): T | "malformed" {
  try {
    return read();
  } catch (error) {
    if (error instanceof MalformedWire) return "malformed";
    throw error;
  }
}

/** Encodes and decodes frames. Must not be called while the thread's arena is in use. */
export class MessageCodec {
  private readonly slabs = new ByteSlabs();

  constructor(private readonly kernels: Kernels) {}

  /**
   * Encodes `messages` into frames; `targets` has the target of each, a number below `targetCount`.
   * Messages to one target keep their order.
   */
  encodeFrames(
    messages: readonly RaftMessage[],
    targets: readonly number[],
    targetCount: number,
    limits: FrameLimits,
  ): Frame[] {
    assert(messages.length === targets.length, "each message has a target");
    const frames: Frame[] = [];
    for (let from = 0; from < messages.length; from += GROUP_MAX) {
      const count = Math.min(messages.length - from, GROUP_MAX);
      const { offsets, order } = this.group(targets, from, count, targetCount);
      for (let target = 0; target < targetCount; target++) {
        const places = order.subarray(offsets[target], offsets[target + 1]);
        if (places.length > 0) cut(frames, target, places, messages, from, limits);
      }
    }
    return frames;
  }

  /** Decodes the messages of each frame. Their byte fields are copies. */
  decodeFrames(frames: readonly Uint8Array[]): DecodedFrame[] {
    return frames.map((frame) => parsed(() => this.decode(frame)));
  }

  /**
   * Groups the messages `[from, from + count)` by target. `order` has their positions relative to
   * `from`; those for target t are in `[offsets[t], offsets[t + 1])`.
   */
  private group(
    targets: readonly number[],
    from: number,
    count: number,
    targetCount: number,
  ): { readonly offsets: Uint32Array; readonly order: Uint32Array } {
    const { arena } = this.kernels;
    const { scratch, u32 } = arena;
    arena.enter();
    try {
      const table = scratch.reserve(4 * count, 4);
      const offsets = scratch.reserve(4 * (targetCount + 1), 4);
      const order = scratch.reserve(4 * count, 4);
      assert(table !== 0 && offsets !== 0 && order !== 0, "the tables of a group fit an arena");
      for (let i = 0; i < count; i++) u32[(table >>> 2) + i] = targets[from + i] as number;
      const grouped = readyGroup(this.kernels, table, count, targetCount, offsets, order);
      assert(grouped === count, "every target is below their number");
      return {
        offsets: u32.slice(offsets >>> 2, (offsets >>> 2) + targetCount + 1),
        order: u32.slice(order >>> 2, (order >>> 2) + count),
      };
    } finally {
      arena.leave();
    }
  }

  private decode(frame: Uint8Array): (RaftMessage | "refused")[] {
    const reader = new WireReader(frame);
    const messages = new MessageReader(frame, reader, this.slabs);
    const decoded: (RaftMessage | "refused")[] = [];
    while (reader.more) {
      const tag = reader.tag();
      if (tag !== MSGS) {
        reader.skip(tag);
        continue;
      }
      if (decoded.length === FRAME_MESSAGES_MAX) throw new MalformedWire();
      const { end } = reader;
      reader.end = reader.inner();
      decoded.push(messages.message());
      reader.end = end;
    }
    return decoded;
  }
}

/**
 * Splits the messages of one target into frames. `places` are their positions relative to `from`.
 */
function cut(
  frames: Frame[],
  target: number,
  places: Uint32Array,
  all: readonly RaftMessage[],
  from: number,
  limits: FrameLimits,
): void {
  let messages: RaftMessage[] = [];
  let sizes: MessageSize[] = [];
  let bytes = 0;
  for (let i = 0; i < places.length; i++) {
    const message = regionOf(all[from + (places[i] as number)] as RaftMessage);
    const size = messageSize(message);
    const field = 1 + varintSize(size.whole) + size.whole;
    const isFull = messages.length === limits.messagesMax || bytes + field > limits.bytesMax;
    if (isFull && messages.length > 0) {
      frames.push({ target, bytes: frameOf(messages, sizes, bytes), messages });
      messages = [];
      sizes = [];
      bytes = 0;
    }
    messages.push(message);
    sizes.push(size);
    bytes += field;
  }
  frames.push({ target, bytes: frameOf(messages, sizes, bytes), messages });
}

/** Encodes one frame, whose size is `bytes`. */
function frameOf(
  messages: readonly RaftMessage[],
  sizes: readonly MessageSize[],
  bytes: number,
): Uint8Array {
  const out = new WireWriter(new Uint8Array(bytes));
  for (let i = 0; i < messages.length; i++) {
    const { whole, inner } = sizes[i] as MessageSize;
    out.open(MSGS, whole);
    writeMessage(out, messages[i] as RaftMessage, inner);
  }
  return out.finish();
}
