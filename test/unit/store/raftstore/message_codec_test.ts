/** Raft messages and frames against protobufjs, in both directions. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../../src/base/index.js";
import { loadKernels, PAGE_BYTES } from "../../../../src/base/kernel/index.js";
import { fromBigInt, raft_serverpb, tikvpb } from "../../../../src/format/pb/index.js";
import type { Entry, Message } from "../../../../src/store/raft/index.js";
import type { Frame, RaftMessage } from "../../../../src/store/raftstore/index.js";
import { decodeRaftMessage, encodeRaftMessage, MessageCodec } from "../../../../src/store/raftstore/wire/codec.js";
import { decodeEntries } from "../../../../src/store/raftstore/wire/entries.js";
import { encodeEntryForTest } from "../../../support/raft/entries.js";
import { appendTo, raftMessageArbitrary, showMessage } from "../../../support/raft/messages.js";
import { decodeFramePlain, raftMessageToWire } from "../../../support/raft/wire.js";
import { seedOf } from "../../../support/seeds.js";

const SEED = seedOf(20_240_901);
const KERNELS = loadKernels({ memoryBytes: 16 * PAGE_BYTES, poison: true });
const CODEC = new MessageCodec(KERNELS);
const LIMITS = { messagesMax: 256, bytesMax: 1 << 20 };

function framePlain(messages: readonly RaftMessage[]): Uint8Array {
  return tikvpb.BatchRaftMessage.encode({ msgs: messages.map(raftMessageToWire) }).finish();
}

/** Frames to one target. */
function framesOf(messages: readonly RaftMessage[], limits = LIMITS): Frame[] {
  const targets = messages.map(() => 0);
  return CODEC.encodeFrames(messages, targets, 1, limits);
}

function again(frames: readonly Frame[]): string {
  return showMessage(CODEC.decodeFrames(frames.map(({ bytes }) => bytes)).flat());
}

const framesArbitrary = fc.array(fc.record({ message: raftMessageArbitrary, target: fc.nat(3) }), {
  maxLength: 12,
});

test("frames are protobufjs' bytes, target by target, in order", async () => {
  await fc.assert(
    fc.property(framesArbitrary, (items) => {
      const messages = items.map((item) => item.message);
      const targets = items.map((item) => item.target);
      const want = [0, 1, 2, 3]
        .map((target) => messages.filter((_, i) => targets[i] === target))
        .filter((group) => group.length > 0)
        .map((group) => toHex(framePlain(group)));
      const frames = CODEC.encodeFrames(messages, targets, 4, LIMITS);
      assert.equal(
        frames.map(({ bytes }) => toHex(bytes)),
        want,
      );
    }),
    { seed: SEED, numRuns: 200 },
  );
});

test("frames of protobufjs decode to the messages that went in", async () => {
  await fc.assert(
    fc.property(fc.array(fc.array(raftMessageArbitrary, { maxLength: 6 }), { maxLength: 4 }), (all) => {
      const frames = all.map(framePlain);
      assert.is(showMessage(CODEC.decodeFrames(frames)), showMessage(all));
      assert.is(showMessage(frames.map(decodeFramePlain)), showMessage(all));
    }),
    { seed: SEED, numRuns: 150 },
  );
});

test("one message is protobufjs' bytes, and comes back", async () => {
  await fc.assert(
    fc.property(raftMessageArbitrary, (message) => {
      const bytes = encodeRaftMessage(message);
      const want = raft_serverpb.RaftMessage.encode(raftMessageToWire(message)).finish();
      assert.is(toHex(bytes), toHex(want));
      assert.is(showMessage(decodeRaftMessage(bytes)), showMessage(message));
    }),
    { seed: SEED, numRuns: 200 },
  );
});

/** Damages bytes as `edits` say: overwrite, cut or insert. */
function damage(source: Uint8Array, edits: readonly (readonly [number, number, number])[]): Uint8Array {
  let out = [...source];
  for (const [kind, at, value] of edits) {
    const place = out.length === 0 ? 0 : at % out.length;
    if (kind === 0) out[place] = value;
    else if (kind === 1) out = out.slice(0, place);
    else out.splice(place, 0, value);
  }
  return Uint8Array.from(out);
}

test("damaged frames: refused, or what protobufjs makes of them; never a crash", async () => {
  const edits = fc.array(fc.tuple(fc.nat(2), fc.nat(5000), fc.nat(255)), {
    minLength: 1,
    maxLength: 4,
  });
  let malformed = 0;
  let accepted = 0;
  let stricter = 0;
  await fc.assert(
    fc.property(fc.array(raftMessageArbitrary, { minLength: 1, maxLength: 3 }), edits, (all, how) => {
      const frame = damage(framePlain(all), how);
      const good = framePlain(all);
      const plain = showMessage(decodeFramePlain(frame));
      const [before, hit, after] = CODEC.decodeFrames([good, frame, good]).map(showMessage);
      assert.is(before, showMessage(all), "the frame before");
      assert.is(after, showMessage(all), "the frame after");
      // Stricter than protobufjs where the same field comes twice.
      if (hit !== plain) assert.is(hit, '"malformed"', toHex(frame));
      if (hit !== plain) stricter++;
      if (hit === '"malformed"') malformed++;
      else accepted++;
    }),
    { seed: SEED, numRuns: 600 },
  );
  assert.ok(stricter < 10, `${stricter} stricter than protobufjs`);
  assert.ok(malformed > 100 && accepted > 50, `${malformed} malformed, ${accepted} accepted`);
});

test("random bytes never crash", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
      CODEC.decodeFrames([bytes]);
      decodeRaftMessage(bytes);
    }),
    { seed: SEED, numRuns: 2000 },
  );
});

test("frames are cut at the number of messages and at the bytes", () => {
  const messages = Array.from({ length: 10 }, (_, i) => appendTo(1, 6 + i, 1, 100));
  const frameBytes = framePlain([messages[0] as RaftMessage]).length;
  const counts = (frames: readonly Frame[]) => frames.map((frame) => frame.messages.length);
  const byCount = framesOf(messages, { messagesMax: 4, bytesMax: 1 << 20 });
  assert.equal(counts(byCount), [4, 4, 2]);
  const byBytes = framesOf(messages, { messagesMax: 99, bytesMax: 3 * frameBytes });
  assert.equal(counts(byBytes), [3, 3, 3, 1]);
  const tiny = framesOf(messages, { messagesMax: 99, bytesMax: 1 });
  assert.is(tiny.length, 10, "a message above the bound has a frame for itself");
  for (const frames of [byCount, byBytes, tiny]) assert.is(again(frames), showMessage(messages));
});

test("messages may be larger than the arena, and more than one call groups", () => {
  const large = [10, 1_100_000, 10].map((size, i) => appendTo(1, 6 + i, 1, size));
  assert.ok(again(framesOf(large)) === showMessage(large));
  const many = Array.from({ length: 10_000 }, (_, i) => appendTo(1 + (i % 7), i, 0, 0));
  const targets = many.map((_, i) => i % 3);
  const before = KERNELS.calls.readyGroup;
  const frames = CODEC.encodeFrames(many, targets, 3, LIMITS);
  assert.is(KERNELS.calls.readyGroup - before, 3);
  for (const target of [0, 1, 2]) {
    const own = frames.filter((frame) => frame.target === target);
    const decoded = CODEC.decodeFrames(own.map(({ bytes }) => bytes)).flat();
    const indexes = decoded.map((message) => (message as RaftMessage).message?.index);
    const want = many.filter((_, i) => targets[i] === target).map(({ message }) => message?.index);
    assert.equal(indexes, want, `target ${target}`);
  }
});

test("entries of any size and number give protobufjs' bytes, and come back", async () => {
  const shape = fc.oneof(
    fc.tuple(fc.nat(3), fc.constantFrom(0, 1, 120, 2030, 2048, 2049, 5000, 300_000)),
    fc.tuple(fc.constantFrom(150, 6000), fc.constantFrom(0, 20)),
    fc.tuple(fc.constant(200), fc.constant(1500)),
  );
  await fc.assert(
    fc.property(fc.array(fc.tuple(shape, fc.boolean()), { maxLength: 5 }), (shapes) => {
      const messages = shapes.flatMap(([[count, bytes], isTwice], i) => {
        const message = appendTo(1 + i, 6, count, bytes);
        return isTwice ? [message, message] : [message];
      });
      const frames = framesOf(messages, { ...LIMITS, bytesMax: 1 << 30 }).map(({ bytes }) => bytes);
      const want = framePlain(messages);
      assert.ok(Buffer.concat(frames).equals(want), "encoded");
      const decoded = CODEC.decodeFrames(frames).flat() as RaftMessage[];
      assert.ok(Buffer.from(framePlain(decoded)).equals(want), "decoded");
      const shifted = frames.map((frame) => Buffer.concat([Buffer.alloc(5), frame]).subarray(5));
      const inPlace = CODEC.decodeFrames(shifted, true).flat() as RaftMessage[];
      assert.ok(Buffer.from(framePlain(inPlace)).equals(want), "decoded in place");
    }),
    { seed: SEED, numRuns: 25 },
  );
});

test("only a large part of a frame that the decoder owns is not copied", () => {
  const frame = framePlain([appendTo(1, 6, 1, 300_000), appendTo(2, 6, 1, 5000)]);
  const areViews = (ownsFrames: boolean): boolean[] =>
    (CODEC.decodeFrames([frame], ownsFrames).flat() as RaftMessage[]).map(
      ({ message }) => message?.entries[0]?.data.buffer === frame.buffer,
    );
  assert.equal(areViews(true), [true, false]);
  assert.equal(areViews(false), [false, false]);
});

test("the entries of a round take one call of the kernel, and those of a frame another", () => {
  const messages = Array.from({ length: 40 }, (_, i) => appendTo(1 + i, 6, i % 4, 200));
  const { raftEntryDecode, raftEntryEncode } = KERNELS.calls;
  assert.is(again(framesOf(messages)), showMessage(messages));
  assert.is(KERNELS.calls.raftEntryEncode - raftEntryEncode, 1);
  assert.is(KERNELS.calls.raftEntryDecode - raftEntryDecode, 1);
});

test("the kernel and JavaScript make the same of damaged entries", async () => {
  const edits = fc.array(fc.tuple(fc.nat(2), fc.nat(5000), fc.nat(255)), { maxLength: 2 });
  const { entries } = appendTo(1, 2 ** 52, 6, 3).message as Message;
  const problems = new Set<string>();
  await fc.assert(
    fc.property(fc.array(edits, { minLength: 6, maxLength: 6 }), (all) => {
      const sources = entries.map((entry, i) => damage(encodeEntryForTest(entry), all[i] ?? []));
      const [byKernel, byJavaScript] = [KERNELS, undefined].map((kernels) => {
        const list: Entry[] = [];
        const encoded = sources.map((source) => ({ source, from: 0, to: source.length, list }));
        const bad = decodeEntries(kernels, encoded).map(({ problem }) => problem);
        for (const problem of bad) problems.add(problem);
        return showMessage({ list, bad });
      });
      assert.is(byKernel, byJavaScript);
    }),
    { seed: SEED, numRuns: 500 },
  );
  assert.equal([...problems].sort(), ["malformed", "refused"]);
});

test("frames are decoded while the arena has another user", () => {
  const messages = [appendTo(1, 6, 3, 100)];
  const frames = framesOf(messages);
  KERNELS.arena.enter();
  try {
    assert.is(again(frames), showMessage(messages));
  } finally {
    KERNELS.arena.leave();
  }
});

test("decoded bytes outlive what they came in", () => {
  const keys = { startKey: Uint8Array.of(1), endKey: Uint8Array.of(2) };
  const messages = [50, 10_000].map((size) => ({ ...appendTo(1, 6, 3, size), ...keys }));
  // Buffers, as from a connection: their slices share bytes.
  const singles = messages.map((message) => Buffer.from(encodeRaftMessage(message)));
  const frame = Buffer.from(framePlain(messages));
  const decoded = [...singles.map(decodeRaftMessage), ...(CODEC.decodeFrames([frame])[0] ?? [])];
  for (const bytes of [...singles, frame]) bytes.fill(0xcc);
  assert.is(showMessage(decoded), showMessage([...messages, ...messages]));
});

type Wire = raft_serverpb.IRaftMessage;

test("messages that cannot be held are refused one by one", () => {
  const good = appendTo(1, 6, 1, 1);
  const wire = raftMessageToWire(good);
  const huge = fromBigInt(1n << 53n);
  const without = (name: keyof Wire): Wire => ({ ...wire, [name]: null });
  const bad: Record<string, Wire> = {
    "region id 2^53": { ...wire, regionId: huge },
    "region id 0": without("regionId"),
    "no sender": without("fromPeer"),
    "no receiver": without("toPeer"),
    "peer id 2^53": { ...wire, toPeer: { ...wire.toPeer, id: huge } },
    "store id 0": { ...wire, toPeer: { id: fromBigInt(3n) } },
    "unknown role": { ...wire, fromPeer: { ...wire.fromPeer, role: 4 } },
    "no epoch": without("regionEpoch"),
    "epoch 2^53": { ...wire, regionEpoch: { version: huge } },
    "nothing said": without("message"),
    "term 2^53": { ...wire, message: { ...wire.message, term: huge } },
    "unknown message type": { ...wire, message: { ...wire.message, msgType: 19 } },
    "entry index 2^64 - 1": {
      ...wire,
      message: { ...wire.message, entries: [{ index: fromBigInt((1n << 64n) - 1n) }] },
    },
    "unknown entry type": { ...wire, message: { ...wire.message, entries: [{ entryType: 3 }] } },
    buckets: { ...without("message"), extraMsg: { type: 14 } },
    "hibernation at 2^53": { ...without("message"), extraMsg: { type: 4, index: huge } },
    "a response without peers": { ...without("message"), extraMsg: { type: 3 } },
  };
  for (const [name, message] of Object.entries(bad)) {
    const frame = tikvpb.BatchRaftMessage.encode({ msgs: [wire, message, wire] }).finish();
    const want = showMessage([[good, "refused", good]]);
    assert.is(showMessage(CODEC.decodeFrames([frame])), want, name);
    assert.is(decodeRaftMessage(raft_serverpb.RaftMessage.encode(message).finish()), "refused", name);
  }
});

test.run();
