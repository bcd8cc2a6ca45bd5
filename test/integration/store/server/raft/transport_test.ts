/** Raft messages between stores over real gRPC on loopback. */
import { Client, credentials, Metadata, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { loadKernels } from "../../../../../src/base/kernel/index.js";
import { MessageCodec, type RaftMessage } from "../../../../../src/store/raftstore/index.js";
import { EngineFaults, FaultEngine } from "../../../../support/engine/fault.js";
import { eventually } from "../../../../support/eventually.js";
import { type RaftEnd, serveRaft, startRaftEnd } from "../../../../support/raft/end.js";
import { FakeDirectory } from "../../../../support/raft/fake_raft_net.js";
import { appendTo, showMessage } from "../../../../support/raft/messages.js";
import { memoryEngine } from "../../../../support/store/fixture.js";
import { startServed, unary } from "../../../../support/store/tikv_server.js";

const WAIT_MS = 30_000;

function indexesOf({ events }: RaftEnd, regionId: number): number[] {
  return events.messages
    .filter((message) => message.regionId === regionId)
    .map(({ message }) => message?.entries[0]?.index ?? -1);
}

/** Sends `message` again and again, each flushed, until `end` has one more of its region. */
async function untilArrives(from: RaftEnd, end: RaftEnd, message: RaftMessage): Promise<void> {
  const before = end.events.messages.length;
  await eventually("a message arrives", () => {
    from.raft.transport.send(message);
    from.raft.transport.flush();
    return end.events.messages.length > before;
  });
}

/** Opens a raw stream and writes `messages`; resolves with its end. */
function rawStream(
  address: string,
  method: string,
  messages: readonly Uint8Array[],
  metadata: Readonly<Record<string, string>> = {},
): Promise<{ code: number; details: string }> {
  const client = new Client(address, credentials.createInsecure());
  const headers = new Metadata();
  for (const [name, value] of Object.entries(metadata)) headers.set(name, value);
  const same = (bytes: Buffer): Buffer => bytes;
  return new Promise((resolve) => {
    const path = `/tikvpb.Tikv/${method}`;
    const call = client.makeClientStreamRequest(path, same, same, headers, (error) => {
      client.close();
      resolve({ code: error?.code ?? status.OK, details: error?.details ?? "" });
    });
    call.on("error", () => {});
    for (const message of messages) call.write(Buffer.from(message));
    call.end();
  });
}

/** Counts the writes that came to it. */
class WatchedFaults extends EngineFaults {
  writes = 0;

  override beforeWrite(): Promise<void> {
    this.writes++;
    return super.beforeWrite();
  }
}

test("messages arrive whole and in order, in both directions, many a frame", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd);
  const sent: RaftMessage[] = [];
  for (let round = 0; round < 50; round++) {
    for (let region = 1; region <= 8; region++) {
      const message = appendTo(region, 1 + round, 1 + (round % 3), 50);
      sent.push(message);
      assert.is(sender.raft.transport.send(message), "queued");
    }
    receiver.raft.transport.send(appendTo(1, 1 + round, 1, 10, 1));
    sender.raft.transport.flush();
    receiver.raft.transport.flush();
    await new Promise((resolve) => setImmediate(resolve));
  }
  await eventually("all arrive", () => receiver.events.messages.length === sent.length);
  await eventually("the answers arrive", () => sender.events.messages.length === 50);
  assert.is(showMessage(receiver.events.messages), showMessage(sent));
  assert.ok(sender.raft.counters.frames < sent.length / 4, `${sender.raft.counters.frames} frames`);
  assert.is(receiver.raft.counters.received, sent.length);
  sender.stop();
  receiver.stop();
});

test("a message as large as raft allows, and larger than the arena", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd);
  for (const [i, size] of [1 << 20, 8 << 20, 12 << 20].entries()) {
    sender.raft.transport.send(appendTo(1, 10 + i, 1, size));
    sender.raft.transport.flush();
  }
  await eventually("all arrive", () => receiver.events.messages.length === 3);
  const sizes = receiver.events.messages.map(({ message }) => message?.entries[0]?.data.length);
  assert.equal(sizes, [1 << 20, 8 << 20, 12 << 20]);
  sender.stop();
  receiver.stop();
});

test("a peer that restarts is found again; what was lost meanwhile is reported", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd);
  await untilArrives(sender, receiver, appendTo(1, 6, 1, 10));
  const port = Number(receiver.server.address.split(":")[1]);
  receiver.stop();
  await eventually("the loss is reported", () => sender.events.stores.includes(2));
  for (let i = 0; i < 5; i++) sender.raft.transport.send(appendTo(1, 10 + i, 1, 10));
  await eventually("messages are reported", () => sender.events.unreachable.length >= 5);
  const again = await startRaftEnd(2, pd, { port });
  await untilArrives(sender, again, appendTo(1, 20, 1, 10));
  sender.stop();
  again.stop();
});

test("an address that belongs to another store now: refused, asked of PD again", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd);
  const stranger = await startRaftEnd(3, pd);
  const right = pd.stores.get(2);
  pd.stores.set(2, { address: stranger.server.address, removed: false });
  sender.raft.transport.send(appendTo(1, 6, 1, 10));
  await eventually("the wrong store refuses", () => sender.events.stores.includes(2));
  assert.is(stranger.raft.counters.dropped.mismatch_store_id, 1);
  assert.equal(stranger.events.messages, []);
  assert.ok(right !== undefined);
  pd.stores.set(2, right);
  await untilArrives(sender, receiver, appendTo(1, 7, 1, 10));
  for (const end of [sender, receiver, stranger]) end.stop();
});

test("a store of another cluster is refused, in PD's words", async () => {
  const pd = new FakeDirectory();
  const receiver = await startRaftEnd(2, pd);
  const stranger = await startRaftEnd(1, pd, { clusterId: 8n });
  stranger.raft.transport.send(appendTo(1, 6, 1, 10));
  await eventually("it is refused", () => stranger.events.stores.includes(2));
  assert.ok(receiver.raft.counters.dropped.mismatch_cluster > 0);
  assert.equal(receiver.events.messages, []);
  const end = await rawStream(receiver.server.address, "BatchRaft", [], { source_cluster_id: "8" });
  const details = "mismatch cluster id, need 7 but got 8";
  assert.equal(end, { code: status.FAILED_PRECONDITION, details });
  stranger.stop();
  receiver.stop();
});

test("a store without BatchRaft gets single messages", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd, { without: ["BatchRaft"] });
  await untilArrives(sender, receiver, appendTo(1, 6, 1, 10));
  const before = receiver.events.messages.length;
  for (let i = 0; i < 20; i++) sender.raft.transport.send(appendTo(2, 100 + i, 1, 10));
  sender.raft.transport.flush();
  await eventually("all arrive", () => indexesOf(receiver, 2).length === 20);
  assert.equal(
    indexesOf(receiver, 2),
    Array.from({ length: 20 }, (_, i) => 100 + i),
  );
  assert.ok(before > 0);
  assert.equal(sender.events.stores, []);
  sender.stop();
  receiver.stop();
});

test("hostile frames end their stream with a status; others go on", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd);
  const codec = new MessageCodec(loadKernels({ memoryBytes: 4 << 20 }));
  const limits = { messagesMax: 99, bytesMax: 1 << 20 };
  const [good] = codec.encodeFrames([appendTo(9, 6, 1, 10)], [0], 1, limits);
  assert.ok(good !== undefined);
  const cut = good.bytes.subarray(0, good.bytes.length - 3);
  const bad: Record<string, Uint8Array> = {
    "half a frame": cut,
    "random bytes": Uint8Array.from({ length: 300 }, (_, i) => (i * 89) & 0xff),
    "an endless varint": new Uint8Array(20).fill(0xff),
    "a length after the end": Uint8Array.of(0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f),
  };
  for (const [name, bytes] of Object.entries(bad)) {
    for (const method of ["BatchRaft", "Raft"]) {
      const end = await rawStream(receiver.server.address, method, [bytes]);
      const details = "cannot decode the raft messages";
      assert.equal(end, { code: status.INVALID_ARGUMENT, details }, `${name}, ${method}`);
    }
  }
  assert.is(receiver.raft.counters.dropped.malformed, 8);
  assert.equal(receiver.events.messages, []);
  const ends = await rawStream(receiver.server.address, "BatchRaft", [good.bytes, cut, good.bytes]);
  assert.is(ends.code, status.INVALID_ARGUMENT);
  assert.is(receiver.events.messages.length, 1, "what came before counts, what comes after does not");
  await untilArrives(sender, receiver, appendTo(1, 6, 1, 10));
  sender.stop();
  receiver.stop();
});

test("the answer Done comes at the end", async () => {
  const pd = new FakeDirectory();
  const receiver = await startRaftEnd(2, pd);
  for (const method of ["BatchRaft", "Raft"]) {
    const end = await rawStream(receiver.server.address, method, []);
    assert.equal(end, { code: status.OK, details: "" });
  }
  receiver.stop();
});

test("a store that does not read: the queue fills up, memory does not", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd, { transport: { raftClientQueueMaxBytes: 8 << 20 } });
  const never = await serveRaft({ BatchRaft: () => {} });
  pd.stores.set(2, { address: never.address, removed: false });
  let queued = 0;
  await eventually("the queue is full", () => {
    for (let i = 0; i < 16; i++) {
      if (sender.raft.transport.send(appendTo(1, 6, 1, 256 << 10)) === "full") return true;
      queued++;
    }
    sender.raft.transport.flush();
    return false;
  });
  assert.ok(queued < 256, `${queued} messages of 256 KiB were taken`);
  assert.ok(sender.events.unreachable.length > 0);
  sender.stop();
  never.stop();
});

test("through the store's own server, and not without a transport", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd);
  const served = await startServed({ serverDeps: { raft: receiver.raft.service } });
  pd.stores.set(2, { address: served.server.address, removed: false });
  for (let i = 0; i < 20; i++) sender.raft.transport.send(appendTo(1, 10 + i, 1, 10));
  sender.raft.transport.flush();
  await eventually("all arrive", () => indexesOf(receiver, 1).length === 20);
  await served.stop();
  await eventually("its stop ends the stream", () => sender.events.stores.includes(2));
  const bare = await startServed();
  for (const method of ["BatchRaft", "Raft", "Snapshot"]) {
    assert.is((await rawStream(bare.server.address, method, [])).code, status.UNIMPLEMENTED);
  }
  await bare.stop();
  sender.stop();
  receiver.stop();
});

test("a store that stops takes raft messages until its last request is answered", async () => {
  const pd = new FakeDirectory();
  const sender = await startRaftEnd(1, pd);
  const receiver = await startRaftEnd(2, pd);
  const faults = new WatchedFaults();
  const engine = new FaultEngine(await memoryEngine(), faults, () => {});
  const served = await startServed({ engine, serverDeps: { raft: receiver.raft.service } });
  pd.stores.set(2, { address: served.server.address, removed: false });
  await untilArrives(sender, receiver, appendTo(1, 6, 1, 10));
  faults.holdWrites();
  const before = faults.writes;
  const { context } = served;
  const request = { context, key: utf8("k"), value: utf8("v") };
  const answer = unary(served.connect(), "RawPut", request);
  await eventually("the write waits", () => faults.writes > before);
  const stopped = served.server.stop(WAIT_MS);
  await untilArrives(sender, receiver, appendTo(1, 7, 1, 10));
  assert.equal(sender.events.stores, [], "the stream is still there");
  faults.releaseWrites();
  assert.is((await answer).error, "");
  await eventually("then the stream ends", () => sender.events.stores.includes(2));
  await stopped;
  await served.stop();
  sender.stop();
  receiver.stop();
});

test.run();
