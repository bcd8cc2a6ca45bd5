/** Both ends of a link: batches, how calls and streams end, and what holds a stream back. */
import type { Duplex } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { MessageChannel } from "node:worker_threads";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, KIB, MIB } from "../../../../src/base/index.js";
import { methodsOf } from "../../../../src/format/pb/index.js";
import { Link, type LinkFailure, LinkServer, PortPipe, pipePair } from "../../../../src/rpc/link/index.js";
import type { LinkReply } from "../../../../src/rpc/link/link.js";
import type { LinkCaller, StreamRoute } from "../../../../src/rpc/link/routes.js";
import { eventually } from "../../../support/eventually.js";

function served() {
  const server = new LinkServer();
  const waiting: LinkCaller[] = [];
  const streams: Duplex[] = [];
  const method = methodsOf("tikvpb.Tikv").RawGet as StreamRoute["method"];
  const withdraw = server.add([
    ["/echo", (request) => request],
    ["/throw", () => Promise.reject(new Error("a bug"))],
    ["/wait", (_, caller) => new Promise(() => waiting.push(caller))],
    ["/stream", { method, handler: (call) => void streams.push(call) }],
  ]);
  const [own, other] = pipePair();
  server.serve(other);
  return { server, waiting, streams, withdraw, own, link: new Link(own) };
}

const ask = (link: Link, path: string) => link.call(path, EMPTY_BYTES, Infinity);

async function endOf(call: Promise<LinkReply>): Promise<string> {
  const reply = await call;
  return reply.ok ? "answered" : `${status[reply.error.status]}${reply.error.sent ? "" : " unsent"}`;
}

test("bodies of any size cross a port unchanged, and calls of one turn share a message", async () => {
  const { port1, port2 } = new MessageChannel();
  served().server.serve(new PortPipe(port2, () => {}));
  const link = new Link(new PortPipe(port1, () => {}));
  let messages = 0;
  port2.on("message", () => messages++);
  await Promise.all(Array.from({ length: 100 }, () => ask(link, "/echo")));
  const shared = messages;
  const pattern = Uint8Array.from({ length: 257 }, (_, i) => i);
  const wrong: number[] = [];
  for (const size of [0, 1, 300, 4 * KIB, 8 * KIB, 20 * KIB, 3 * MIB]) {
    const body = Buffer.alloc(size, pattern);
    const reply = await link.call("/echo", body, Infinity);
    if (!reply.ok || !body.equals(reply.value)) wrong.push(size);
  }
  port1.close();
  assert.equal({ shared, wrong }, { shared: 1, wrong: [] });
});

test("a call ends with a status, its time-out or its signal, and its handler learns of that", async () => {
  const { link, waiting, withdraw } = served();
  assert.is(await endOf(ask(link, "/none")), "UNIMPLEMENTED");
  assert.is(await endOf(ask(link, "/throw")), "INTERNAL");
  const abort = new AbortController();
  const aborted = () => link.call("/wait", EMPTY_BYTES, 600_000, abort.signal);
  const [long, short] = [aborted(), link.call("/wait", EMPTY_BYTES, 1)];
  await eventually("the time-out", () => waiting[1]?.cancelled === true);
  assert.is(waiting[0]?.cancelled, false);
  abort.abort();
  const ends = await Promise.all([short, long, aborted()].map(endOf));
  assert.equal(ends, ["DEADLINE_EXCEEDED", "CANCELLED", "CANCELLED unsent"]);
  withdraw();
  assert.is(await endOf(ask(link, "/echo")), "UNAVAILABLE");
  link.close();
});

test("a batch that is cut short ends the pipe, and the link goes on over another", async () => {
  const { link, own, server, waiting } = served();
  const pending = ask(link, "/wait");
  await eventually("the call", () => waiting.length === 1);
  own.send(Buffer.alloc(12, 9));
  assert.is(await endOf(pending), "UNAVAILABLE");
  assert.ok(waiting[0]?.gone.aborted);
  assert.is(await endOf(ask(link, "/echo")), "UNAVAILABLE unsent");
  const [next, other] = pipePair();
  server.serve(other);
  link.attach(next);
  assert.is(await endOf(ask(link, "/echo")), "answered");
});

test("a stream waits until its client has taken what was sent, and ends with its server", async () => {
  const { link, own, server, streams } = served();
  let received = 0;
  const end = new Promise<LinkFailure>((onEnd) => link.open("/stream", { onMessage: () => received++, onEnd }));
  await eventually("the stream", () => streams.length === 1);
  const { send } = own;
  const held: Buffer[] = [];
  own.send = (batch) => void held.push(batch);
  for (let i = 0; i < 100; i++) streams[0]?.write({ value: Buffer.alloc(MIB / 16) });
  for (let turn = 0; turn < 10; turn++) await nextTurn();
  assert.is(received, 16);
  own.send = send;
  for (const batch of held) send(batch);
  await eventually("all messages", () => received === 100);
  server.close();
  assert.is((await end).status, status.UNAVAILABLE);
  assert.ok(streams[0]?.destroyed);
});

test.run();
