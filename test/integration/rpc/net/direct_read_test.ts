/** Messages that skip grpc-js's queue arrive like those that pass it. */
import { once } from "node:events";
import { connect } from "node:http2";
import { gzipSync } from "node:zlib";
import { Server, type ServerDuplexStream, status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_LOGGER, NULL_METRICS } from "../../../../src/base/index.js";
import { directRead, frameOf } from "../../../../src/rpc/grpc/index.js";
import { grpcInjector, listenFront } from "../../../../src/rpc/net/index.js";
import { eventually } from "../../../support/eventually.js";
import { REAL_CLOCK } from "../../../support/time/clocks.js";

const frame = (text: string): Buffer => frameOf(Buffer.from(text));

/** The call of the last exchange. */
let served: ServerDuplexStream<string, string> | undefined;

/** Sends each chunk as a DATA frame of its own. `direct` counts what skipped the queue. */
async function exchange(chunks: readonly Buffer[], readsLate = false) {
  const seen: string[] = [];
  let direct = 0;
  const parse = (bytes: Buffer): string => {
    if (String(bytes) === "bad") throw new Error("does not parse");
    if (new Error().stack?.includes("direct_read.") === true) direct++;
    return String(bytes);
  };
  const codec = {
    requestSerialize: frame,
    requestDeserialize: parse,
    responseSerialize: frame,
    responseDeserialize: parse,
  };
  const server = new Server({ interceptors: [directRead], "grpc.max_receive_message_length": 100 });
  served = undefined;
  server.addService(
    { Talk: { path: "/t/Talk", requestStream: true, responseStream: true, ...codec } },
    {
      Talk: (call: ServerDuplexStream<string, string>) => {
        served = call.on("data", (text) => seen.push(text)).on("end", () => call.end());
        if (readsLate) call.pause();
      },
    },
  );
  const front = await listenFront(
    { host: "127.0.0.1", port: 0, connectionsMax: 1, sniffTimeoutMs: 10_000 },
    { h2: grpcInjector(server).inject },
    { logger: NULL_LOGGER, clock: REAL_CLOCK, metrics: NULL_METRICS },
  );
  const client = connect(`http://127.0.0.1:${front.port}`);
  try {
    const call = client.request({
      ":method": "POST",
      ":path": "/t/Talk",
      "content-type": "application/grpc",
      "grpc-encoding": "gzip",
    });
    const answered = once(call, "response");
    const reader = await eventually("the call arrives", () => served);
    for (const chunk of chunks) {
      await new Promise((resolve) => call.write(chunk, resolve));
      await new Promise((resolve) => client.ping(resolve));
    }
    const directWhileSending = direct;
    reader.resume();
    call.end();
    const [headers] = await answered;
    return { seen, direct: directWhileSending, code: Number(headers["grpc-status"]) };
  } finally {
    client.destroy();
    await front.destroy();
  }
}

test("whole messages skip the queue", async () => {
  const seen = ["a", "", "x".repeat(100)];
  assert.equal(await exchange(seen.map(frame)), { seen, direct: 3, code: status.OK });
});

test("so do several in one chunk, up to one that is cut", async () => {
  const bytes = Buffer.concat(["a", "b", "cc"].map(frame));
  const { direct, seen } = await exchange([bytes.subarray(0, -1), bytes.subarray(-1)]);
  assert.equal([seen, direct > 0], [["a", "b", "cc"], true]);
});

test("joined, compressed and whole messages keep their order", async () => {
  const zipped = frameOf(gzipSync("d")).fill(1, 0, 1);
  const { seen } = await exchange([frame("a"), Buffer.concat([frame("b"), frame("c")]), zipped, frame("e")]);
  assert.is(seen.join(""), "abcde");
});

test("the rest of a message is no message, even if it looks like one", async () => {
  const inner = frame("a");
  const { seen } = await exchange([frameOf(inner).subarray(0, 5), inner]);
  assert.equal(seen, [String(inner)]);
});

test("a call keeps no chunk of a message that it has put together", async () => {
  const bytes = frame("abc");
  assert.equal((await exchange([bytes.subarray(0, 6), bytes.subarray(6)])).seen, ["abc"]);
  const { decoder } = (served as unknown as { call: { decoder: object } }).call;
  for (const part of Object.values(decoder).flat().filter(Buffer.isBuffer)) {
    assert.ok(part.buffer.byteLength < 5, "only the head of a frame has its own buffers");
  }
});

test("a reader that pauses is not flooded, and loses nothing", async () => {
  const texts = Array.from({ length: 60 }, (_, i) => String(i));
  const { direct, seen } = await exchange(texts.map(frame), true);
  assert.ok(direct <= 16, `${direct} messages, more than a Readable holds`);
  assert.equal(seen, texts);
});

test("a message that is too large, or does not parse, ends the call", async () => {
  assert.equal(await exchange([frame("x".repeat(101))]), {
    seen: [],
    direct: 0,
    code: status.RESOURCE_EXHAUSTED,
  });
  assert.equal(await exchange([frame("bad")]), { seen: [], direct: 0, code: status.INTERNAL });
});

test.run();
