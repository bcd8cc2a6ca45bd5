/**
 * Encoding and decoding of frames of Raft messages between stores, including all copies. The
 * messages are appends, each of another region, and heartbeat answers. An append has one entry of 256
 * bytes unless its kind says otherwise; kernels handle entries of up to 2 KiB. An item is a frame.
 * `store` is the codec that stores use; `protobufjs` is its specification:
 * protobufjs' static code and the mapping to a store's values.
 */
import { concatBytes, utf8 } from "../../src/base/index.js";
import { loadKernels } from "../../src/base/kernel/index.js";
import { tikvpb } from "../../src/format/pb/index.js";
import { type DecodedFrame, MessageCodec, type RaftMessage } from "../../src/store/raftstore/index.js";
import { appendTo, showMessage } from "../../test/support/raft/messages.js";
import { decodeFramePlain, raftMessageToWire } from "../../test/support/raft/wire.js";
import { type BenchContext, measureSync, type Report, type SyncCase } from "../harness.js";

const SIZES = [1, 16, 64];
const LIMITS = { messagesMax: 256, bytesMax: 10 << 20 };
const MEMORY_BYTES = 16 << 20;
const ENTRY_BYTES = 256;

interface Codec {
  encode(messages: readonly RaftMessage[]): Uint8Array[];
  decode(frames: readonly Uint8Array[]): readonly DecodedFrame[];
}

const PROTOBUFJS: Codec = {
  encode: (messages) => [tikvpb.BatchRaftMessage.encode({ msgs: messages.map(raftMessageToWire) }).finish()],
  decode: (frames) => frames.map(decodeFramePlain),
};

function ownCodec(): Codec {
  const codec = new MessageCodec(loadKernels({ memoryBytes: MEMORY_BYTES }));
  return {
    encode(messages) {
      const targets = messages.map(() => 0);
      return codec.encodeFrames(messages, targets, 1, LIMITS).map(({ bytes }) => bytes);
    },
    decode: (frames) => codec.decodeFrames(frames),
  };
}

/** Returns an answer to a heartbeat, the smallest message. */
function answerOf(region: number): RaftMessage {
  const message = appendTo(region, 1_000_000, 0, 0);
  if (message.message === undefined) return message;
  return { ...message, message: { ...message.message, type: 9, logTerm: 0, index: 0 } };
}

const KINDS = {
  append: (region: number): RaftMessage => appendTo(region, 1_000_000, 1, ENTRY_BYTES),
  "append, 16 entries": (region: number): RaftMessage => appendTo(region, 1_000_000, 16, ENTRY_BYTES),
  "append, 2 kB": (region: number): RaftMessage => appendTo(region, 1_000_000, 1, 2000),
  "append, 16 kB": (region: number): RaftMessage => appendTo(region, 1_000_000, 1, 16_000),
  heartbeat: answerOf,
} as const;

function* cases(): Generator<SyncCase> {
  const codecs: [string, Codec][] = [
    ["protobufjs", PROTOBUFJS],
    ["store", ownCodec()],
  ];
  for (const [kind, make] of Object.entries(KINDS)) {
    for (const count of SIZES) {
      const messages = Array.from({ length: count }, (_, i) => make(1000 + 4 * i));
      const params = { kind, messages: count };
      for (const [series, codec] of codecs) {
        let encoded: readonly Uint8Array[] = [];
        yield {
          name: "raft frame encode",
          params,
          series,
          items: 1,
          call: () => {
            encoded = codec.encode(messages);
          },
          result: () => concatBytes(...encoded),
        };
      }
      const frames = PROTOBUFJS.encode(messages);
      for (const [series, codec] of codecs) {
        let decoded: readonly DecodedFrame[] = [];
        yield {
          name: "raft frame decode",
          params,
          series,
          items: 1,
          call: () => {
            decoded = codec.decode(frames);
          },
          result: () => utf8(showMessage(decoded)),
        };
      }
    }
  }
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  return measureSync(context, cases());
}
