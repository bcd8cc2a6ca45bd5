/**
 * A put of 200 MiB is refused without being held: by the client before it sends, and by a store,
 * whose memory is measured, while the bytes arrive.
 * @alone
 */
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, varintSize } from "../../../../../src/base/index.js";
import { connect } from "../../../../../src/client/index.js";
import { kvrpcpb, tikvpb, toNumber, WireWriter } from "../../../../../src/format/pb/index.js";
import { FrameSplitter, messageOf } from "../../../../../src/rpc/grpc/index.js";
import { PATIENT, rejection } from "../../../../support/client/cluster.js";
import { ANY_PORTS, Rutile } from "../../../../support/process/rutile.js";
import type { Ready } from "../../../../support/process/rutile_process.js";
import { setUp } from "../../../../support/set_up.js";

const VALUE_MIB = 200;
/** Discarded chunks wait for the garbage collector; holding the request would take far more. */
const GROWTH_MAX = 128 * MIB;

let store: Rutile;
let ready: Ready;
let peakAtStart: number;

/** Returns the most memory that the store has had; 0 where the system does not tell. */
function peak(): number {
  const path = `/proc/${store.child.pid}/status`;
  if (!existsSync(path)) return 0;
  return Number(/VmHWM:\s*(\d+) kB/.exec(readFileSync(path, "utf8"))?.[1]) * 1024;
}

function checkMemory(): void {
  const grown = peak() - peakAtStart;
  assert.ok(grown < GROWTH_MAX, `the store has grown by ${Math.round(grown / MIB)} MiB`);
}

/** Returns the heads of fields that lie within each other, around the value. */
function headsOf(...tags: number[]): Buffer {
  return tags.reduceRight((inner: Buffer, tag) => {
    const length = inner.length + VALUE_MIB * MIB;
    const head = new WireWriter(new Uint8Array(1 + varintSize(length)));
    head.open(tag, length);
    return Buffer.concat([head.finish(), inner]);
  }, Buffer.alloc(0));
}

/** Sends `before`, the value and `after` as one message. Returns the answers, and the MiB it sent. */
async function send(method: string, before: Buffer, after: Uint8Array) {
  const session = connectHttp2(`http://${ready.store}`);
  const headers = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
  const stream = session.request({ ...headers, ":path": `/tikvpb.Tikv/${method}` });
  const splitter = new FrameSplitter();
  const answers: Buffer[] = [];
  stream.on("data", (chunk: Buffer) => {
    for (const frame of splitter.push(chunk)) answers.push(messageOf(frame) as Buffer);
  });
  const ended = once(stream, "end");
  let isOver = false;
  const trailers = once(stream, "trailers").then(() => {
    isOver = true;
  });
  const head = Buffer.alloc(5);
  head.writeUInt32BE(before.length + VALUE_MIB * MIB + after.length, 1);
  stream.write(Buffer.concat([head, before]));
  const chunk = Buffer.alloc(MIB);
  let sent = 0;
  for (; sent < VALUE_MIB && !isOver; sent++)
    await Promise.race([new Promise((resolve) => stream.write(chunk, resolve)), trailers]);
  if (!isOver) stream.end(after);
  await ended;
  session.destroy();
  return { answers, sent };
}

setUp(test, async () => {
  store = new Rutile(["start", "--memory", ...ANY_PORTS]);
  ready = (await store.ready()) as Ready;
  peakAtStart = peak();
});
test.after(async () => assert.is((await store.stop()).code, 0));

test("a call of its own is answered before its bytes have arrived", async () => {
  const { answers, sent } = await send("RawPut", headsOf(0x1a), Buffer.alloc(0));
  const { regionError } = kvrpcpb.RawPutResponse.decode(answers[0] as Buffer);
  assert.ok(regionError?.raftEntryTooLarge);
  assert.match(regionError?.message ?? "", "raftstore.raft-entry-max-size is 8388608");
  assert.ok(sent < VALUE_MIB, "the store has not waited for the end");
  checkMemory();
});

test("in a batch it is refused alone, and the request beside it is answered", async () => {
  const rest = { requests: [{ Empty: { testId: 5 } }], requestIds: [7, 8] };
  const after = tikvpb.BatchCommandsRequest.encode(rest).finish();
  const { answers } = await send("BatchCommands", headsOf(0x0a, 0x7a, 0x1a), after);
  const told = answers.flatMap((bytes) => {
    const { requestIds, responses } = tikvpb.BatchCommandsResponse.decode(bytes);
    return responses.map(({ cmd, RawPut }, i) => [
      toNumber(requestIds[i] ?? 0),
      cmd,
      Boolean(RawPut?.regionError?.raftEntryTooLarge),
    ]);
  });
  assert.equal(told, [
    [7, "RawPut", true],
    [8, "Empty", false],
  ]);
  checkMemory();
});

test("the client refuses it unsent, and learns the store's limit from the store", async () => {
  const client = await connect(ready.pd, {
    ...PATIENT,
    timeoutMs: 120_000,
    requestTimeoutMs: 120_000,
  });
  try {
    const huge = new Uint8Array(VALUE_MIB * MIB);
    const unsent = /^KV:Raftstore:EntryTooLarge: .* but requestBytesMax/;
    assert.match(await rejection(client.put("k", huge)), unsent);
    assert.match(await rejection(client.batchPut([{ key: "k", value: huge }])), unsent);
    assert.match(await rejection(client.compareAndSwap("k", huge, "v")), unsent);
    const refused = await rejection(client.put("k", huge.subarray(0, 40 * MIB)));
    assert.match(refused, /^KV:Raftstore:EntryTooLarge: .*raft-entry-max-size is/);
    checkMemory();
    await client.put("k", huge.subarray(0, 7 * MIB));
  } finally {
    await client.close();
  }
});

test.run();
