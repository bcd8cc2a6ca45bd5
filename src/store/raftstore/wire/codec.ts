/**
 * Encodes and decodes Raft messages, single (raft_serverpb.RaftMessage) or in frames
 * (tikvpb.BatchRaftMessage), by one handwritten codec. The ready kernel groups the messages of a
 * round by target, and the raft_entry kernels encode and decode their entries (entries.ts). Each
 * frame is written in one pass.
 *
 * Not here: connections and queues (server/raft/client.ts), what a store does with a message. The
 * specification is test/support/raft/wire.ts, which uses protobufjs.
 */
import { assert, KIB, MIB, SpareBuffers, varintSize } from "../../../base/index.js";
import { type Kernels, readyGroup } from "../../../base/kernel/index.js";
import { MalformedWire, WireReader, WireWriter } from "../../../format/pb/index.js";
import type { Entry } from "../../raft/index.js";
import { ByteSlabs, MessageReader } from "./decode.js";
import { type SizedMessage, sized, writeMessage } from "./encode.js";
import { type DecodeProblem, decodeEntries, encodeEntryLists } from "./entries.js";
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

/** A frame's messages in order, with "refused" in place of each refused one. */
export type DecodedFrame = readonly (RaftMessage | "refused")[] | "malformed";

/** Most messages in an accepted frame: the maximum of server.raft-msg-max-batch-size. */
const FRAME_MESSAGES_MAX = 100_000;
/** Most messages that one kernel call groups; bounds the size of its tables. */
const GROUP_MAX = 4096;
/** Tag of BatchRaftMessage.msgs. */
const MSGS = 0x0a;
/** Frames from this size on are written into buffers that `recycle` has got. */
const RECYCLED_MIN_BYTES = 16 * KIB;
const SPARE_BYTES_MAX = 16 * MIB;
const NO_ENTRIES: readonly Entry[] = [];

/** Returns the bytes of one raft_serverpb.RaftMessage. */
export function encodeRaftMessage(original: RaftMessage): Uint8Array {
  const message = sized(original);
  const out = new WireWriter(new Uint8Array(message.whole));
  writeMessage(out, message);
  return out.finish();
}

/** Decodes a raft_serverpb.RaftMessage. Byte fields of the result are copies. */
export function decodeRaftMessage(bytes: Uint8Array): RaftMessage | DecodeProblem {
  const reader = new MessageReader(bytes, new WireReader(bytes), new ByteSlabs(0));
  const decoded = parsed(() => withEntries([reader.message()], reader, undefined));
  return decoded === "malformed" ? decoded : (decoded[0] as RaftMessage | "refused");
}

/**
 * Decodes the entries of the messages that `reader` has read. A malformed entry makes the whole frame
 * malformed; one that cannot be represented has only its message refused.
 */
function withEntries(
  messages: readonly (RaftMessage | "refused")[],
  reader: MessageReader,
  kernels: Kernels | undefined,
): DecodedFrame {
  if (reader.entries.length === 0) return messages;
  const bad = decodeEntries(kernels, reader.entries);
  if (bad.length === 0) return messages;
  if (bad.some(({ problem }) => problem === "malformed")) return "malformed";
  const incomplete = new Set<readonly Entry[] | undefined>(bad.map(({ list }) => list));
  return messages.map((message) =>
    message === "refused" || incomplete.has(message.message?.entries) ? "refused" : message,
  );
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
  private readonly spares = new SpareBuffers(SPARE_BYTES_MAX);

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
    const { arena } = this.kernels;
    for (let from = 0; from < messages.length; from += GROUP_MAX) {
      const part = messages.length > GROUP_MAX ? messages.slice(from, from + GROUP_MAX) : messages;
      arena.enter();
      try {
        const { offsets, order } = this.group(targets, from, part.length, targetCount);
        const lists = part.map(({ message }) => message?.entries ?? NO_ENTRIES);
        const entries = encodeEntryLists(this.kernels, lists);
        for (let target = 0; target < targetCount; target++) {
          const places = arena.u32.subarray(
            order + (arena.u32[offsets + target] as number),
            order + (arena.u32[offsets + target + 1] as number),
          );
          if (places.length === 0) continue;
          cut(places, part, entries, limits, (sizedMessages, bytes) => {
            frames.push(this.frameOf(target, sizedMessages, bytes));
          });
        }
      } finally {
        arena.leave();
      }
    }
    return frames;
  }

  /** Takes back a frame whose bytes nobody reads any more. */
  recycle({ bytes }: Frame): void {
    if (bytes.length >= RECYCLED_MIN_BYTES) this.spares.giveBack(bytes);
  }

  /**
   * Decodes the messages of each frame. Their byte fields are copies. With `ownsFrames`, nobody changes
   * the frames afterwards, and those of long messages may be views.
   */
  decodeFrames(frames: readonly Uint8Array[], ownsFrames = false): DecodedFrame[] {
    return frames.map((frame) => parsed(() => this.decode(frame, ownsFrames)));
  }

  /**
   * Groups the messages `[from, from + count)` by target, in the arena's current scope. Returns two
   * tables, as indexes into `arena.u32`: `order` has the messages' positions relative to `from`, and
   * those for target t are in its rows `[offsets[t], offsets[t + 1])`.
   */
  private group(
    targets: readonly number[],
    from: number,
    count: number,
    targetCount: number,
  ): { readonly offsets: number; readonly order: number } {
    const { scratch, u32 } = this.kernels.arena;
    const table = scratch.reserve(4 * count, 4);
    const offsets = scratch.reserve(4 * (targetCount + 1), 4);
    const order = scratch.reserve(4 * count, 4);
    assert(table !== 0 && offsets !== 0 && order !== 0, "the tables of a group fit an arena");
    for (let i = 0; i < count; i++) u32[(table >>> 2) + i] = targets[from + i] as number;
    const grouped = readyGroup(this.kernels, table, count, targetCount, offsets, order);
    assert(grouped === count, "every target is below their number");
    return { offsets: offsets >>> 2, order: order >>> 2 };
  }

  /** Encodes one frame, whose size is `bytes`. */
  private frameOf(target: number, messages: readonly SizedMessage[], bytes: number): Frame {
    const isShort = bytes < RECYCLED_MIN_BYTES;
    const out = new WireWriter(isShort ? new Uint8Array(bytes) : this.spares.take(bytes).subarray(0, bytes));
    for (const message of messages) {
      out.open(MSGS, message.whole);
      writeMessage(out, message);
    }
    return { target, bytes: out.finish(), messages: messages.map(({ message }) => message) };
  }

  private decode(frame: Uint8Array, ownsFrame: boolean): DecodedFrame {
    const reader = new WireReader(frame);
    const messages = new MessageReader(frame, reader, this.slabs, ownsFrame);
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
    return withEntries(decoded, messages, this.kernels);
  }
}

/**
 * Splits the messages of one target into frames. `places` are their positions in `all` and in
 * `encodedEntries`.
 */
function cut(
  places: Uint32Array,
  all: readonly RaftMessage[],
  encodedEntries: readonly (Uint8Array | undefined)[],
  limits: FrameLimits,
  onFrame: (messages: readonly SizedMessage[], bytes: number) => void,
): void {
  let messages: SizedMessage[] = [];
  let bytes = 0;
  for (let i = 0; i < places.length; i++) {
    const place = places[i] as number;
    const message = sized(all[place] as RaftMessage, encodedEntries[place]);
    const field = 1 + varintSize(message.whole) + message.whole;
    const isFull = messages.length === limits.messagesMax || bytes + field > limits.bytesMax;
    if (isFull && messages.length > 0) {
      onFrame(messages, bytes);
      messages = [];
      bytes = 0;
    }
    messages.push(message);
    bytes += field;
  }
  onFrame(messages, bytes);
}
