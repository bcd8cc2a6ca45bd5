/** Raft messages to other stores: rounds, frames, queues, failures, with streams of the test. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadKernels } from "../../../../src/base/kernel/index.js";
import { MessageType, newMessage } from "../../../../src/store/raft/index.js";
import { MessageCodec, type RaftMessage } from "../../../../src/store/raftstore/index.js";
import { RaftClient } from "../../../../src/store/server/raft/client.js";
import { CONNECT_TIMEOUT_MS } from "../../../../src/store/server/raft/conn.js";
import { newRaftCounters } from "../../../../src/store/server/raft/metrics.js";
import {
  frameMaxBytes,
  RAFT_TRANSPORT_DEFAULTS,
  type RaftTransportOptions,
} from "../../../../src/store/server/raft/options.js";
import {
  FakeDirectory,
  FakeNet,
  ManualTimers,
  QUIET_LOGGER,
  RecordedEvents,
  settle,
} from "../../../support/raft/fake_raft_net.js";
import { FakeSnapshots, FakeSource, snapshotTo } from "../../../support/raft/fake_snapshots.js";
import { appendTo } from "../../../support/raft/messages.js";

const KERNELS = loadKernels({ poison: true, memoryBytes: 8 << 20 });
const CODEC = new MessageCodec(KERNELS);
const UNAVAILABLE = { code: 14, details: "gone" };

function setUp(options: Partial<RaftTransportOptions> = {}, utilization = (): number => 0) {
  const net = new FakeNet();
  const timers = new ManualTimers();
  const pd = new FakeDirectory();
  const events = new RecordedEvents();
  const counters = newRaftCounters();
  const frames: number[] = [];
  const snapshots = new FakeSnapshots();
  const channels: string[] = [];
  pd.stores.set(2, { address: "store2:1", removed: false });
  pd.stores.set(3, { address: "store3:1", removed: false });
  const client = new RaftClient(
    { ...RAFT_TRANSPORT_DEFAULTS, ...options },
    {
      codec: CODEC,
      events,
      snapshots,
      pd,
      connect: (address) => {
        channels.push(address);
        return net.connect(address);
      },
      timers,
      utilization,
      logger: QUIET_LOGGER,
      counters,
      observer: { onFrame: (messages) => frames.push(messages) },
    },
  );
  return { client, net, timers, pd, events, counters, frames, snapshots, channels };
}

/** Indexes of the first entries in what a stream got. */
function received(written: readonly Uint8Array[]): number[][] {
  return CODEC.decodeFrames(written).map((frame) => {
    if (frame === "malformed") throw new Error("a malformed frame was sent");
    return frame.map((message) => (message as RaftMessage).message?.entries[0]?.index ?? -1);
  });
}

/** A client with an open stream to store 2 that has sent one message. */
async function connected(options: Partial<RaftTransportOptions> = {}, utilization = () => 0) {
  const parts = setUp(options, utilization);
  parts.client.send(appendTo(1, 6, 1, 10));
  await settle();
  parts.net.last.sent();
  parts.net.last.written.length = 0;
  parts.frames.length = 0;
  return parts;
}

test("send does not send; flush sends one frame to each store, grouped by one kernel call", async () => {
  const { client, net } = await connected();
  client.send(appendTo(1, 6, 1, 10, 3));
  await settle();
  const [toStore2, toStore3] = net.streams;
  assert.ok(toStore2 !== undefined && toStore3 !== undefined);
  toStore3.written.length = 0;
  const before = KERNELS.calls.readyGroup;
  for (let i = 0; i < 10; i++) client.send(appendTo(i + 1, 100 + i, 1, 10, 2 + (i % 2)));
  assert.is(toStore2.written.length + toStore3.written.length, 0);
  client.flush();
  assert.equal(received(toStore2.written), [[100, 102, 104, 106, 108]]);
  assert.equal(received(toStore3.written), [[101, 103, 105, 107, 109]]);
  assert.is(KERNELS.calls.readyGroup - before, 1);
});

test("beats pass entries that wait, and the loss of their connection is mended soon and in silence", async () => {
  const { client, events, net, timers } = await connected();
  const beat = { ...appendTo(1, 6, 0, 0), message: undefined, extra: "beat" } as const;
  net.last.hasRoom = false;
  for (const message of [appendTo(1, 7, 1, 10), appendTo(1, 8, 1, 10), beat]) {
    client.send(message);
    client.flush();
  }
  await settle();
  assert.equal(
    net.streams.map(({ written }) => received(written)),
    [[[7]], [[-1]]],
  );
  net.last.fail(UNAVAILABLE);
  client.send(beat);
  timers.advance(100);
  await settle();
  assert.is(net.streams.length, 3);
  assert.equal(events, new RecordedEvents());
});

test("a store that gives a sign of life is dialled without the back-off", async () => {
  const { client, net } = await connected();
  net.last.fail(UNAVAILABLE);
  client.send(appendTo(1, 7, 1, 10));
  client.reconnect(2);
  await settle();
  assert.equal(received(net.last.written), [[7]]);
});

test("messages that come before there is a connection go out with it", async () => {
  const { client, net, pd } = setUp();
  for (let i = 0; i < 5; i++) client.send(appendTo(1, 10 + i, 1, 10));
  client.flush();
  await settle();
  assert.is(net.last.address, "store2:1");
  assert.is(net.last.method, "BatchRaft");
  assert.equal(received(net.last.written), [[10, 11, 12, 13, 14]]);
  assert.is(pd.asked, 1);
});

test("the buffer of a large frame is used again, but only after it was sent", async () => {
  const { client, net } = await connected();
  const send = (index: number): Uint8Array => {
    client.send(appendTo(1, index, 1, 50_000 - index));
    client.flush();
    return net.last.written.at(-1) as Uint8Array;
  };
  const frames = [send(10), send(11)];
  assert.equal(received(frames), [[10], [11]]);
  net.last.sent();
  const third = send(12);
  assert.ok(frames.some(({ buffer }) => buffer === third.buffer));
  assert.equal(received([third]), [[12]]);
});

test("frames are cut at the number of messages and at the bytes", async () => {
  const { client, net, frames } = await connected({ raftMsgMaxBatchSize: 4 });
  for (let i = 0; i < 10; i++) client.send(appendTo(1, 10 + i, 1, 10));
  client.flush();
  assert.equal(frames, [4, 4, 2]);
  assert.equal(received(net.last.written), [
    [10, 11, 12, 13],
    [14, 15, 16, 17],
    [18, 19],
  ]);

  const small = await connected({ maxGrpcSendMsgLen: 1 << 20 });
  const limit = frameMaxBytes({ ...RAFT_TRANSPORT_DEFAULTS, maxGrpcSendMsgLen: 1 << 20 });
  assert.is(limit, 1 << 19);
  for (let i = 0; i < 5; i++) small.client.send(appendTo(1, 10 + i, 1, 200_000));
  small.client.flush();
  assert.equal(received(small.net.last.written), [[10, 11], [12, 13], [14]]);
  assert.ok(small.net.last.written.every(({ length }) => length <= limit));
});

test("a full queue loses the message and says so", async () => {
  const { client, events, counters } = setUp({ raftClientQueueSize: 3 });
  const results = [1, 2, 3, 4].map((i) => client.send(appendTo(i, 6, 1, 10)));
  assert.equal(results, ["queued", "queued", "queued", "full"]);
  assert.equal(events.unreachable, ["4/42"]);
  assert.is(counters.lost.full, 1);
  const bytes = setUp({ raftClientQueueMaxBytes: 1000 });
  assert.is(bytes.client.send(appendTo(1, 6, 1, 990)), "queued");
  assert.is(bytes.client.send(appendTo(1, 7, 1, 10)), "full");
});

test("room in the queue comes back when messages leave", async () => {
  const { client, net } = await connected({ raftClientQueueSize: 2 });
  for (let round = 0; round < 5; round++) {
    assert.is(client.send(appendTo(1, round, 1, 10)), "queued");
    assert.is(client.send(appendTo(2, round, 1, 10)), "queued");
    assert.is(client.send(appendTo(3, round, 1, 10)), "full");
    client.flush();
  }
  assert.is(net.last.written.length, 5);
});

test("a slow reader gets larger frames later, in order", async () => {
  const { client, net } = await connected();
  net.last.hasRoom = false;
  for (let round = 0; round < 6; round++) {
    client.send(appendTo(1, 10 + round, 1, 10));
    client.flush();
  }
  assert.equal(received(net.last.written), [[10]]);
  net.last.drain();
  assert.equal(received(net.last.written), [[10], [11, 12, 13, 14, 15]]);
});

test("what waited for a drain goes before what comes after", async () => {
  const { client, net } = await connected();
  net.last.hasRoom = false;
  for (let i = 0; i < 3; i++) client.send(appendTo(1, 10 + i, 1, 400));
  client.flush();
  client.send(appendTo(1, 13, 1, 10));
  client.flush();
  net.last.drain();
  client.send(appendTo(1, 14, 1, 10));
  client.flush();
  assert.equal(received(net.last.written).flat(), [10, 11, 12, 13, 14]);
});

test("a failed connection: queue reported, store reported, backoff doubles up to its bound", async () => {
  const { client, net, timers, events, counters, pd } = await connected();
  net.last.hasRoom = false;
  client.send(appendTo(1, 10, 1, 10));
  client.flush();
  client.send(appendTo(2, 11, 1, 10));
  client.flush();
  net.last.sent();
  net.last.hasRoom = true;
  net.last.drain();
  net.last.fail(UNAVAILABLE);
  assert.equal(events.unreachable, ["2/22"], "what has left is not reported, the rest is");
  assert.equal(events.stores, [2]);
  assert.is(counters.lost.unreachable, 1);
  const waits = [1000, 2000, 4000, 5000, 5000];
  for (const [i, wait] of waits.entries()) {
    client.send(appendTo(3, 20 + i, 1, 10));
    timers.advance(wait - 1);
    await settle();
    assert.is(net.streams.length, 1 + i, `attempt ${i} does not come early`);
    timers.advance(1);
    await settle();
    assert.is(net.streams.length, 2 + i, `attempt ${i}`);
    assert.equal(received(net.last.written), [[20 + i]], "what was sent meanwhile goes out");
    net.last.fail(UNAVAILABLE);
  }
  assert.is(events.stores.length, 6);
  assert.is(pd.asked, 6, "the address is asked anew after each failure");
});

test("a connection that was up starts with the first backoff again", async () => {
  const { client, net, timers } = await connected();
  for (let i = 0; i < 3; i++) {
    net.last.fail(UNAVAILABLE);
    client.send(appendTo(1, 10, 1, 10));
    timers.advance(1000);
    await settle();
    assert.is(net.streams.length, 2 + i);
    net.last.sent();
  }
});

test("no connection in time is a failure, too", async () => {
  const { client, net, timers, events } = setUp();
  client.send(appendTo(1, 10, 1, 10));
  await settle();
  timers.advance(CONNECT_TIMEOUT_MS);
  assert.ok(net.last.isCancelled);
  assert.equal(events.stores, [2]);
  assert.is(net.closed, 1);
});

test("a short backoff does not shorten the time to connect", async () => {
  const { client, net, timers } = setUp({ reconnectBackoffMs: 10, maxBackoffMs: 10 });
  client.send(appendTo(1, 10, 1, 10));
  await settle();
  timers.advance(CONNECT_TIMEOUT_MS - 1);
  assert.not.ok(net.last.isCancelled);
});

test("a first message may take long on a connection that stands", async () => {
  const { client, net, timers, events } = setUp();
  client.send(appendTo(1, 10, 1, 10));
  await settle();
  net.isConnected = true;
  timers.advance(10 * CONNECT_TIMEOUT_MS);
  assert.not.ok(net.last.isCancelled);
  assert.equal(events.unreachable, []);
});

test("without messages nobody reconnects", async () => {
  const { net, timers } = await connected();
  net.last.fail(UNAVAILABLE);
  timers.advance(60_000);
  await settle();
  assert.is(net.streams.length, 1);
  assert.is(timers.pending, 0);
});

test("while PD gives no address, a store is dialled at its last one", async () => {
  const { channels, client, net, pd, timers } = await connected();
  pd.stores.clear();
  net.last.fail(UNAVAILABLE);
  client.send(appendTo(1, 7, 1, 10));
  timers.advance(1000);
  await settle();
  assert.equal([channels, received(net.last.written)], [["store2:1", "store2:1"], [[7]]]);
});

test("an unknown address is a failure; a removed store is never asked for again", async () => {
  const { client, net, timers, pd, events, counters } = setUp();
  client.send(appendTo(1, 10, 1, 10, 9));
  await settle();
  assert.equal(events.unreachable, ["1/19"]);
  assert.equal(events.stores, [9]);
  pd.stores.set(9, { address: "", removed: true });
  client.send(appendTo(1, 11, 1, 10, 9));
  timers.advance(1000);
  await settle();
  assert.is(pd.asked, 2);
  assert.is(client.send(appendTo(1, 12, 1, 10, 9)), "full");
  timers.advance(60_000);
  await settle();
  assert.is(pd.asked, 2);
  assert.is(net.streams.length, 0);
  assert.is(counters.lost.tombstone, 2);
  assert.equal(counters.resolved, { resolve: 2, success: 0, failed: 1, tombstone: 1 });
});

test("UNIMPLEMENTED: the same messages go out one by one on a Raft stream", async () => {
  const { client, net, events } = await connected();
  net.last.hasRoom = false;
  client.send(appendTo(1, 10, 1, 10));
  client.flush();
  client.send(appendTo(1, 11, 1, 10));
  client.send(appendTo(1, 12, 1, 10));
  client.flush();
  net.hasRoom = true;
  net.last.fail({ code: 12, details: "unknown method" });
  assert.is(net.last.method, "Raft");
  assert.is(net.last.written.length, 3);
  client.send(appendTo(1, 13, 1, 10));
  client.flush();
  const frames = net.last.written.map((bytes) => Uint8Array.of(0x0a, bytes.length, ...bytes));
  assert.equal(received(frames).flat(), [10, 11, 12, 13], "what had not left is sent again");
  assert.equal(events.stores, []);
});

test("UNIMPLEMENTED for both is a failure", async () => {
  const { net, events } = await connected();
  net.last.fail({ code: 12, details: "unknown method" });
  net.last.fail({ code: 12, details: "unknown method" });
  assert.equal(events.stores, [2]);
});

test("a region keeps to one of several connections; regions spread", async () => {
  const { client, net } = setUp({ grpcRaftConnNum: 4 });
  for (let i = 0; i < 200; i++) client.send(appendTo((i % 50) + 1, i, 1, 10));
  await settle();
  assert.is(net.streams.length, 4);
  const seen = new Map<number, number>();
  for (const [place, { written }] of net.streams.entries()) {
    for (const frame of CODEC.decodeFrames(written)) {
      for (const message of frame as RaftMessage[]) {
        assert.is(seen.get(message.regionId) ?? place, place);
        seen.set(message.regionId, place);
      }
    }
  }
  assert.is(seen.size, 50);
});

test("a busy event loop: fewer frames, more messages in each", async () => {
  const rounds = 40;
  const run = async (load: number) => {
    const parts = await connected({ heavyLoadWaitMs: 10 }, () => load);
    for (let round = 0; round < rounds; round++) {
      for (let region = 1; region <= 3; region++) parts.client.send(appendTo(region, round, 1, 10));
      parts.client.flush();
      parts.timers.advance(1);
    }
    parts.timers.advance(10);
    return parts;
  };
  const calm = await run(0.74);
  const busy = await run(0.76);
  assert.equal(calm.frames, Array(rounds).fill(3));
  assert.is(calm.counters.delayedFlushes, 0);
  assert.ok(busy.frames.length <= rounds / 8, `${busy.frames.length} frames`);
  assert.ok(Math.max(...busy.frames) >= 30, "frames hold the messages of ten rounds");
  assert.is(
    busy.frames.reduce((sum, n) => sum + n, 0),
    3 * rounds,
    "and nothing is lost",
  );
  assert.equal(received(busy.net.last.written).flat(), received(calm.net.last.written).flat());
});

test("the notice of a commit leaves late, or with another message, unless the next entry tells the same", async () => {
  const { client, net, timers } = await connected({ raftClientQueueSize: 3 });
  const round = (...messages: RaftMessage[]): number[][] => {
    for (const message of messages) assert.is(client.send(message), "queued");
    client.flush();
    return received(net.last.written.splice(0));
  };
  const notice = (regionId: number, index: number) => appendTo(regionId, index + 1, 0, 0);
  // More than the queue holds: a notice that is dropped must give its place back.
  for (let index = 6; index < 16; index++) {
    assert.equal(round(notice(1, index)), []);
    assert.equal(round(appendTo(1, index + 1, 1, 10)), [[index + 1]]);
  }
  assert.equal(round(notice(1, 16)), []);
  timers.advance(49);
  assert.equal(round(notice(2, 16)), [], "a further notice does not prolong the wait");
  timers.advance(1);
  assert.equal(round(), [[-1, -1]]);
  assert.equal(round(notice(1, 16), appendTo(2, 17, 1, 10)), [[-1, 17]], "another Region's entry");
  assert.equal(round(notice(1, 16), appendTo(1, 9, 1, 10)), [[-1, 9]], "an earlier entry");
  const between = { ...notice(1, 16), message: undefined, isTombstone: true };
  assert.equal(round(notice(1, 16), between, appendTo(1, 17, 1, 10)), [[-1, -1, 17]]);
  const answer = { ...notice(3, 4), message: newMessage(MessageType.AppendResponse, 32) };
  assert.equal(round(notice(1, 17), answer), [[-1]], "an answer to an append leaves alone");
  assert.equal(round(appendTo(1, 18, 1, 10)), [[18]], "and the next entry still replaces the notice");
  assert.equal(round(answer, notice(1, 18)), [[-1]]);
  timers.advance(50);
  assert.equal(round(), [[-1]]);
  round(notice(1, 18));
  client.close();
  timers.advance(50);
  assert.equal(net.last.written, []);
});

test("a follower that was given a read index gets the next notice at once", async () => {
  const { client, net } = await connected();
  const framesAfter = (message: RaftMessage): number => {
    client.send(message);
    client.flush();
    return net.last.written.splice(0).length;
  };
  const notice = appendTo(1, 7, 0, 0);
  assert.is(framesAfter({ ...notice, message: newMessage(MessageType.ReadIndexResp, notice.toPeer.id) }), 1);
  assert.is(framesAfter(appendTo(2, 7, 0, 0)), 0, "another Region's notice");
  assert.is(framesAfter(notice), 1);
  assert.is(framesAfter(appendTo(1, 8, 0, 0)), 0, "and later ones wait again");
});

test("a full frame does not wait, however busy the loop is", async () => {
  const { client, frames } = await connected({ heavyLoadWaitMs: 10, raftMsgMaxBatchSize: 8 }, () => 1);
  for (let i = 0; i < 8; i++) client.send(appendTo(1, i, 1, 10));
  client.flush();
  assert.equal(frames, [8]);
});

test("without heavy-load-wait-duration nothing is held back", async () => {
  const { client, frames } = await connected({}, () => 1);
  client.send(appendTo(1, 1, 1, 10));
  client.flush();
  assert.equal(frames, [1]);
});

test("order holds when a stream fails while a round is held back", async () => {
  const { client, net, timers } = await connected({ heavyLoadWaitMs: 10 }, () => 1);
  client.send(appendTo(1, 10, 1, 10));
  client.flush();
  net.last.fail(UNAVAILABLE);
  client.send(appendTo(1, 11, 1, 10));
  client.flush();
  timers.advance(2000);
  await settle();
  client.send(appendTo(1, 12, 1, 10));
  client.flush();
  timers.advance(10);
  await settle();
  assert.equal(received(net.last.written).flat(), [10, 11, 12]);
});

test("close cuts streams and timers and reports nothing", async () => {
  const { client, net, timers, events } = await connected({ heavyLoadWaitMs: 10 }, () => 1);
  client.send(appendTo(1, 10, 1, 10));
  client.flush();
  client.close();
  assert.ok(net.last.isCancelled);
  assert.is(timers.pending, 0);
  assert.is(client.send(appendTo(1, 11, 1, 10)), "full");
  assert.equal(events.unreachable, []);
});

test("each snapshot has its own connection, beside that of the messages", async () => {
  const { channels, client, net, snapshots } = await connected();
  for (const region of [4, 5]) {
    snapshots.sources.set(region, new FakeSource([Uint8Array.of(1)]));
    client.send(snapshotTo(region, 100, 2));
  }
  await settle();
  assert.equal(
    net.streams.map(({ method }) => method),
    ["BatchRaft", "Snapshot", "Snapshot"],
  );
  assert.equal(channels, ["store2:1", "store2:1", "store2:1"]);
});

test.run();
